package compat

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// patience is the limit of every wait for a condition, and pace the pause before a client retries.
const (
	patience = 2 * time.Minute
	pace     = 50 * time.Millisecond
)

// tree is the source and the binary of one version.
type tree struct{ name, dir, binary string }

// release is a line of releases.txt.
type release struct {
	tree
	commit, version string
	rollback        bool // the release stores the same format as this tree, so a rollback is possible
	extract, build  func() error
}

// unnumbered is the version that builds before 1.0.0 print.
const unnumbered = "dev"

var releases []*release

func TestMain(m *testing.M) {
	work, err := os.MkdirTemp("", "barnabas-releases-")
	if err == nil {
		defer os.RemoveAll(work)
		releases, err = readReleases(work)
	}
	if err != nil {
		panic(err)
	}
	lane.LongSuite(m)
}

func readReleases(work string) ([]*release, error) {
	text, err := os.ReadFile("releases.txt")
	if err != nil {
		return nil, err
	}
	var lines [][]string
	for line := range strings.Lines(string(text)) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0 || strings.HasPrefix(line, "#"):
		case len(fields) != 3:
			return nil, fmt.Errorf("releases.txt: %q is not COMMIT VERSION FORMAT", line)
		default:
			lines = append(lines, fields)
		}
	}
	if len(lines) == 0 {
		return nil, errors.New("releases.txt lists no release")
	}
	var all []*release
	for _, fields := range lines {
		dir := filepath.Join(work, fields[0])
		r := &release{tree: tree{fields[1], dir, dir + ".bin"}, commit: fields[0], version: fields[1], rollback: fields[2] == lines[len(lines)-1][2]}
		if r.version == unnumbered {
			r.name = r.commit
		}
		r.extract = sync.OnceValue(r.extractSource)
		r.build = sync.OnceValue(func() error {
			_, err := output(r.dir, "go", "build", "-buildvcs=false", "-o", r.binary, ".")
			return err
		})
		all = append(all, r)
	}
	return all, nil
}

func (r *release) extractSource() error {
	archive, err := output("../../..", "git", "archive", "--format=zip", "-0", r.commit)
	if err != nil {
		return fmt.Errorf("release %s is not in the git history; in a shallow clone run `git fetch --unshallow`: %w", r.name, err)
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	return os.CopyFS(r.dir, files)
}

// output runs a program that is expected to succeed, and returns its standard output.
func output(dir, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", program, args[0], err, &stderr)
	}
	return out, nil
}

// eachRelease runs a test for every release, in parallel with the other tests.
func eachRelease(t *testing.T, test func(t *testing.T, old *release, current tree)) {
	eachReleaseWith(t, nil, test)
}

// eachReleaseWith runs a test for the releases that have some features. A feature is given by a
// config key or a stored name in its source, since packages move and these names do not change.
func eachReleaseWith(t *testing.T, features []string, test func(t *testing.T, old *release, current tree)) {
	t.Parallel()
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	for i, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			require.NoError(t, r.extract())
			if features != nil {
				if lacks := missing(features, r.parse(t, ".").literals(`^[\w.-]+$`)); len(lacks) > 0 {
					require.Less(t, i, len(releases)-1, "the newest release lacks %v", lacks)
					t.Logf("the release lacks %v", lacks)
					return
				}
			}
			require.NoError(t, r.build())
			test(t, r, tree{"this tree", root, cluster.Binary(t)})
		})
	}
}

func TestEachReleasePrintsItsListedVersion(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *release, _ tree) {
		require.Contains(t, strings.Fields(old.run(t, nil, "", "--version").stdout), old.version)
	})
}

// swap is an upgrade or a rollback.
type swap struct{ from, to tree }

func (s swap) String() string { return s.from.name + " to " + s.to.name }

// swaps returns the upgrade from the release, and then the rollback if there is one.
func (r *release) swaps(current tree) []swap {
	if !r.rollback {
		return []swap{{r.tree, current}}
	}
	return []swap{{r.tree, current}, {current, r.tree}}
}

// brokerCommand is a cluster.Program that runs this version's broker.
func (tr tree) brokerCommand(_ testing.TB, properties string) *exec.Cmd {
	return exec.Command(tr.binary, "broker", "--config", properties)
}

// result is the outcome of one command.
type result struct {
	code           int
	stdout, stderr string
}

func (r result) String() string { return fmt.Sprintf("exit code %d\n%s%s", r.code, r.stdout, r.stderr) }

// run runs the binary with only the given environment. A nonzero exit code is not a failure.
func (tr tree) run(t testing.TB, env []string, stdin string, args ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, tr.binary, args...)
	cmd.Env = append([]string{}, env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	lane.Bind(cmd)
	var exit *exec.ExitError
	if err := cmd.Run(); !errors.As(err, &exit) {
		require.NoError(t, err)
	}
	require.NoError(t, ctx.Err(), "%s: barnabas %s", tr.name, strings.Join(args, " "))
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}
