package upstream

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

var (
	classes     = flag.String("classes", "", "run these comma-separated classes instead of the listed cases")
	casePattern = flag.String("cases", "", "with -classes, or for share groups: a regular expression that selects methods")
	mode        = flag.String("mode", "barnabas", "with -classes: barnabas, kafka, native, or for KIP-848 barnabas848 and native848")
)

const sampleSize = 10

func TestMain(m *testing.M) { lane.LongSuite(m) }

// testCase is one invocation of a JUnit method.
type testCase struct{ mode, class, name string }

func TestKafkasOwnTestsPass(t *testing.T) {
	if *classes != "" {
		tryClasses(t)
		return
	}
	listed := readCases(t)
	chosen := slices.Concat(listed["core"], lane.Sample(t, listed["sample"], sampleSize), lane.Sample(t, listed["all"], 0))
	results := runJUnit(t, jobsOf(chosen))
	for _, c := range chosen {
		assert.True(t, slices.ContainsFunc(results, func(r result) bool { return r.testCase == c }), "%v did not run", c)
	}
	for _, r := range results {
		assert.True(t, r.verdict == passed, "%v", r)
	}
}

// tryClasses tolerates the cases that the shim cannot serve.
func tryClasses(t *testing.T) {
	var jobs []job
	for class := range strings.SplitSeq(*classes, ",") {
		jobs = append(jobs, job{*mode, class, *casePattern})
	}
	for _, r := range runJUnit(t, jobs) {
		assert.False(t, r.verdict == failed, "%v", r)
	}
}

// readCases returns the cases by when they run. The file describes its format.
func readCases(t *testing.T) map[string][]testCase {
	text, err := os.ReadFile("testdata/cases.txt")
	require.NoError(t, err)
	listed := map[string][]testCase{}
	var c testCase
	for line := range strings.Lines(string(text)) {
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
		case "", "#":
		case "barnabas", "barnabas848":
			c.mode, c.class = word, rest
		case "core", "sample", "all":
			c.name = rest
			listed[word] = append(listed[word], c)
		default:
			t.Fatalf("cases.txt has an unknown kind of line: %q", line)
		}
	}
	return listed
}

// jobsOf groups cases by class, since some classes share a cluster among their cases.
func jobsOf(cases []testCase) (jobs []job) {
	for _, c := range cases {
		exactly := fmt.Sprintf("^%s$", regexp.QuoteMeta(c.name))
		if at := slices.IndexFunc(jobs, func(j job) bool { return j.mode == c.mode && j.class == c.class }); at >= 0 {
			jobs[at].pattern += "|" + exactly
		} else {
			jobs = append(jobs, job{c.mode, c.class, exactly})
		}
	}
	return jobs
}
