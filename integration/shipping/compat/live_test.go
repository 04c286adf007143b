package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// calls are run in this order on a cluster of each version, and the release's results are the
// expected ones. A read-only call has the prefix "?", and is repeated until it shows the preceding
// change.
var calls = []string{
	"topic create orders --partitions 1 --config retention.ms=86400000 -o json",
	"topic create orders -o json",
	"? topic describe orders -o json",
	"topic alter orders --config retention.bytes=1000000 -o json",
	"topic list -o json",
	"topic describe nothing -o json",
	"topic describe",
	"topic nothing",
	"topic list --no-such-flag",
	"topic list --bootstrap-server NOWHERE --timeout 1s -o json",
	"quota set producer_byte_rate=1GB/s consumer_byte_rate=1GB/s --client-default -o json",
	"? quota list -o json",
	"produce orders -o json",
	"? consume orders --from oldest --max 1 -o json",
	"kafka-console-consumer --bootstrap-server BROKER --topic orders --group billing --from-beginning --max-messages 2",
	"? group list -o json",
	"? group describe billing -o json",
	"group describe nothing -o json",
	"group reset billing --all-topics --to-earliest --dry-run -o json",
	"broker list -o json",
	"config set broker 1 log.cleaner.threads=2 -o json",
	"? config get broker 1 -o json",
	"config get topic orders -o json",
	"acl add User:billing topic:orders group:billing --consumer -o json",
	"? acl list -o json",
	"? acl check User:billing read topic:orders -o json",
	"user add alice --mechanism SCRAM-SHA-256 -o json",
	"? user list -o json",
	"plan spread -o json",
	"reassign list -o json",
	"disk -o json",
	"top --over 100ms -o json",
	"? health -o json",
	"zk get /controller -o json",
	"zk stat /controller -o json",
	"zk ls /brokers -o json",
	"zk get /nothing -o json",
	"log dump LOGS/__consumer_offsets-0 -o json",
	"kafka-topics --bootstrap-server BROKER --describe --topic orders",
	"kafka-topics --bootstrap-server BROKER --describe --topic nothing",
	"kafka-topics --no-such-flag",
	"kafka-log-dirs --bootstrap-server BROKER --describe",
	"kafka-verifiable-producer --bootstrap-server BROKER --topic orders --max-messages 1",
	"zookeeper-shell ZOOKEEPER ls /brokers",
	"zookeeper-shell ZOOKEEPER get /nothing",
	"zookeeper-shell ZOOKEEPER nothing",
	"__complete topic describe ord",
	"last-will --help",
	"completion bash",
	"--version",
	"broker --config LOGS/nothing.properties",
}

// liveBroker is a running broker of one version, with its console and metrics.
type liveBroker struct {
	tree
	console, metrics string
	env              []string
	placeholders     *strings.Replacer
}

func startLiveBroker(t *testing.T, version tree) *liveBroker {
	s, zk := &liveBroker{tree: version, console: cluster.FreeAddr(t), metrics: cluster.FreeAddr(t)}, startZooKeeper(t, version, 1).connectString()
	b := cluster.StartProgram(t, version.brokerCommand, zk, 1, map[string]string{
		"barnabas.console.listener": s.console, "barnabas.metrics.listener": s.metrics,
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
		"offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		"auto.create.topics.enable": "false", "zookeeper.session.timeout.ms": "120000",
	}, func(int) map[string]string { return nil }).Brokers[0]
	s.env = []string{"BARNABAS_BOOTSTRAP=" + b.Addr, "BARNABAS_ZOOKEEPER=" + zk}
	s.placeholders = strings.NewReplacer("BROKER", b.Addr, "ZOOKEEPER", zk, "LOGS", b.Dir, "NOWHERE", cluster.FreeAddr(t))
	return s
}

func (s *liveBroker) call(t *testing.T, line string) result {
	stdin := "secret\n"
	if strings.HasPrefix(line, "produce") {
		stdin = "first\nsecond\n"
	}
	return s.run(t, s.env, stdin, strings.Fields(s.placeholders.Replace(line))...)
}

func TestJSONFieldsRoutesAndMetricsOfAReleaseAreStillServed(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *release, current tree) {
		was, is := startLiveBroker(t, old.tree), startLiveBroker(t, current)
		t.Run("exit codes and JSON", func(t *testing.T) { compareCalls(t, was, is) })
		t.Run("console routes", func(t *testing.T) { compareRoutes(t, was, is) })
		t.Run("metrics", func(t *testing.T) {
			cluster.Eventually(t, patience, func(t *assert.CollectT) {
				before := was.scrape(t)
				require.Contains(t, before, "kafka_log_log_size GAUGE {partition,topic}")
				assert.Empty(t, missing(before, is.scrape(t)), "series that are gone")
			})
		})
		t.Run("zookeeper-shell", func(t *testing.T) {
			before := zkShellCommandsAndFlags(was.call(t, "zookeeper-shell ZOOKEEPER help"))
			require.Contains(t, before, "ls -R")
			assert.Empty(t, missing(before, zkShellCommandsAndFlags(is.call(t, "zookeeper-shell ZOOKEEPER help"))))
		})
	})
}

func compareCalls(t *testing.T, was, is *liveBroker) {
	codes := map[int]bool{}
	for _, line := range calls {
		line, reads := strings.CutPrefix(line, "? ")
		compare := func(c assert.TestingT) {
			before, after := was.call(t, line), is.call(t, line)
			codes[before.code] = true
			if reads {
				assert.Zero(c, before.code, "the release's barnabas %s: %s", line, before)
			}
			assert.Equal(c, before.code, after.code, "exit code of barnabas %s: %s", line, after)
			assert.Empty(c, missing(jsonShape(before.stdout), jsonShape(after.stdout)), "JSON of barnabas %s: %s", line, after)
			assert.Empty(c, missing(jsonShape(before.stderr), jsonShape(after.stderr)), "JSON error of barnabas %s: %s", line, after)
		}
		if reads {
			cluster.Eventually(t, patience, func(c *assert.CollectT) { compare(c) })
		} else {
			compare(t)
		}
	}
	assert.Subset(t, slices.Collect(maps.Keys(codes)), []int{0, 1, 2, 3, 4, 127}, "exit codes that the calls reach")
}

// jsonShape lists the path of every field, and the type of every value but null, in the JSON
// objects that begin a line of the text.
func jsonShape(text string) []string {
	shape := map[string]bool{}
	var add func(path string, value any)
	add = func(path string, value any) {
		switch v := value.(type) {
		case nil:
			return
		case map[string]any:
			for name, field := range v {
				shape[path+"."+name] = true
				add(path+"."+name, field)
			}
		case []any:
			for _, item := range v {
				add(path+"[]", item)
			}
		}
		shape[fmt.Sprintf("%s: %T", path, value)] = true
	}
	for _, rest := range strings.Split("\n"+text, "\n{")[1:] {
		var value any
		if json.NewDecoder(strings.NewReader("{"+rest)).Decode(&value) == nil {
			add("", value)
		}
	}
	return slices.Sorted(maps.Keys(shape))
}

var httpClient = http.Client{Timeout: patience}

// request returns the status, the media type and, for JSON, the body. A POST carries no token, so
// the console refuses it, and the status only tells whether the route exists.
func (s *liveBroker) request(t require.TestingT, method, path string) (status int, mediaType, body string) {
	query := "?id=1&topic=orders&group=billing&view=/&name=orders"
	if path == "/group" {
		query = "?name=billing"
	}
	req, err := http.NewRequest(method, "http://"+s.console+path+query, nil)
	require.NoError(t, err)
	resp, err := httpClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	mediaType, _, _ = strings.Cut(resp.Header.Get("Content-Type"), ";")
	if mediaType == "application/json" {
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		body = string(text)
	}
	return resp.StatusCode, mediaType, body
}

// compareRoutes requests every path found in the release's source. If the release serves a path,
// this tree must serve it too.
func compareRoutes(t *testing.T, was, is *liveBroker) {
	paths := was.parse(t, "tools/console").literals(`^((GET|POST) )?/[\w/.-]*$`)
	static, err := os.ReadDir(filepath.Join(was.dir, "tools/console/static"))
	if errors.Is(err, os.ErrNotExist) {
		static, err = os.ReadDir(filepath.Join(was.dir, "tools/console/internal/site/static"))
	}
	if !errors.Is(err, os.ErrNotExist) {
		require.NoError(t, err)
	}
	for _, file := range static {
		paths = append(paths, "/static/"+file.Name())
	}
	routes := 0
	for _, path := range paths {
		path = path[strings.Index(path, "/"):]
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			if status, _, _ := was.request(t, method, path); status == http.StatusNotFound || status == http.StatusMethodNotAllowed {
				continue
			}
			routes++
			cluster.Eventually(t, patience, func(t *assert.CollectT) {
				oldStatus, oldType, oldBody := was.request(t, method, path)
				status, mediaType, body := is.request(t, method, path)
				assert.Equal(t, oldStatus, status)
				// A form that is refused for its token is shown again, where a release has only a line of text.
				showsForm := method == http.MethodPost && status == http.StatusForbidden && oldType == "text/plain" && mediaType == "text/html"
				if !showsForm {
					assert.Equal(t, oldType, mediaType)
				}
				assert.Empty(t, missing(jsonShape(oldBody), jsonShape(body)), "JSON fields that are gone")
			}, "%s %s", method, path)
		}
	}
	t.Logf("%d routes", routes)
	assert.Greater(t, routes, 30, "the release's routes were misread")
}

// scrape lists each kind of series as "name TYPE {label names}".
func (s *liveBroker) scrape(t require.TestingT) []string {
	resp, err := httpClient.Get("http://" + s.metrics + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	require.NoError(t, err)
	series := map[string]bool{}
	for name, family := range families {
		for _, m := range family.Metric {
			var labels []string
			for _, label := range m.Label {
				labels = append(labels, label.GetName())
			}
			slices.Sort(labels)
			series[fmt.Sprintf("%s %s {%s}", name, family.GetType(), strings.Join(labels, ","))] = true
		}
	}
	return slices.Sorted(maps.Keys(series))
}

// zkShellCommandsAndFlags lists the commands in zookeeper-shell's usage text, and every "command
// flag" pair.
func zkShellCommandsAndFlags(usage result) []string {
	var words []string
	for line := range strings.Lines(usage.String()) {
		fields := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\n[]|", r) })
		if !strings.HasPrefix(line, "\t") || len(fields) == 0 {
			continue
		}
		words = append(words, fields[0])
		for _, field := range fields[1:] {
			if strings.HasPrefix(field, "-") {
				words = append(words, fields[0]+" "+field)
			}
		}
	}
	return words
}
