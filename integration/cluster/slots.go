package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Suites that run at once share a limit on their clusters. Each file in the directory
// $BARNABAS_CLUSTER_SLOTS is a slot, which a test locks until it ends.

// maxSlotWait bounds the wait, since the tests with a slot may themselves wait for this test's
// place among the parallel ones.
const maxSlotWait = time.Minute

var testsWithSlot sync.Map // by name

// awaitSlot waits until t may start a cluster. Its further clusters and its subtests share the slot.
func awaitSlot(t testing.TB) {
	t.Helper()
	dir := os.Getenv("BARNABAS_CLUSTER_SLOTS")
	if dir == "" {
		return
	}
	for name := t.Name(); name != ""; name = name[:max(0, strings.LastIndex(name, "/"))] {
		if _, found := testsWithSlot.Load(name); found {
			return
		}
	}
	testsWithSlot.Store(t.Name(), true)
	t.Cleanup(func() { testsWithSlot.Delete(t.Name()) })
	for began := time.Now(); !lockSlot(t, dir) && time.Since(began) < maxSlotWait; {
		time.Sleep(100 * time.Millisecond) // poll interval
	}
}

// lockSlot takes a free slot until t ends, or its process does.
func lockSlot(t testing.TB, dir string) bool {
	slots, err := os.ReadDir(dir)
	require.NoError(t, err, "BARNABAS_CLUSTER_SLOTS")
	for _, slot := range slots {
		f, err := os.Open(filepath.Join(dir, slot.Name()))
		require.NoError(t, err)
		if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			t.Cleanup(func() { _ = f.Close() })
			return true
		}
		_ = f.Close()
	}
	return false
}
