//go:build unix

package tiering

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAFileSystemThatHangsIsReportedAsFailing(t *testing.T) {
	f := newFixture(t)
	pipe := filepath.Join(f.root, "probe") // Opening a named pipe blocks until it has a writer.
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	var probing sync.WaitGroup
	probing.Go(func() { f.probe(t.Context(), time.Millisecond) })
	require.Eventually(t, func() bool { return f.storeHealth.status() != nil }, time.Minute, time.Millisecond)
	assert.Equal(t, errHangs.Error(), f.storeHealth.status().Error)

	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	require.NoError(t, err)
	probing.Wait()
	require.NoError(t, writer.Close())
	require.NoError(t, os.Remove(pipe))
	f.probe(t.Context(), time.Minute)
	assert.Nil(t, f.storeHealth.status())
}
