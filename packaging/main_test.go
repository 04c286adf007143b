package main

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/base/version"
)

func TestASourceArchiveHasTheVersionOfTheSource(t *testing.T) {
	t.Chdir(t.TempDir())
	date := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	require.NoError(t, os.WriteFile("go.mod", nil, 0o644))
	require.NoError(t, os.Chtimes("go.mod", date, date))
	var r release
	require.NoError(t, r.identify())
	assert.Equal(t, release{version: version.Number, commit: "unknown", date: date}, r)
}

func TestATagMustAgreeWithTheSource(t *testing.T) {
	git := lane.Program(t, "git")
	t.Chdir(t.TempDir())
	run := func(args ...string) {
		_, err := output(nil, git, append([]string{"-c", "user.name=test", "-c", "user.email=test@barnabas.invalid"}, args...)...)
		require.NoError(t, err)
	}
	run("init")
	run("commit", "--allow-empty", "-m", "Empty")
	require.NoError(t, new(release).identify())
	run("tag", "v0.0.1")
	require.ErrorContains(t, new(release).identify(), "tagged v0.0.1, but internal/base/version says "+version.Number)
	require.NoError(t, (&release{version: "0.0.1"}).identify())
	run("tag", "v"+version.Number)
	require.NoError(t, new(release).identify())
}

func TestTheChangelogHasThisVersion(t *testing.T) {
	text, err := os.ReadFile("../CHANGELOG.md")
	require.NoError(t, err)
	assert.Contains(t, string(text), "\n## "+version.Number+"\n")
}
