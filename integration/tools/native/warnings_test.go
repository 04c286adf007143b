package native

import (
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// exits runs a command line that has to end with an exit code.
func (s *fixture) exits(code int, line string) toolResult {
	s.t.Helper()
	got := runWith(s.t, "a\nb\nc\n", s.server, strings.Fields(line)...)
	require.Equal(s.t, code, got.code, "%s: %s%s", line, got.stdout, got.stderr)
	return got
}

func (s *fixture) awaitOutput(line, want string) {
	require.Eventually(s.t, func() bool { return strings.Contains(run(s.t, s.server, strings.Fields(line)...).stdout, want) }, settle, pace, line)
}

func (s *fixture) testWarnings() {
	assert.Empty(s.t, s.exits(0, "topic create warned --partitions 2 --replication-factor 1 --config retention.ms=-1").stderr)
	s.awaitOutput("topic list", "warned")
	s.exits(0, "produce warned:1")
	for _, step := range [][2]string{
		{"topic alter warned --config retention.ms=1 --dry-run", "Offsets that are older now: 3 of 3."},
		{"config set topic warned retention.bytes=5 --dry-run -o json", `"rule":"retention_size"`},
		{"config unset topic warned retention.ms --dry-run", "Note: Records older than 7d"},
		{"config set broker default log.retention.ms=7 --dry-run", "Warning: In topics without an override"},
		{"config set broker default log.retension.ms=7 --dry-run", "do not list the config log.retension.ms"},
		{"group reset shipping --topic warned --to-earliest", "Group shipping does not exist, and is created."},
		{"group reset shiping --topic warned --to-earliest --dry-run", "Did you mean shipping?"},
		{"topic delete-records warned --all --dry-run", "Group shipping has not consumed 3 of these offsets"},
		{"group reset shipping --match warn.* --to-latest", "skips 3 offsets that it has not consumed, in warned-1."},
	} {
		got := s.exits(0, step[0])
		assert.Contains(s.t, got.stderr, step[1], step[0])
		assert.NotContains(s.t, got.stdout, step[1], step[0])
	}
	assert.Empty(s.t, s.exits(0, "group reset shipping --all-topics --to-latest").stderr, "the script's reset was applied")
	assert.Empty(s.t, s.exits(0, "topic alter warned --config retention.ms=30d").stderr, "it deletes nothing")
}

func (s *fixture) testSpellings() {
	for line, want := range map[string]string{"warned:0": "", "warned:0,1": "abc", "warned --partition 1": "abc"} {
		assert.Equal(s.t, want, s.exits(0, "consume -f %v "+line).stdout, line)
	}
	assert.Contains(s.t, s.exits(2, "consume warned -f %v --since 2").stderr, "has no unit")
	s.exits(0, "elect warned:0,1 warned-1 --match ord.*")
	s.exits(3, "elect warned:2")
	s.exits(3, "elect --match arne")
}

func (s *fixture) testDryRuns() {
	assert.Regexp(s.t, `scrub +warned-1 .* would be done`, s.exits(0, "log scrub --topic warned:1 --dry-run").stdout)

	place := s.t.TempDir()
	assert.Regexp(s.t, `^KIND.*\ntopic +warned +back up.*\n$`, s.exits(0, "backup run --match warn.* --throttle 1MB/s --dry-run "+place).stdout)
	written, _ := filepath.Glob(filepath.Join(place, "*"))
	assert.Empty(s.t, written)

	s.exits(0, "topic delete warned --yes")
	s.awaitOutput("topic undelete warned --dry-run", "would be done")
	assert.Contains(s.t, s.exits(1, "topic undelete warned --as orders --dry-run").stdout, "topic orders exists")
	s.exits(3, "topic describe warned")
}
