package verdicts

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const patience = 6 * time.Minute

// TestEachGroupHasOneVerdictEverywhere ends once the quick cases have their expected verdicts. With
// BARNABAS_VERDICTS_FOR it runs all cases for that long. With BARNABAS_VERDICTS_KAFKA=1 it runs on
// Apache Kafka, where only the console observes groups for long enough.
func TestEachGroupHasOneVerdictEverywhere(t *testing.T) {
	var duration time.Duration
	if text := os.Getenv("BARNABAS_VERDICTS_FOR"); text != "" {
		var err error
		duration, err = time.ParseDuration(text)
		require.NoError(t, err)
	} else if lane.All() {
		duration = 10 * time.Minute
	}
	onKafka := os.Getenv("BARNABAS_VERDICTS_KAFKA") == "1"
	list := slices.DeleteFunc(groupCases(), func(k groupCase) bool {
		return !lane.Include(t, !k.long || duration > 0) || onKafka && strings.HasSuffix(k.name, "consumer-protocol")
	})
	// A consumer that uses assign() shows that it is alive only by its commits. On Kafka, the tools
	// cannot see repeated commits of the same offset, so its group appears to have no members.
	if onKafka {
		list[slices.IndexFunc(list, func(k groupCase) bool { return k.name == "stuck-assign" })].want = "no_members"
	}
	s, scraped := start(t, onKafka)
	s.startGroups(list, duration > 0)

	address := fmt.Sprint("127.0.0.1:", lane.Port(t))
	startConsole := func() (stop func()) {
		return s.startProgram(cluster.Binary(t), "console", "--bootstrap-server", s.seeds[0], "--listen", address, "--data-dir", t.TempDir())
	}
	stopConsole := startConsole()
	places := []verdictSource{consoleSource(address), s.commandSource("group", "list"), s.commandSource("top", "--by", "group", "--over", "10ms"), s.doctorSource()}
	if !onKafka {
		server := s.startPrometheus(scraped)
		places = append(places, prometheusSource(server, false), prometheusSource(server, true))
	}
	r := &results{began: time.Now(), quick: duration == 0,
		reached: map[string]time.Duration{}, last: map[string]reportedVerdict{}, falseAlarms: map[string]bool{}}
	for _, p := range places {
		oneShot := onKafka && p.name != "console"
		for _, k := range list {
			if !oneShot {
				r.last[p.name+" "+k.name] = reportedVerdict{}
			}
		}
	}
	for _, p := range places {
		s.repeat(4*time.Second, func() { r.check(t, p, list) })
	}
	for limit := max(duration, patience); time.Since(r.began) < duration || len(r.missing()) > 0; s.sleep(time.Second) {
		require.Less(t, time.Since(r.began), limit+5*time.Second, "without their verdict: %v", r.missing())
	}
	r.log(t, list)
	if !onKafka {
		stopConsole()
		startConsole()
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			all, err := consoleSource(address).read()
			require.NoError(t, err)
			require.Contains(t, all, "stuck")
			s.Log("after a restart of the console:", all["stuck"].Reason)
			assert.Equal(s, "stalled", all["stuck"].Status, "at the first reading")
		}, patience, 100*time.Millisecond)
	}
}

// results holds the latest verdict that each place (a tool or page) has reported for each group,
// and when the expected verdict was first reached.
type results struct {
	began       time.Time
	quick       bool // each verdict must be reached once, but may be lost again
	mu          sync.Mutex
	reached     map[string]time.Duration
	last        map[string]reportedVerdict
	falseAlarms map[string]bool // healthy groups already reported as red, so that each is reported once
	checks      int
}

func (k groupCase) matches(where string, g reportedVerdict) bool {
	switch {
	case g.Status == fine: // this tool or page does not mention the group
		// A group that is no longer used must not trigger an alert.
		return k.healthy() || where == "alerts" && k.want == "no_members"
	case k.want == fine && g.Status != "caught_up" && g.Status != "steady", k.want != fine && g.Status != k.want:
		return false
	case g.Reason != "" && !strings.Contains(g.Reason, k.mentions):
		return false
	}
	// doctor reports a group without members only as a note, so the group is not red there.
	return g.Red != k.healthy() || where == "doctor" && k.want == "no_members"
}

// check fails if a healthy group is red, or if a group loses its verdict.
func (r *results) check(t *testing.T, p verdictSource, list []groupCase) {
	all, err := p.read()
	if err != nil { // Ignore the error. If it persists, the test reports this place's verdicts as missing.
		t.Logf("%s: %v", p.name, err)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	since := time.Since(r.began).Round(time.Second)
	for _, k := range list {
		g, listed := all[k.name]
		if !listed {
			if g, listed = all[""]; !listed {
				continue
			}
		}
		if r.quick && g.Status == "unknown" { // on a busy machine a broker may respond too late
			continue
		}
		r.checks++
		key := p.name + " " + k.name
		if k.healthy() && g.Red && !r.falseAlarms[key] {
			r.falseAlarms[key] = true
			t.Errorf("%s is red after %v: %+v", key, since, g)
		}
		if _, needed := r.last[key]; !needed {
			continue
		}
		r.last[key] = g
		_, reached := r.reached[key]
		switch ok := k.matches(p.name, g); {
		case ok && !reached:
			r.reached[key] = since
		case !ok && reached && !r.quick:
			delete(r.reached, key)
			assert.True(t, k.healthy() && since < verdictGracePeriod, "%s lost its verdict after %v: %+v", key, since, g)
		}
	}
}

// verdictGracePeriod is how long healthy groups may lack a verdict: until their third commit.
const verdictGracePeriod = 200 * time.Second

func (r *results) missing() map[string]reportedVerdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	missing := maps.Clone(r.last)
	maps.DeleteFunc(missing, func(key string, _ reportedVerdict) bool { _, reached := r.reached[key]; return reached })
	return missing
}

func (r *results) log(t *testing.T, list []groupCase) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range list {
		var latest time.Duration
		for key, after := range r.reached {
			if strings.HasSuffix(key, " "+k.name) {
				latest = max(latest, after)
			}
		}
		t.Logf("%-29s from %-6v %s", k.name, latest, r.last["console "+k.name].Reason)
	}
	t.Logf("%d verdicts on %d groups in %v", r.checks, len(list), time.Since(r.began).Round(time.Second))
}

// start starts the cluster, and returns the fixture and the addresses of the brokers' metrics
// endpoints.
func start(t *testing.T, onKafka bool) (s *fixture, scraped []string) {
	settings := map[string]string{
		"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "4", "offsets.topic.replication.factor": "1",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		"zookeeper.session.timeout.ms": "18000", "log.cleaner.backoff.ms": "5000",
	}
	var c *cluster.Cluster
	if onKafka {
		c = cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{cluster.Kafka("3.9.1")}, settings)
	} else {
		settings["group.coordinator.rebalance.protocols"], settings["inter.broker.protocol.version"] = "classic,consumer", "2.8"
		// Use a long failure timeout, so that a busy machine does not take partitions offline.
		settings["barnabas.broker.failure.timeout.ms"] = "60000"
		scraped = []string{fmt.Sprint("127.0.0.1:", lane.Port(t)), fmt.Sprint("127.0.0.1:", lane.Port(t))}
		c = cluster.StartEach(t, zktest.Embedded(t).Addr(), len(scraped), settings, func(id int) map[string]string {
			return map[string]string{"barnabas.metrics.listener": scraped[id-1]}
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	s = &fixture{T: t, ctx: ctx, seeds: c.Seeds()}
	s.writer = s.client()
	s.admin = kadm.NewClient(s.writer)
	t.Cleanup(func() {
		cancel()
		s.running.Wait()
	})
	return s, scraped
}

func (s *fixture) startGroups(list []groupCase, java bool) {
	for _, k := range append(groupCases(), groupCase{name: "copies"}) {
		configs := map[string]*string{}
		if k.name == "compacted" {
			configs = map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("5000"), "min.cleanable.dirty.ratio": new("0.01")}
		}
		_, err := s.admin.CreateTopic(s.ctx, max(k.partitions, 1), 1, configs, k.name)
		require.NoError(s, err)
	}
	for _, k := range list {
		write := func() {
			for id := range max(k.partitions, 1) {
				r := &kgo.Record{Topic: k.name, Partition: id, Key: []byte("k"), Value: []byte("v")}
				if k.name == "old-timestamps" {
					r.Timestamp = time.Now().Add(-24 * time.Hour)
				}
				s.writer.Produce(s.ctx, r, nil)
			}
		}
		if k.every > 0 {
			write()
			s.repeat(k.every, write)
		}
		if k.start != nil {
			k.start(s, k.name)
		}
	}
	python := os.Getenv("BARNABAS_PYTHON")
	lane.Need(s, python != "", "a Python environment with confluent-kafka in BARNABAS_PYTHON")
	s.startProgram(filepath.Join(python, "bin", "python"), "testdata/groups.py", s.seeds[0])
	if java {
		s.startProgram(lane.Java(s), "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.io.tmpdir="+s.TempDir(),
			"-cp", lane.KafkaJars(s, "ecosystem-3.9.1")+"/*", "testdata/Groups.java", s.seeds[0], s.TempDir())
	}
}

func (s *fixture) startProgram(path string, args ...string) (stop func()) {
	var output strings.Builder
	cmd := exec.Command(path, args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	lane.Bind(cmd)
	require.NoError(s, cmd.Start())
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text := output.String(); s.Failed() {
			s.Logf("end of the output of %s:\n%s", path, text[max(0, len(text)-1500):])
		}
	})
	s.Cleanup(stop)
	return stop
}

func (s *fixture) startPrometheus(targets []string) (address string) {
	dir, address := s.TempDir(), fmt.Sprint("127.0.0.1:", lane.Port(s))
	rules, err := filepath.Abs("../../../packaging/monitoring/alerts.yml")
	require.NoError(s, err)
	config := fmt.Sprintf("global: {scrape_interval: 5s, evaluation_interval: 5s}\nrule_files: [%q]\n"+
		"scrape_configs: [{job_name: kafka, static_configs: [{targets: ['%s']}]}]\n", rules, strings.Join(targets, "', '"))
	file := filepath.Join(dir, "prometheus.yml")
	require.NoError(s, os.WriteFile(file, []byte(config), 0o600))
	s.startProgram(lane.Program(s, "prometheus"), "--config.file="+file, "--storage.tsdb.path="+dir, "--web.listen-address="+address)
	return address
}
