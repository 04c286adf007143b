package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// binaryDirPrefix is the name prefix of the directories of built binaries. The test's process id
// follows it.
const binaryDirPrefix = "barnabas-bin-"

var build struct {
	sync.Once
	path string
	err  error
}

// Binary builds the program once for the test process and returns its path. $BARNABAS_BINARY names
// another to test instead, such as one that is about to be released.
func Binary(t testing.TB) string {
	t.Helper()
	build.Do(func() {
		build.path = os.Getenv("BARNABAS_BINARY")
		if build.path != "" {
			return
		}
		// The main module is another one if that imports this package.
		root, err := exec.Command("go", "list", "-f", "{{.Module.Dir}}", "barnabas/integration/cluster").Output()
		if err != nil {
			build.err = err
			return
		}
		removeStaleBinaries()
		dir, err := os.MkdirTemp("", binaryDirPrefix+strconv.Itoa(os.Getpid())+"-")
		if err != nil {
			build.err = err
			return
		}
		if build.err = os.Chmod(dir, 0o755); build.err != nil { // tests also run it as another user
			return
		}
		build.path = filepath.Join(dir, "barnabas")
		cmd := exec.Command("go", "build", "-o", build.path, ".")
		cmd.Dir = strings.TrimSpace(string(root))
		if out, err := cmd.CombinedOutput(); err != nil {
			build.err = fmt.Errorf("%w: %s", err, out)
		}
	})
	require.NoError(t, build.err)
	return build.path
}

// removeStaleBinaries removes the binaries that earlier test processes built. A test process cannot
// remove its own binary when it exits.
func removeStaleBinaries() {
	found, _ := filepath.Glob(filepath.Join(os.TempDir(), binaryDirPrefix+"*-*"))
	for _, dir := range found {
		id, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(dir), binaryDirPrefix), "-")
		if pid, err := strconv.Atoi(id); err == nil && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = os.RemoveAll(dir)
		}
	}
}
