package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

// writeLog keeps each write on its own.
type writeLog []string

func (l *writeLog) Write(p []byte) (int, error) {
	*l = append(*l, string(p))
	return len(p), nil
}

func TestBufferedOutputKeepsItsOrderWithStandardError(t *testing.T) {
	var both writeLog
	cmd, flush := Command{Stdout: &both, Stderr: &both}.Buffered()
	fmt.Fprint(cmd.Stdout, "a")
	fmt.Fprint(cmd.Stdout, "b")
	fmt.Fprint(cmd.Stderr, "warning")
	fmt.Fprint(cmd.Stdout, "c")
	flush()
	assert.Equal(t, writeLog{"ab", "warning", "c"}, both)
}
