package soak

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/app/cli"
	"barnabas/integration/lane"
)

// asBrokerEnv is the environment variable that makes the test binary run the product's commands.
// The brokers run inside the test binary because the live heap can be measured only right after a
// garbage collection, and the product has no way to request one.
const asBrokerEnv = "BARNABAS_SOAK_BROKER"

const (
	responseFD  = 3
	waitTimeout = 3 * time.Minute
)

func TestMain(m *testing.M) {
	if os.Getenv(asBrokerEnv) == "" {
		lane.LongSuite(m)
		return
	}
	if os.Args[1] == "broker" { // only the broker serves samples, not its session watchdog
		runtime.MemProfileRate = 4 << 10
		go serveSamples()
	}
	os.Exit(cli.Run("dev", os.Args))
}

// sample holds one broker's use of each resource. The keys are the resource names in allowances.
type sample map[string]int64

// serveSamples responds to each line of the standard input with a sample. A line that is not empty
// is the path prefix for profiles.
func serveSamples() {
	responses := json.NewEncoder(os.NewFile(responseFD, "samples"))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		s, err := measure()
		if err == nil && lines.Text() != "" {
			err = writeProfiles(lines.Text())
		}
		if err == nil {
			err = responses.Encode(s)
		}
		if err != nil {
			panic(err)
		}
	}
}

func measure() (sample, error) {
	runtime.GC() // a sync.Pool is empty after two collections
	debug.FreeOSMemory()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	descriptors, err := countDescriptors()
	if err != nil {
		return nil, err
	}
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return nil, err
	}
	// Pages of files are left out: the kernel maps and drops the binary's pages as it likes.
	var total, resident, ofFiles int64
	_, err = fmt.Sscan(string(statm), &total, &resident, &ofFiles)
	return sample{
		heapKiB:         int64(memory.HeapAlloc >> 10),
		rssKiB:          (resident - ofFiles) * int64(os.Getpagesize()) >> 10,
		goroutines:      int64(runtime.NumGoroutine()),
		fileDescriptors: descriptors,
	}, err
}

// countDescriptors counts the process's open file descriptors, except one for each segment file
// that has not been deleted. The number of segments depends on when the log cleaner and retention
// last ran, and does not indicate a leak.
func countDescriptors() (n int64, err error) {
	entries, err := os.ReadDir("/proc/self/fd")
	segmentFiles := map[string]bool{}
	for _, e := range entries {
		path, closed := os.Readlink("/proc/self/fd/" + e.Name())
		switch {
		case closed != nil:
		case strings.Contains(path, "/0000000000") && !strings.HasSuffix(path, " (deleted)") && !segmentFiles[path]:
			segmentFiles[path] = true
		default:
			n++
		}
	}
	return n, err
}

func writeProfiles(prefix string) error {
	for _, name := range []string{"heap", "goroutine"} {
		file, err := os.Create(prefix + "." + name)
		if err != nil {
			return err
		}
		if err := pprof.Lookup(name).WriteTo(file, 0); err != nil {
			return err
		}
		if err := file.Close(); err != nil {
			return err
		}
	}
	return nil
}

// sampler requests samples from one broker process, in which serveSamples responds.
type sampler struct {
	requests, responses *os.File
	samples             []sample
}

// command returns the command that runs the test binary as a broker. It has the signature of a
// cluster.Program.
func (s *sampler) command(t testing.TB, properties string) *exec.Cmd {
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.Command(self, "broker", "--config", properties)
	cmd.Env = append(os.Environ(), asBrokerEnv+"=1")
	cmd.Stdin, s.requests = pipe(t)
	cmd.ExtraFiles = make([]*os.File, 1)
	s.responses, cmd.ExtraFiles[0] = pipe(t)
	return cmd
}

func pipe(t testing.TB) (r, w *os.File) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = r.Close()
		_ = w.Close()
	})
	return r, w
}

func (s *sampler) take(t *testing.T, profilePrefix string) sample {
	_, err := fmt.Fprintln(s.requests, profilePrefix)
	require.NoError(t, err)
	require.NoError(t, s.responses.SetReadDeadline(time.Now().Add(waitTimeout)))
	var taken sample
	require.NoError(t, json.NewDecoder(s.responses).Decode(&taken))
	return taken
}
