package lane

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Of a large matrix, only a sample of the cases runs at a commit. A test picks them through Include
// or Sample, so that CI can report what it has left out.

// All reports whether every case of every matrix runs, as with .ci/run --all.
func All() bool { return os.Getenv("BARNABAS_ALL") == "1" }

// Include reports whether a case of t's matrix runs: if it is sampled, or with All. If t leaves
// cases out, their number is appended to the file $BARNABAS_SAMPLED when it ends.
func Include(t testing.TB, sampled bool) bool {
	included := sampled || All()
	matrices.Lock()
	defer matrices.Unlock()
	m := matrices.of[t]
	if m == nil {
		m = new(matrix)
		matrices.of[t] = m
		t.Cleanup(func() { m.report(t) })
	}
	m.cases++
	if included {
		m.included++
	}
	return included
}

// Sample returns n of the cases, or with All every case. Each commit gets another sample. The cases
// must print differently.
func Sample[C any](t testing.TB, cases []C, n int) []C {
	ranks := make([][]byte, len(cases))
	for i, c := range cases {
		ranks[i] = new(sha256.Sum256(fmt.Appendf(nil, "%s %v", Rotation(), c)))[:]
	}
	first := slices.SortedFunc(slices.Values(ranks), bytes.Compare)[:min(n, len(ranks))]
	var sample []C
	for i, c := range cases {
		if _, sampled := slices.BinarySearchFunc(first, ranks[i], bytes.Compare); Include(t, sampled) {
			sample = append(sample, c)
		}
	}
	return sample
}

// InTurn selects one of every n consecutive values of i. The commit decides which.
func InTurn(i, n int) bool { return (int(crc32.ChecksumIEEE([]byte(Rotation()))>>2)+i)%n == 0 }

// Changed reports whether one of the folders, given from the repository's root, differs from the
// commit $BARNABAS_BASE. A matrix takes a larger sample if the code that it tests has changed.
func Changed(t testing.TB, folders ...string) bool {
	t.Helper()
	base := os.Getenv("BARNABAS_BASE")
	if base == "" {
		return false
	}
	changed := false
	for _, folder := range folders {
		// Unlike git diff, this fails for a folder that has been renamed.
		now, err := exec.Command("git", "rev-parse", "--verify", "HEAD:"+folder).Output()
		if err != nil {
			t.Fatalf("the folder %s is not committed: %v", folder, err)
		}
		before, _ := exec.Command("git", "rev-parse", "--verify", base+":"+folder).Output() // empty if it is new
		changed = changed || !bytes.Equal(now, before)
	}
	return changed
}

// Rotation is a hash of the product's committed files. So all machines take the same samples, and a
// change to a test or to the manual cannot move a failing case out of its sample.
var Rotation = sync.OnceValue(func() string {
	files, _ := exec.Command("git", "ls-tree", "-r", "--full-tree", "HEAD").Output() // empty outside a clone
	sum := sha256.New()
	for line := range strings.Lines(string(files)) {
		if _, path, _ := strings.Cut(strings.TrimSpace(line), "\t"); isProduct(path) {
			sum.Write([]byte(line))
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
})

func isProduct(path string) bool {
	top, _, _ := strings.Cut(path, "/")
	return !slices.Contains([]string{".ci", ".github", "bench", "docs", "integration"}, top) &&
		!strings.HasSuffix(path, "_test.go") && !strings.HasSuffix(path, ".md") && !strings.Contains(path, "/testdata/")
}

type matrix struct{ cases, included int }

var matrices = struct {
	sync.Mutex
	of map[testing.TB]*matrix
}{of: map[testing.TB]*matrix{}}

func (m *matrix) report(t testing.TB) {
	matrices.Lock()
	defer matrices.Unlock()
	delete(matrices.of, t)
	if m.included == m.cases {
		return
	}
	text := fmt.Sprintf("%d of %d cases left out", m.cases-m.included, m.cases)
	t.Log(text + "; BARNABAS_ALL=1 runs them")
	if file := os.Getenv("BARNABAS_SAMPLED"); file != "" {
		if err := appendLine(file, t.Name(), text); err != nil {
			t.Error(err)
		}
	}
}
