package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWhatOnlyAnotherPlatformRejectsIsFound(t *testing.T) {
	const deathSignal = `import "syscall"; var _ = syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}`
	for _, c := range []struct {
		name, platform, file, source string
		want                         string // empty if there is no problem
	}{
		{
			name: "a field of Linux in a test", platform: "darwin/arm64", file: "a_test.go",
			source: deathSignal, want: "unknown field Pdeathsig",
		},
		{
			name: "the same field in a test for Linux", platform: "darwin/arm64", file: "a_linux_test.go",
			source: deathSignal,
		},
		{
			name: "a system call of amd64 in a function", platform: "linux/arm64", file: "a_linux.go",
			source: `import "syscall"; func f() { _ = syscall.SYS_OPEN }`, want: "undefined: syscall.SYS_OPEN",
		},
		{
			name: "an unused import", platform: "darwin/arm64", file: "a_darwin.go",
			source: `import "errors"`, want: `"errors" imported and not used`,
		},
		{
			name: "a syntax error", platform: "darwin/arm64", file: "a_darwin.go",
			source: `var = 1`, want: "expected 'IDENT'",
		},
		{
			name: "a diagnostic in a file for macOS", platform: "darwin/arm64", file: "a_darwin.go",
			source: `func f(n int) { n = n }`, want: "self-assignment of n",
		},
		{
			name: "a diagnostic about a type of macOS", platform: "darwin/arm64", file: "a.go",
			source: `import "syscall"; func f(s syscall.Stat_t) { _ = s.Dev >> 32 }`, want: "too small for shift of 32",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			files := map[string]string{"go.mod": "module a\ngo 1.27\n", "doc.go": "package a\n", c.file: "package a\n" + c.source + "\n"}
			for name, text := range files {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
			}

			problems, err := check(dir, c.platform)

			require.NoError(t, err)
			if c.want == "" {
				assert.Empty(t, problems)
				return
			}
			require.NotEmpty(t, problems)
			assert.Contains(t, problems[0], c.file)
			assert.Contains(t, problems[0], c.want)
		})
	}
}

func TestAnUnknownPlatformIsAnError(t *testing.T) {
	_, err := check(".", "darwin")
	assert.ErrorContains(t, err, "is not GOOS/GOARCH")
	_, err = check(".", "macos/arm64")
	assert.Error(t, err)
}
