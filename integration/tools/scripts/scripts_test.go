package scripts

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

var (
	record = flag.Bool("record", false, "run the scripts with Kafka's tools, and write their results")
	update = flag.Bool("update", false, "write Barnabas's results of the scripts that differ on purpose")
)

// script is a file of testdata, without its extension.
type script struct{ path, text string }

func scriptsIn(t *testing.T, dir string) (all []script) {
	paths, err := filepath.Glob(dir + "/*.sh")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		all = append(all, script{strings.TrimSuffix(path, ".sh"), read(t, path)})
	}
	return all
}

// directives returns the values of the script's comments of the form "# name: value".
func (s script) directives(name string) (values []string) {
	for _, m := range regexp.MustCompile(`(?m)^# `+name+`: (.+)$`).FindAllStringSubmatch(s.text, -1) {
		values = append(values, m[1])
	}
	return values
}

func (s script) differs() bool { return len(s.directives("differs")) > 0 }

func read(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func TestScriptsGiveTheResultsOfKafkasTools(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	for _, s := range scriptsIn(t, "testdata") {
		t.Run(filepath.Base(s.path), func(t *testing.T) {
			t.Parallel()
			expected := s.path + ".kafka"
			if s.differs() && !*record {
				expected = s.path + ".barnabas"
			}
			result, stderr := newRun(t, s, *record).result()
			if *record || *update && s.differs() {
				require.NoError(t, os.WriteFile(expected, []byte(result), 0o644))
				t.Log(stderr)
				return
			}
			assert.Equal(t, read(t, expected), result, "standard error:\n%s", stderr)
		})
	}
}

// The scripts of testdata/own have native commands or messages that Kafka's tools lack.
func TestScriptsWithoutAnOriginal(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	for _, s := range scriptsIn(t, "testdata/own") {
		t.Run(filepath.Base(s.path), func(t *testing.T) {
			t.Parallel()
			result, stderr := newRun(t, s, false).result()
			if *update {
				require.NoError(t, os.WriteFile(s.path+".barnabas", []byte(result), 0o644))
			}
			assert.Equal(t, read(t, s.path+".barnabas"), result, "standard error:\n%s", stderr)
		})
	}
}

func TestTheManualExplainsEachResultThatDiffers(t *testing.T) {
	manual := strings.Join(strings.Fields(read(t, "../../../docs/kafka-tools.md")), " ")
	for _, s := range scriptsIn(t, "testdata") {
		require.FileExists(t, s.path+".kafka", "record it with -record")
		if !s.differs() {
			assert.NoFileExists(t, s.path+".barnabas")
			continue
		}
		assert.NotEqual(t, read(t, s.path+".kafka"), read(t, s.path+".barnabas"), "%s no longer differs", s.path)
		for _, sentence := range s.directives("differs") {
			assert.True(t, strings.Contains(manual, sentence), "%s: the manual lacks %q", s.path, sentence)
		}
	}
}
