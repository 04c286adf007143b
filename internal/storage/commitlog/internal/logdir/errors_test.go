package logdir

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestIsResourceShortage(t *testing.T) {
	write := &fs.PathError{Op: "write", Path: "f", Err: syscall.ENOSPC}
	for _, c := range []struct {
		err  error
		only bool
	}{
		{write, true},
		{&os.LinkError{Op: "rename", Err: syscall.EDQUOT}, true},
		{errors.Join(write, write), true},
		{(&Health{Path: filepath.Join("a", "b")}).Fail(write), true},
		{&fs.PathError{Op: "sync", Path: "f", Err: syscall.ENOSPC}, false},
		{errors.Join(write, &fs.PathError{Op: "truncate", Path: "f", Err: syscall.EIO}), false},
		{errors.Join(write, &fs.PathError{Op: "sync", Path: "f", Err: syscall.ENOSPC}), false},
		{io.ErrUnexpectedEOF, false},
		{kerr.KafkaStorageError, false},
	} {
		assert.Equal(t, c.only, IsResourceShortage(c.err), "%v", c.err)
	}
}
