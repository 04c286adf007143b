package tooltest

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/options"
)

// Result is a tool's exit code and output.
type Result struct {
	Code           int
	Stdout, Stderr string
}

type Tool func(args []string, stdout, stderr *bytes.Buffer) int

func Run(c Tool, args ...string) Result {
	var out, errs bytes.Buffer
	code := c(args, &out, &errs)
	return Result{code, out.String(), errs.String()}
}

func Parsed(t *testing.T, known []options.Option, args ...string) *options.Set {
	t.Helper()
	set, err := options.Parse(known, args)
	require.NoError(t, err)
	return set
}

func TempFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.json")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func FirstLine(text string) string { line, _, _ := strings.Cut(text, "\n"); return line }

func RunLine(tool func([]string, *bytes.Buffer, *bytes.Buffer) int, args string) Result {
	return Run(tool, strings.Fields(args)...)
}
