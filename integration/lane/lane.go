// Package lane decides which tests run, and finds the foreign programs that they need.
//
// `go test ./...` runs the same quick tests whatever is installed. BARNABAS_LONG=1 adds the long
// suites and those that need Java or other programs; one that lacks its program is skipped and says
// so. BARNABAS_REQUIRE=1, as in CI, does the same but fails such a test, so that a suite cannot
// pass by not running.
package lane

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"testing"
)

const longOnly = "long suite: set BARNABAS_LONG=1 to run it"

// Required tells whether a missing program fails a test instead of skipping it.
func Required() bool { return os.Getenv("BARNABAS_REQUIRE") == "1" }

// IsLong tells whether the long suites run.
func IsLong() bool { return os.Getenv("BARNABAS_LONG") == "1" || Required() }

// Long skips t unless the long suites run.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skip(longOnly)
	}
}

// LongSuite is the TestMain of a package that has only long tests. Unless they run, it deselects
// all of them, so that go test marks the package with "[no tests to run]" instead of a plain "ok".
func LongSuite(m *testing.M) {
	if !IsLong() {
		fmt.Println(longOnly)
		flag.Parse() // or a -skip on the command line would replace this one
		if err := flag.Set("test.skip", "."); err != nil {
			panic(err)
		}
	}
	m.Run()
}

// FullSize reports whether tests that have a quick and a long size use the long one. CI's race
// stage passes -short to run the long tests at the quick size.
func FullSize() bool { return IsLong() && !testing.Short() }

// Count returns long if FullSize is true, and otherwise quick.
func Count(quick, long int) int {
	if FullSize() {
		return long
	}
	return quick
}

// SkipUnlessOptimized ends a test that counts allocations, if the build differs from a release's. The race
// detector and a build without inlining allocate what is otherwise on the stack, and some slices twice.
func SkipUnlessOptimized(t testing.TB) {
	t.Helper()
	build, _ := debug.ReadBuildInfo()
	for _, s := range build.Settings {
		if s.Key == "-race" || s.Key == "-gcflags" {
			t.Skipf("allocations are not counted in a build with %s", s.Key)
		}
	}
}

// Need marks t as long, and skips it (or fails it, see Required) unless ok holds; what names the
// missing thing.
func Need(t testing.TB, ok bool, what string) {
	t.Helper()
	Long(t)
	if ok {
		return
	}
	if Required() {
		t.Fatalf("this lane needs %s, and BARNABAS_REQUIRE=1 forbids to skip it", what)
	}
	t.Skipf("not run: needs %s", what)
}

// Program returns the path of an executable that the test needs.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	Need(t, err == nil, name)
	return path
}

// Java returns the path of a Java runtime.
func Java(t testing.TB) string {
	t.Helper()
	return Program(t, "java")
}

// KafkaJars returns the folder that holds the jars of one Apache Kafka version:
// $BARNABAS_KAFKA_JARS/VERSION/lib, or kafka-jars/VERSION/lib in the folder for temporary files.
func KafkaJars(t testing.TB, version string) string {
	t.Helper()
	root := os.Getenv("BARNABAS_KAFKA_JARS")
	if root == "" {
		root = filepath.Join(os.TempDir(), "kafka-jars")
	}
	lib := filepath.Join(root, version, "lib")
	_, err := os.Stat(lib)
	Need(t, err == nil, "the jars of Apache Kafka "+version+" in "+lib)
	return lib
}
