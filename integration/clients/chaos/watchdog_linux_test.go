package chaos

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// A killed broker's sockets and its watchdog's pipe must not wait for the slow release of inotify.
// See pagecache.Init.
func TestInotifyHasALowerDescriptorThanSocketsAndPipes(t *testing.T) {
	if _, err := os.Stat("/proc/self/io"); err != nil {
		lane.Unsupported(t, "needs a kernel with I/O accounting")
	}
	b := cluster.Start(t, zktest.Embedded(t).Addr(), 1, nil).Brokers[0]
	dir := fmt.Sprintf("/proc/%d/fd/", b.PID())
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	byKind := map[string][]int{}
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		require.NoError(t, err)
		target, _ := os.Readlink(dir + entry.Name()) // it may be closed by now
		inherited, _ := os.Readlink("/proc/self/fd/" + entry.Name())
		if kind, _, hasInode := strings.Cut(target, ":["); fd > 2 && !(hasInode && target == inherited) {
			byKind[kind] = append(byKind[kind], fd)
		}
	}
	inotify := byKind["anon_inode:inotify"]
	require.Len(t, inotify, 1)
	for _, kind := range []string{"socket", "pipe"} {
		require.NotEmpty(t, byKind[kind], kind)
		for _, fd := range byKind[kind] {
			require.Less(t, inotify[0], fd, kind)
		}
	}
}
