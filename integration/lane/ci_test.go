package lane

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"
)

func TestEveryStageIsInOneJobOfTheWorkflow(t *testing.T) {
	var workflow struct {
		Jobs map[string]struct {
			Strategy struct{ Matrix struct{ Stages []string } }
		}
	}
	require.NoError(t, yaml.Unmarshal(repositoryFile(t, ".github/workflows/ci.yml"), &workflow))
	inJobs := strings.Fields(strings.Join(workflow.Jobs["ci"].Strategy.Matrix.Stages, " "))
	assert.ElementsMatch(t, stages(t), inJobs)
}

func TestThePushOfAPullRequestStartsOneRun(t *testing.T) {
	var workflow struct {
		On map[string]struct{ Branches []string }
	}
	require.NoError(t, yaml.Unmarshal(repositoryFile(t, ".github/workflows/ci.yml"), &workflow))
	assert.Contains(t, workflow.On, "pull_request")
	assert.Equal(t, []string{"main"}, workflow.On["push"].Branches)
}

func TestTheWorkflowsUseTheNewestPatchOfTheRequiredGo(t *testing.T) {
	required := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindSubmatch(repositoryFile(t, "go.mod"))
	require.NotNil(t, required)
	for file, job := range map[string]string{"ci.yml": "ci", "release.yml": "release"} {
		type step struct {
			Uses string
			With map[string]any
		}
		var workflow struct {
			Jobs map[string]struct{ Steps []step }
		}
		require.NoError(t, yaml.Unmarshal(repositoryFile(t, ".github/workflows/"+file), &workflow))
		steps := workflow.Jobs[job].Steps
		setup := slices.IndexFunc(steps, func(s step) bool { return strings.HasPrefix(s.Uses, "actions/setup-go@") })
		require.GreaterOrEqual(t, setup, 0, file)
		assert.Equal(t, string(required[1]), steps[setup].With["go-version"], file)
		assert.Equal(t, true, steps[setup].With["check-latest"], "%s would take the patch that the runner has cached", file)
	}
}

func TestEachStageInstallsOnlyWhatItNeeds(t *testing.T) {
	needs := map[string][]string{ // the stages that get each program, in the order of .ci/run
		"staticcheck":          {"lint"},
		"shellcheck":           {"lint"},
		"ruff":                 {"lint", "suites"},
		"govulncheck":          {"vulnerabilities"},
		"chromium":             {"suites"},
		"docker.io":            {"suites"},
		"default-jdk-headless": {"suites", "interop", "coordinators", "race", "partial"},
		"kcat":                 {"suites", "interop", "partial"},
		"krb5-kdc":             {"suites", "race"},
		"helm":                 {"suites", "race"},
		"seaweedfs":            {"suites", "race"},
	}
	got, together := map[string][]string{}, map[string]bool{}
	for _, stage := range stages(t) {
		words, err := dryInstall(t, "0", stage)
		require.NoError(t, err, stage)
		maps.Copy(together, words)
		for program := range needs {
			if words[program] {
				got[program] = append(got[program], stage)
			}
		}
	}
	assert.Equal(t, needs, got)

	everything, err := dryInstall(t, "0")
	require.NoError(t, err)
	assert.Equal(t, everything, together, "what no stage asks for is missing in the workflow's jobs")
}

func TestOnlyTheLongTestsNeedRootToInstall(t *testing.T) {
	words, err := dryInstall(t, "1000", "readme", "lint", "simulate", "vulnerabilities", "fuzz")
	require.NoError(t, err)
	assert.Contains(t, words, "staticcheck")
	assert.NotContains(t, words, "apt-get")

	words, err = dryInstall(t, "1000", "lint", "suites")
	assert.EqualError(t, err, "exit status 77")
	assert.Empty(t, words, "it refuses before it downloads anything")
}

func TestTheContributorsCheckReportsEveryFailure(t *testing.T) {
	passing := map[string]string{
		".ci/linter": `echo "$PWD/bin/$1"`, ".ci/simulate": "", ".ci/python": "", "bin/staticcheck": "", "bin/actionlint": "", "bin/gofmt": "",
		"bin/go": `case "$*" in
			"env GOROOT") pwd ;;
			"list -m") echo m ;;
			"-C integration/clients list -e work") printf 'm/%s\n' config integration/clients integration/clients/chaos ;;
			"-C integration/clients test "*) echo "$*" >tested ;;
		esac`,
		"integration/clients/chaos/main_test.go": "lane." + "LongSuite(m)", // in two parts, or .ci/check would skip this package
		"bench/loadgen/go.mod":                   "",
		"bench/testcluster/go.mod":               "",
	}
	tree := newScriptTree(t, passing, "check", "lint", "step")
	out, err := tree.run("check")
	require.NoError(t, err, out)
	assert.Regexp(t, `left out +shellcheck, which is not installed\n(.|\n)*Passed in \d+ min`, out)
	assert.Equal(t, "-C integration/clients test -vet=off -timeout 30m m/config m/integration/clients\n", tree.read("tested"))

	failing := maps.Clone(passing)
	failing["bin/gofmt"] = "echo crooked.go"
	failing["bin/staticcheck"] = "echo func f is unused; exit 1"
	failing[".ci/simulate"] = "echo seed 7 lost a record; exit 1"
	out, err = newScriptTree(t, failing, "check", "lint", "step").run("check")
	assert.EqualError(t, err, "exit status 1")
	details, summary, _ := strings.Cut(out, "== Summary")
	for _, detail := range []string{"crooked.go", "func f is unused", "seed 7 lost a record"} {
		assert.Contains(t, details, detail)
	}
	for _, step := range []string{"gofmt", "staticcheck", "the simulation's fixed seeds"} {
		assert.Regexp(t, `FAILED +\d+ s  `+step+"\n", summary)
	}
	assert.Regexp(t, `ok +\d+ s  the quick tests\n`, summary)
}

func TestEachSuiteThatTakesTurnsRunsInOneOfThem(t *testing.T) {
	const always = "m/integration/faults/powercut"
	want := map[string]int{always: 3}
	for _, line := range regexp.MustCompile(`(?m)^\t"(.+)"$`).FindAllSubmatch(repositoryFile(t, ".ci/turns"), -1) {
		for suite := range strings.FieldsSeq(string(line[1])) {
			assert.DirExists(t, filepath.Join("..", suite))
			want["m/integration/"+suite] = 1
		}
	}
	require.Contains(t, want, "m/integration/kafka/tiered")
	want["m/integration/kafka/tiered"] = 3 // it has changed

	tree := newScriptTree(t, map[string]string{"bin/git": `test "$6" != integration/kafka/tiered`}, "turns")
	got := map[string]int{}
	for _, number := range []string{"9", "10", "11"} {
		cmd := tree.command("turns", number)
		cmd.Stdin = strings.NewReader(strings.Join(slices.Sorted(maps.Keys(want)), "\n") + "\n")
		var report strings.Builder
		cmd.Stderr = &report
		out, err := cmd.Output()
		require.NoError(t, err, report.String())
		chosen := strings.Fields(string(out))
		for _, suite := range chosen {
			got[suite]++
		}
		assert.Equal(t, len(want)-len(chosen), strings.Count(report.String(), "the long tests of"), "it names each suite that it leaves out")
	}
	assert.Equal(t, want, got)
}

func repositoryFile(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", name))
	require.NoError(t, err)
	return text
}

func stages(t *testing.T) []string {
	t.Helper()
	list := regexp.MustCompile(`(?m)^stages=\((.+)\)$`).FindSubmatch(repositoryFile(t, ".ci/run"))
	require.NotNil(t, list, "the list of stages in .ci/run")
	return strings.Fields(string(list[1]))
}

// dryInstall runs .ci/install as the user uid, with stubs for all that installs something. It
// returns the words of their command lines.
func dryInstall(t *testing.T, uid string, stages ...string) (map[string]bool, error) {
	t.Helper()
	stubs := map[string]string{"bin/id": "echo " + uid, "calls": ""}
	for _, name := range []string{
		"bin/go", "bin/apt-get", "bin/python3", "python/bin/pip", ".ci/linter", ".ci/kafka-jars",
		".ci/java-commands", ".ci/java-archives", ".ci/neighbours", ".ci/seaweedfs", ".ci/helm", ".ci/container-bases",
	} {
		stubs[name] = `echo "${0##*/} $*" >>calls`
	}
	tree := newScriptTree(t, stubs, "install")
	_, err := tree.run("install", stages...)
	words := map[string]bool{}
	for word := range strings.FieldsSeq(strings.TrimPrefix(tree.read("calls"), stubHeader)) {
		words[word] = true
	}
	return words, err
}

const stubHeader = "#!/bin/sh\n"

// A scriptTree holds some of the scripts of .ci among stubs. The path has only its folder bin, so a
// script finds no real program but the basic utilities.
type scriptTree struct {
	t   *testing.T
	dir string
}

func newScriptTree(t *testing.T, stubs map[string]string, scripts ...string) scriptTree {
	t.Helper()
	tree := scriptTree{t: t, dir: t.TempDir()}
	for name, body := range stubs {
		tree.write(name, stubHeader+body+"\n")
	}
	for _, name := range scripts {
		tree.write(".ci/"+name, string(repositoryFile(t, ".ci/"+name)))
	}
	for utility := range strings.FieldsSeq("bash sh env dirname mktemp chmod rm cat grep sed tee nice") {
		require.NoError(t, os.Symlink(Program(t, utility), filepath.Join(tree.dir, "bin", utility)))
	}
	return tree
}

func (s scriptTree) write(name, text string) {
	path := filepath.Join(s.dir, name)
	require.NoError(s.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(s.t, os.WriteFile(path, []byte(text), 0o755))
}

func (s scriptTree) read(name string) string {
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	require.NoError(s.t, err)
	return string(text)
}

func (s scriptTree) command(script string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.dir, ".ci", script), args...)
	cmd.Env = []string{
		"PATH=" + filepath.Join(s.dir, "bin"),
		"BARNABAS_KAFKA_JARS=jars", "BARNABAS_PYTHON=python", "BARNABAS_NEIGHBOURS=programs",
	}
	return cmd
}

func (s scriptTree) run(script string, args ...string) (string, error) {
	out, err := s.command(script, args...).CombinedOutput()
	return string(out), err
}
