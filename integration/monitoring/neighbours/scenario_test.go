package neighbours

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// patience limits every wait, with a margin for a busy machine.
const patience = 3 * time.Minute

// line is one recorded output of a scenario.
type line struct{ what, text string }

// scenario is one program's run against one cluster.
type scenario struct {
	*testing.T
	*side
	bin        string // where the programs are
	dir        string
	env        []string
	since      time.Time
	transcript []line
}

func newScenario(t *testing.T, s *side) *scenario {
	return &scenario{T: t, side: s, bin: lane.Neighbours(t), dir: t.TempDir(), since: time.Now().Add(-time.Hour)}
}

// program returns the path of a third-party tool.
func (s *scenario) program(name string) string {
	s.Helper()
	path := filepath.Join(s.bin, name)
	_, err := os.Stat(path)
	lane.Need(s, err == nil, path)
	return path
}

// writeFile writes a file into the scenario's directory.
func (s *scenario) writeFile(name, text string) string {
	s.Helper()
	path := filepath.Join(s.dir, name)
	require.NoError(s, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(s, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// try runs a program with the given standard input, and returns its output and exit code.
func (s *scenario) try(stdin, program string, args ...string) (string, int) {
	s.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.Stdin = s.dir, append(os.Environ(), s.env...), strings.NewReader(stdin)
	lane.Bind(cmd)
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		s.Fatalf("%s %v: %v", program, args, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// run is like try, but the program must succeed.
func (s *scenario) run(stdin, program string, args ...string) string {
	s.Helper()
	out, code := s.try(stdin, program, args...)
	require.Zero(s, code, "%s %v:\n%s", program, args, out)
	return out
}

// note records masked output for the comparison.
func (s *scenario) note(what, text string) {
	s.transcript = append(s.transcript, line{what, s.mask(text)})
}

// serve starts a program that runs until the scenario ends.
func (s *scenario) serve(program string, args ...string) {
	s.Helper()
	var out bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, append(os.Environ(), s.env...), &out, &out
	lane.Bind(cmd)
	require.NoError(s, cmd.Start())
	s.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		overdue := time.AfterFunc(10*time.Second, func() { _ = cmd.Process.Kill() })
		_ = cmd.Wait()
		overdue.Stop()
		if s.Failed() {
			s.Logf("end of what %s said:\n%s", filepath.Base(program), out.Bytes()[max(0, out.Len()-6000):])
		}
	})
}

// await polls a URL until the response satisfies the condition, and returns it.
func (s *scenario) await(url string, is func(body string) bool) (last string) {
	s.Helper()
	client := &http.Client{Timeout: time.Minute}
	cluster.Eventually(s, patience, func() error {
		resp, err := client.Get(url)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		require.NoError(s, errors.Join(err, resp.Body.Close()))
		if last = string(body); resp.StatusCode != http.StatusOK || !is(last) {
			return fmt.Errorf("%s: %s", resp.Status, last)
		}
		return nil
	}, url)
	return last
}

// allOf returns a condition for await: each pattern matches a line of the response.
func allOf(patterns ...string) func(string) bool {
	return func(body string) bool {
		return !slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(`(?m)` + p).MatchString(body) })
	}
}

var (
	uuids = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	dates = regexp.MustCompile(`\b20\d\d-\d\d-\d\d[T ]\d\d:\d\d:\d\d([.,]\d+)?(Z| ?[+-]\d\d:?\d\d)?`)
	// numbers matches all digits of a number, because a port's digits may also occur inside a
	// longer number.
	numbers = regexp.MustCompile(`\d+`)
	millis  = regexp.MustCompile(`\b\d{13}\b`)
	// ids matches candidates for cluster and topic ids, which have 22 characters and may begin with
	// a dash.
	ids = regexp.MustCompile(`[A-Za-z0-9_+/-]+`)
)

// mask replaces what differs between clusters or runs: addresses, directories, random ids and
// current times. Fixed record timestamps stay.
func (s *scenario) mask(text string) string {
	text = s.places.Replace(strings.ReplaceAll(text, s.dir, "HERE"))
	text = numbers.ReplaceAllStringFunc(text, func(n string) string { return cmp.Or(s.ports[n], n) })
	if strings.Contains(text, "delete.retention.ms") {
		// Its default is 7 days here and one in Kafka. The synonyms show that even if it is set for both.
		text = strings.ReplaceAll(text, "604800000", "86400000")
	}
	text = uuids.ReplaceAllString(text, "UUID")
	text = ids.ReplaceAllStringFunc(text, func(id string) string {
		if len(id) != 22 || strings.ToLower(id) == id { // an ordinary name, not an id
			return id
		}
		return "A-RANDOM-ID-OF-22-CHAR"
	})
	text = dates.ReplaceAllStringFunc(text, func(at string) string {
		if strings.HasPrefix(at, strconv.Itoa(began.Year())) {
			return at
		}
		return "WHEN"
	})
	return millis.ReplaceAllStringFunc(text, func(at string) string {
		if n, err := strconv.ParseInt(at, 10, 64); err != nil || n < s.since.UnixMilli() {
			return at
		}
		return "MILLIS"
	})
}

// sortedMatchingLines returns the lines of text that match any of the patterns, sorted.
func sortedMatchingLines(text string, patterns ...string) string {
	var kept []string
	for l := range strings.Lines(text) {
		if slices.ContainsFunc(patterns, func(p string) bool { return regexp.MustCompile(p).MatchString(l) }) {
			kept = append(kept, strings.TrimSpace(l))
		}
	}
	sort.Strings(kept)
	return strings.Join(kept, "\n")
}

// canonicalJSON sorts the unordered parts of a JSON document. Numbers keep their order, since
// replica order matters. Other text is returned unchanged.
func canonicalJSON(text string) string {
	var document any
	if json.Unmarshal([]byte(text), &document) != nil {
		return text
	}
	var order func(x any) any
	order = func(x any) any {
		switch x := x.(type) {
		case map[string]any:
			for k, v := range x {
				x[k] = order(v)
			}
		case []any:
			numbers := true
			for i := range x {
				x[i] = order(x[i])
				_, is := x[i].(float64)
				numbers = numbers && is
			}
			if !numbers {
				slices.SortFunc(x, func(a, b any) int { return strings.Compare(marshalled(a), marshalled(b)) })
			}
		}
		return x
	}
	indented, err := json.MarshalIndent(order(document), "", " ")
	if err != nil {
		return err.Error()
	}
	return string(indented)
}

func marshalled(x any) string {
	text, err := json.Marshal(x)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// node returns a znode's data with sorted JSON keys, or "none" if it does not exist.
func (s *scenario) node(path string) string {
	s.Helper()
	results, err := s.tree.Do(lane.Patience(s), []zkstate.Op{zkstate.Get(path)})
	require.NoError(s, err)
	if errors.Is(results[0].Err, zkstate.ErrNoNode) {
		return "none"
	}
	require.NoError(s, results[0].Err)
	var fields map[string]any
	if json.Unmarshal(results[0].Data, &fields) != nil {
		return string(results[0].Data)
	}
	// Mask the fields that differ between runs. The number of elections, for example, depends on
	// timing.
	for _, random := range []string{"topic_id", "leader_epoch", "controller_epoch", "timestamp"} {
		if _, is := fields[random]; is {
			fields[random] = "SOME"
		}
	}
	if isr, is := fields["isr"].([]any); is { // the ISR's order depends on which replica caught up first
		slices.SortFunc(isr, func(a, b any) int { return int(a.(float64) - b.(float64)) })
	}
	return marshalled(fields)
}

func (s *scenario) children(path string) []string {
	s.Helper()
	results, err := s.tree.Do(lane.Patience(s), []zkstate.Op{zkstate.Children(path)})
	require.NoError(s, err)
	require.NoError(s, results[0].Err)
	names := slices.Clone(results[0].Children)
	slices.Sort(names)
	return names
}

// put creates a znode and its parents.
func (s *scenario) put(path, data string) {
	s.Helper()
	var ops []zkstate.Op
	for i, c := range path[1:] {
		if c == '/' {
			ops = append(ops, zkstate.Create(path[:i+1], nil))
		}
	}
	results, err := s.tree.Do(lane.Patience(s), append(ops, zkstate.Create(path, []byte(data))))
	require.NoError(s, err)
	require.NoError(s, results[len(results)-1].Err)
}

// awaitNoPendingAdminOps waits until the controller has no pending admin operation.
func (s *scenario) awaitNoPendingAdminOps() {
	s.Helper()
	cluster.Eventually(s, patience, func() bool {
		if s.node(zkstate.ReassignPartitionsPath) != "none" || s.node(zkstate.PreferredReplicaElectionPath) != "none" || len(s.children(zkstate.DeleteTopicsPath)) > 0 {
			return false
		}
		moving, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(lane.Patience(s), s.client)
		require.NoError(s, err)
		return len(moving.Topics) == 0
	}, "the controller has carried out what was asked of it")
}

// noteTopicZnodes records a topic's znodes, once no reassignment is running and all replicas are in
// sync.
func (s *scenario) noteTopicZnodes(name string, partitions, replicas int) {
	s.Helper()
	s.awaitNoPendingAdminOps()
	s.WaitWhole(s.T, name, partitions, replicas)
	text := s.node("/brokers/topics/"+name) + "\n" + s.node("/config/topics/"+name) + "\n"
	for p := range partitions {
		text += s.node("/brokers/topics/"+name+"/partitions/"+strconv.Itoa(p)+"/state") + "\n"
	}
	s.note("the tree of "+name, text)
}

// delete removes a topic and waits until ZooKeeper has forgotten it.
func (s *scenario) delete(topic string) {
	s.Helper()
	_, err := s.admin.DeleteTopics(lane.Patience(s), topic)
	require.NoError(s, err)
	cluster.Eventually(s, patience, func() bool { return s.node("/brokers/topics/"+topic) == "none" }, topic+" is gone")
}
