package day

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/integration/lane"
)

var (
	seedFlag   = flag.Uint64("seed", 1, "the seed of the day, or of a campaign's first day")
	choresFlag = flag.String("chores", "", "the `names` of the chores to do, with commas, in place of the seed's")
	onFlag     = flag.String("on", thisTree, "the `image` under test: tree, kafka, the last release's version, or a binary's absolute path")
	fromFlag   = flag.String("from", "", "the `image` that the day begins on (default: the last release; in a campaign, kafka and that release in turn)")
	besideFlag = flag.String("beside", "", "the `images` that a campaign also runs; the first limits unavailability, the last lost records (default: kafka and the last release)")
	daysFlag   = flag.Uint64("days", 0, "the number of days in the campaign")
	logsFlag   = flag.String("logs", "", "a `folder` that keeps the containers' logs")

	durationFlag = flag.Duration("duration", 0, "repeat the chores for this long, and go on after a fault (default: each chore once)")
	restFlag     = flag.Duration("rest", 0, "the idle time before each chore")
	paceFlag     = flag.Duration("pace", 500*time.Millisecond, "the pause between a producer's records, and between checks")
)

// isolatedEnv is set in the test process that has its own mount namespace.
const isolatedEnv = "BARNABAS_DAY_ISOLATED"

// noNamespace is the reason why there is no such process, or nil.
var noNamespace error

// A mount namespace keeps alive the file systems that were mounted when it was made, and other
// suites unmount theirs to cut the power. So the containers descend from a namespace without those.
func TestMain(m *testing.M) {
	switch {
	case !lane.IsLong():
	case os.Getenv(isolatedEnv) == "":
		cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
		cmd.Env = append(os.Environ(), isolatedEnv+"=1")
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
		lane.Bind(cmd)
		if noNamespace = cmd.Start(); noNamespace == nil {
			_ = cmd.Wait()
			os.Exit(cmd.ProcessState.ExitCode())
		}
	default:
		noNamespace = errors.Join(detachOtherTestsMounts(), inNamespaces(exec.Command("mount", "-t", "proc", "proc", "/proc")).Run())
	}
	lane.LongSuite(m)
}

func detachOtherTestsMounts() error {
	mounts, err := os.ReadFile("/proc/self/mounts")
	for _, line := range slices.Backward(slices.Collect(strings.Lines(string(mounts)))) {
		if path := strings.Fields(line)[1]; strings.HasPrefix(path, os.TempDir()+"/Test") {
			_ = syscall.Unmount(path, syscall.MNT_DETACH) // its test may have removed it already
		}
	}
	return err
}
