package lane

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// LeftOut reports that a test skips a part because it needs something that cannot be installed,
// such as the right to mount a file system. With BARNABAS_REQUIRE=1 the message is appended to the
// file $BARNABAS_NOT_RUN, which CI prints last. If that variable is not set, the test fails.
func LeftOut(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	t.Log("not run: " + reason)
	if !Required() {
		return
	}
	if err := appendLine(os.Getenv("BARNABAS_NOT_RUN"), t.Name(), reason); err != nil {
		t.Fatalf("BARNABAS_REQUIRE=1 allows this only if it is recorded in the file $BARNABAS_NOT_RUN: %v", err)
	}
}

// Unsupported is like LeftOut, but for the whole test, which it skips.
func Unsupported(t testing.TB, format string, args ...any) {
	t.Helper()
	LeftOut(t, format, args...)
	t.SkipNow()
}

func appendLine(file, test, reason string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintf(f, "%s: %.200s\n", test, strings.Join(strings.Fields(reason), " "))
	return err
}
