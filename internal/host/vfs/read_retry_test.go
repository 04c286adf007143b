package vfs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReadsWaitForErrorsToEndOnlyDuringAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, waits := NewBounded([]string{"/data"}, 1, nil), 0
		read := func(outage time.Duration, cause error) []any {
			began := time.Now()
			_, err := b.dirs[0].retry.do(func() (int, error) {
				if time.Since(began) < outage {
					return 0, cause
				}
				return 1, nil
			})
			return []any{time.Since(began), err}
		}
		const none = time.Duration(0)
		stop := b.RetryReads(10*time.Second, func(error) { waits++ })
		require.Equal(t, []any{none, syscall.EBADF}, read(time.Hour, syscall.EBADF))
		require.Equal(t, []any{8 * time.Second, nil}, read(8*time.Second, syscall.EIO))
		require.Equal(t, []any{10 * time.Second, syscall.EIO}, read(time.Hour, syscall.EIO))
		require.Equal(t, []any{none, syscall.EIO}, read(time.Hour, syscall.EIO), "a dead disk costs one wait")
		time.Sleep(2 * time.Minute)
		require.Equal(t, []any{time.Second, nil}, read(time.Second, syscall.EIO))
		stop()
		require.Equal(t, []any{none, syscall.EIO}, read(time.Second, syscall.EIO))
		require.Equal(t, 3, waits)
	})
}
