package manual

import (
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// twoSites runs commands in which the page's addresses stand for two clusters of one broker.
type twoSites struct {
	t         *testing.T
	dir       string
	addresses *strings.Replacer
	env       []string
}

// run returns the output and the exit code of a script. east and west are barnabas with that address.
func (s twoSites) run(script string) (string, int) {
	const functions = `east() { barnabas "$@" --bootstrap-server east1:9092; }; west() { barnabas "$@" --bootstrap-server west1:9092; }` + "\n"
	cmd := exec.CommandContext(lane.Patience(s.t), "sh", "-ec", s.addresses.Replace(functions+script))
	cmd.Dir, cmd.Env = s.dir, append([]string{"PATH=" + s.dir + ":" + os.Getenv("PATH"), "MIRROR_PASSWORD=mirror-secret"}, s.env...)
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		require.NoError(s.t, err)
	}
	s.t.Logf("%s\n%s", script, out)
	return string(out), cmd.ProcessState.ExitCode()
}

// expect runs a script once.
func (s twoSites) expect(script string, code int, pattern string) {
	s.t.Helper()
	out, got := s.run(script)
	require.Equal(s.t, code, got, "%s\n%s", script, out)
	require.Regexp(s.t, pattern, out, script)
}

func (s twoSites) await(script string, code int, pattern string) {
	s.t.Helper()
	cluster.Eventually(s.t, patience, func() bool {
		out, got := s.run("sleep 0.1; " + script)
		return got == code && regexp.MustCompile(pattern).MatchString(out)
	})
}

// section returns the blocks of a section of the pages on mirrors.
func (s twoSites) section(title string, n int) (blocks []string) {
	pages := read(s.t, filepath.Join(root, "docs/mirroring.md")) + read(s.t, filepath.Join(root, "docs/failover.md"))
	_, text, _ := strings.Cut(pages, "\n## "+title+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, block[1])
	}
	require.Len(s.t, blocks, n, title)
	return blocks
}

func TestTheMirroringPageRunsAsWritten(t *testing.T) {
	lane.Long(t)
	hosted, metrics := cluster.FreeAddr(t), cluster.FreeAddr(t)
	start := func(own map[string]string) *cluster.Cluster {
		return cluster.StartProgram(t, cluster.Barnabas, zktest.Embedded(t).Addr(), 1, map[string]string{
			"password.encoder.secret": "site-secret", "offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1", "auto.create.topics.enable": "false",
			"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		}, func(int) map[string]string { return own })
	}
	const login = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	east := start(map[string]string{
		"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + hosted, "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": login + `user_mirror="mirror-secret";`,
		"authorizer.class.name":                               "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	})
	west := start(map[string]string{"barnabas.metrics.listener": metrics})
	s := twoSites{t: t, dir: t.TempDir(), addresses: strings.NewReplacer("east1:9092", east.Bootstrap(), "west1:9092", west.Bootstrap(), "kafka.example.com:9093", hosted)}
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(s.dir, "barnabas")))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "hosted.properties"), []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nacks=all\n"+
		"sasl.jaas.config="+login+`username="mirror" password="${env:MIRROR_PASSWORD}";`), 0o600))
	s.expect("east topic create orders payments --partitions 1", 0, "done")
	east.WaitWhole(t, "orders", 1, 1)
	east.WaitWhole(t, "payments", 1, 1)
	// West has no authorizer, so only a topic that everyone may read is mirrored without an option.
	s.expect("east acl add 'User:*' topic:orders --op read --yes", 0, "")
	s.expect("seq 5 | east produce orders; seq 3 | east produce payments", 0, "")
	s.await("east group reset billing --topic orders --to-offset 2; east group reset audit --topic payments --to-offset 1", 0, "")
	producer, err := kgo.NewClient(kgo.SeedBrokers(east.Bootstrap()), kgo.TransactionalID("till"), kgo.TransactionTimeout(5*patience))
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(lane.Patience(t), &kgo.Record{Topic: "orders", Value: []byte("open")}).FirstErr())

	blocks := append(s.section("A second site", 2), s.section("Fail over", 1)...)
	s.expect(blocks[0], 0, `(?s)orders +1 +create.*Groups: billing\nNothing was changed.*Mirror east was created`)
	s.await(blocks[1], 0, `(?s)and 1 group:.*orders +following +1 +0 `)
	s.await("west group describe billing -o json", 0, `"current_offset": 2`)
	s.expect("west topic describe orders", 0, "Mirror: east, read-only")
	s.expect("barnabas __complete mirror status --bootstrap-server west1:9092 ''", 0, "^east\n$")
	s.expect("echo x | west produce orders", 1, "")
	s.expect("west mirror delete east --yes", 1, "not promoted")
	s.expect("west mirror pause absent", 3, "mirror absent does not exist")
	s.expect("west migrate check", 5, "mirrored_topics")
	s.await("west mirror promote east --yes --quiet-time 0s --timeout 2s", 1, "timed out after 2s")
	s.await("west mirror promote east --dry-run", 5, "Waiting: orders: partition 0 has 1 open transaction")
	const findHanging = "barnabas kafka-transactions --bootstrap-server west1:9092 find-hanging --topic orders --max-transaction-timeout 0"
	s.expect(findHanging, 0, `^Topic.*\n$`)
	out, _ := s.run("west doctor") // its exit code depends on this machine's disk
	assert.Contains(t, out, "Last complete scrub")
	assert.NotRegexp(t, `group_without_members|mirror_`, out)
	checkMirrorMetrics(t, metrics)

	drill := s.section("A drill", 2)
	s.expect(drill[0], 0, "orders +drill ")
	s.expect("echo test | west produce orders; west group reset billing --topic orders --to-offset 8; west group reset test --topic orders --to-offset 8", 0, "")
	s.expect("west topic delete-records orders --all --yes", 1, "")
	s.expect("west mirror failover east --yes", 1, "has the writes of a drill")
	s.expect(drill[1], 0, "orders +following +1 +3\n")
	s.expect("west group describe billing -o json", 0, `"current_offset": 2`)
	s.await("west group describe test", 3, "")
	s.await(blocks[1], 0, `orders +following +1 +0 `)

	s.expect("west mirror pause east", 0, "done")
	s.await("west mirror status east --partitions", 6, "orders-0 +paused")
	s.expect("west doctor | grep -A4 mirror_paused", 0, "barnabas mirror resume")
	east.Brokers[0].Kill(t)
	s.expect("west mirror resume east", 0, "done")
	s.await("west mirror status east", 6, "orders-0 +failing +6 .* unknown")
	s.expect("west mirror failover east", 2, `(?s)1 open.*use --yes`)
	for range 2 {
		s.expect(blocks[2], 0, `(?s)orders-0 +promoted +6 .*Aborted: orders-0, producer id \d+, from offset 5\n.*Writable: 1 topic`)
	}
	s.expect("echo in-west | west produce orders", 0, "")

	east.Brokers[0].Start(t)
	east.WaitWhole(t, "orders", 1, 1)
	s.await("echo not-copied | east produce orders", 0, "")
	blocks = s.section("The way back", 3)
	s.expect(blocks[0], 0, `(?s)orders +1 +take over +[12]\n.*Compared with the source.*Mirror west was created`)
	s.expect(blocks[1], 0, "")
	s.expect(blocks[2], 0, `(?s)Writable: 1 topic.*take over.*Mirror east was created`)
	s.expect("echo back | east produce orders", 0, "")
	for _, site := range []string{"east", "west"} {
		s.await(site+` consume orders --from oldest -f '%v,' | sed s/open,//`, 0, "^1,2,3,4,5,in-west,back,")
	}
	s.expect("barnabas log dump --records "+east.Brokers[0].Dir+"/orders-0/quarantine/*", 0, "not-copied")

	// The source deletes records during a pause, so the partition has a gap.
	s.expect("west mirror pause east", 0, "done")
	s.await("west mirror status east --partitions", 6, "orders-0 +paused +\\d+ +unknown")
	s.expect("seq 3 | east produce orders; east topic delete-records orders --all --yes; west mirror resume east", 0, "")
	s.await("west mirror status east", 5, "orders-0 +copying .*before they were copied")
	s.expect("west mirror resume east --accept-loss --topic orders", 2, `(?s)before they were copied.*use --yes`)
	s.expect("west mirror resume east --accept-loss --topic orders --yes", 0, "orders-0 +accept")
	s.await("west mirror status east", 0, "orders +following +1 +0 ")

	s.expect(s.section("The source's account", 1)[0], 0, "")
	s.await("east acl check User:mirror describe group:audit", 0, "")
	blocks = s.section("A move from KRaft or a hosted cluster", 2)
	s.expect(blocks[0], 1, "topic payments: every user .* may read it here.*allow-wider-access")
	s.expect("east acl add 'User:*' topic:payments --op read --yes", 0, "")
	s.expect(blocks[0], 0, "Groups: audit\nMirror hosted was created")
	s.expect("sed -i s/50MB/1MB/ hosted.yaml; west mirror update hosted.yaml; west mirror status hosted || true", 0, "Rate limit: 1.0 MB/s")
	s.expect(blocks[1], 0, `payments-0 +promoted +3 +3 +0 `)
	s.expect("west group describe audit -o json", 0, `"current_offset": 1`)
	s.expect("echo 4 | west produce payments; west consume payments --from oldest -f %v,", 0, "1,2,3,4,")
	s.expect("west mirror list", 0, `^MIRROR.*\neast +active .*\n$`)
}

func checkMirrorMetrics(t *testing.T, address string) {
	names := regexp.MustCompile(`barnabas_mirror_\w+`).FindAllString(read(t, filepath.Join(root, "packaging/monitoring/alerts.yml")), -1)
	require.NotEmpty(t, names)
	var series string
	// A scrape does not wait long for the series that come from ZooKeeper.
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		resp, err := http.Get("http://" + address + "/metrics")
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		series = string(body)
		for _, name := range names {
			assert.Contains(t, series, "\n"+name+"{", "an alert rule uses it")
		}
	}, 2*time.Minute, 200*time.Millisecond)
	assert.Contains(t, series, `barnabas_mirror_lag_records{mirror="east",topic="orders"} 0`)
	assert.Regexp(t, `barnabas_mirror_bytes_total\{mirror="east"\} [1-9]`, series)
}
