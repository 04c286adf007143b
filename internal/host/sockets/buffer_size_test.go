package sockets

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBufferSizeIsSetOnlyOutsideTheKernelsAutotuningRange(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tcp_wmem")
	require.Equal(t, 102400, sizeToSet(102400, maxAutotuned(path)), "a system that tells of no tuning")

	require.NoError(t, os.WriteFile(path, []byte("4096\t16384\t4194304\n"), 0o644))
	for wanted, set := range map[int]int{-1: 0, 0: 0, 8192: 8192, 65536: 0, 102400: 0, 2 << 20: 0, 3 << 20: 3 << 20} {
		require.Equal(t, set, sizeToSet(wanted, maxAutotuned(path)), "%d bytes", wanted)
	}
}
