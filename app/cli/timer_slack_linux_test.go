package cli

import (
	"errors"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestRelaxTimersSetsTheSlackUnlessLinkedWithC(t *testing.T) {
	slack := func() int {
		ns, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		require.NoError(t, err)
		return ns
	}
	want := slack()
	if err := relaxTimers(); !errors.Is(err, syscall.ENOTSUP) {
		require.NoError(t, err)
		want = int(timerSlack)
	}
	require.Equal(t, want, slack())
}
