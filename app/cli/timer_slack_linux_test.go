package cli

import (
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// A plain "go test" links with C, and CI does not, so both ways run. The test needs a process of
// its own, which may execute itself again.
func TestRelaxTimersSetsTheSlackOfAllThreads(t *testing.T) {
	const child = "BARNABAS_TEST_TIMER_SLACK"
	if os.Getenv(child) == "" {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), child+"=1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	locked, ask, relaxed := make(chan struct{}), make(chan struct{}), make(chan bool)
	go func() {
		runtime.LockOSThread()
		close(locked)
		<-ask
		relaxed <- timersAreRelaxed()
	}()
	<-locked
	relaxTimers()
	close(ask)
	require.True(t, <-relaxed, "a thread that is older than the call")
	require.True(t, timersAreRelaxed())
}
