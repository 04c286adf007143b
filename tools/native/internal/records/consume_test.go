package records

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestConsumePrintsOnlyTheSelectedRecords(t *testing.T) {
	c, orders := withTopic(t, 2)
	c.WithInput("\ufeff"+`{"partition":0,"timestamp":1000,"key":"k1","value":"a","headers":[{"key":"h","value":"1"}]}
{"partition":1,"timestamp":2000,"key":"k2","value":"b","headers":[{"key":"h","value":"2"}]}

{"partition":0,"timestamp":3000,"key":"k2","value":"c","headers":[{"key":"g","value":"1"}]}
{"partition":1,"timestamp":4000,"key":"a","value":"d"}
{"partition":0,"timestamp":5000,"key":"k3","value":"e"}`).Must(0, "produce --input json-rows --keep-partition "+orders)
	for flags, want := range map[string]string{
		"": "a,c,e,b,d,", "--partition 1": "b,d,", "--max 2": "a,c,", "--from 1": "c,e,d,", "--from newest": "", "--until 1": "a,b,",
		"--since 1970-01-01T00:00:04.500": "e,", "--until 1970-01-01T00:00:03": "a,b,", "--tail 3": "c,d,e,", "--tail 1 --grep-key k1": "a,",
		"--grep-key k2": "c,b,", "--grep-value a": "a,", "--grep-key k2 --grep-value b": "b,", "--header h=1": "a,", "--header h=1 --header g=1": "",
	} {
		assert.Equal(t, want, values(c, orders+" "+flags), flags)
	}
	for _, flags := range []string{"--tail 1 --follow", "--tail 1 --from 0", "--tail 1 --since 1m", "--from 0 --since 1m", "--from soon", "--group=", "--group g --tail 1", "--group g --partition 0", "--grep-key (", "--header h", "--value-as schema"} {
		c.Must(command.WrongUsage, "consume "+orders+" "+flags)
	}
	c.Must(command.NotFound, "consume "+orders+":2")
	c.Must(command.NotFound, "consume "+c.Name("order"))
	c.Fail(commandtest.Requests{API: "Fetch", Topic: orders, After: 1}, "TOPIC_AUTHORIZATION_FAILED")
	assert.Equal(t, "a,c,e,", c.Must(command.Failed, "consume -f %v, "+orders).Stdout)
}

func TestConsumePrintsWhatANewLeaderServesBeforeItsHighWatermarkHasCaughtUp(t *testing.T) {
	c, orders := withTopic(t, 1)
	c.Produce(orders, 0, 3)
	run := func(code command.Exit, flags string) commandtest.Result {
		refusal := c.Fail(commandtest.Requests{API: "ListOffsets", Topic: orders, After: 1}, "OFFSET_NOT_AVAILABLE")
		defer refusal.Remove()
		return c.Must(code, "consume -f %v, "+orders+" "+flags)
	}
	whole := run(command.Failed, "")
	assert.Equal(t, "v0,v1,v2,", whole.Stdout)
	assert.Contains(t, whole.Stderr, "may have records from offset 3 on")
	assert.Equal(t, "v0,", run(0, "--max 1").Stdout)
	assert.Empty(t, run(command.Failed, "--tail 1").Stdout)
}

func TestConsumeInAGroupCommitsWhatItHasPrinted(t *testing.T) {
	c, jobs := withTopic(t, 1)
	workers := c.Name("workers")
	c.Produce(jobs, 0, 4)
	c.Commit(workers+"-eu", jobs, 1)
	for _, step := range [][2]string{
		{"--dry-run", "v0,v1,v2,v3,"}, {"--max 1", "v0,"}, {"--dry-run --max 1", "v1,"}, {"--until 2", "v1,"}, {"--from oldest", "v2,v3,"}, {"", ""},
	} {
		assert.Equal(t, step[1], values(c, jobs+" --group "+workers+" "+step[0]), step[0])
	}
	assert.Equal(t, map[string]int64{jobs + "-0": 4}, c.Committed(workers))
	assert.Equal(t, map[string]int64{jobs + "-0": 1}, c.Committed(workers+"-eu"))

	c.Produce(jobs, 0, 1)
	c.Fail(commandtest.Requests{API: "OffsetCommit", Topic: jobs}, "TOPIC_AUTHORIZATION_FAILED")
	assert.Contains(t, c.Must(command.Failed, "consume "+jobs+" --group "+workers).Stderr, "printed but not committed")
	assert.Equal(t, map[string]int64{jobs + "-0": 4}, c.Committed(workers))
}

func TestConsumeAsksBeforeItJoinsAnApplication(t *testing.T) {
	c, jobs := withTopic(t, 1)
	c.Produce(jobs, 0, 2)
	c.Join(c.Name("busy"), jobs, kgo.ClientID("worker"))
	busy := jobs + " --group " + c.Name("busy")
	assert.Contains(t, c.Must(command.WrongUsage, "consume "+busy).Stderr, `takes records away from its client "worker"`)
	assert.Equal(t, "v0,v1,", values(c, busy+" --dry-run"))
	assert.Contains(t, c.Must(command.Failed, "consume --yes "+busy).Stderr, "INCONSISTENT_GROUP_PROTOCOL")
	assert.Empty(t, c.Committed(c.Name("busy")))
}

func TestConsumeReadsOnlyCommittedRecords(t *testing.T) {
	c, orders := withTopic(t, 1)
	c.CreateTopic(orders+"-copy", 1)
	begin := func(value string) (end func(kgo.TransactionEndTry)) {
		client := c.Connect(kgo.TransactionalID(c.Name(value)), kgo.TransactionTimeout(10*time.Minute))
		require.NoError(t, client.BeginTransaction())
		require.NoError(t, client.ProduceSync(c.Context(), &kgo.Record{Topic: orders, Value: []byte(value)}).FirstErr())
		return func(how kgo.TransactionEndTry) { require.NoError(t, client.EndTransaction(c.Context(), how)) }
	}
	// The last stable record is an aborted one, and its marker is behind the open transaction.
	paid, aborted, open := begin("paid"), begin("aborted"), begin("open")
	c.WithInput("plain\n").Must(0, "produce "+orders)
	paid(kgo.TryCommit)
	aborted(kgo.TryAbort)
	c.Await("only up to offset 2,", "consume "+orders)
	assert.Equal(t, "paid,aborted,open,plain,", values(c, orders+" --read-committed=false"))
	assert.Equal(t, "paid,", values(c, orders))
	assert.Equal(t, "paid,", values(c, orders+" --read-committed --tail 1"))
	exact := orders + " --read-committed --group " + c.Name("exact")
	assert.Equal(t, "paid,", values(c, exact))
	open(kgo.TryCommit)
	assert.Equal(t, "open,plain,", values(c, exact+" --follow --max 2"))

	help := strings.ReplaceAll(c.Must(0, "consume --help").Stdout, "orders", orders)
	example := regexp.MustCompile(`barnabas (consume .*) \| barnabas (produce .*)`).FindStringSubmatch(help)
	c.WithInput(c.Must(0, example[1]).Stdout).Must(0, example[2])
	assert.Equal(t, []string{"paid", "open", "plain"}, c.Values(orders+"-copy", 0))
}

func TestConsumeDecodesRecords(t *testing.T) {
	c, avro := withTopic(t, 1)
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, _, _ := r.BasicAuth(); r.URL.Path != "/schemas/ids/7" && user != "reader" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, `{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}`)
	}))
	defer registry.Close()
	c.WithInput("\x00\x00\x00\x05:\x00\x00\x00\x00\x07\x54\nk:\x00\x00\x00\x00\x08\x02\n").Must(0, "produce --key-separator : "+avro)
	with := "consume " + avro + " --schema-registry " + registry.URL
	assert.Contains(t, c.Must(0, with+` --max 1 --grep-value "n":42`).Stdout, `  5  {"n":42}`)
	all := c.Must(command.Failed, with+" -o json")
	assert.Regexp(t, `"key_decoded":5,"value_decoded":{"n":42}}\n.*"value_warning":"not decoded: schema 8: not found`, all.Stdout)
	assert.Contains(t, all.Stderr, "the first is 0:1")
	assert.Equal(t, "00000005,6b,", c.Must(0, "consume --format %k, --key-as hex "+avro).Stdout)
	assert.Equal(t, "000000000754,000000000802,", values(c, avro+" --value-as hex"))

	file := filepath.Join(t.TempDir(), "clusters.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil,
		"clusters: [{name: c, bootstrap-server: %q, schema-registry: {url: %q, user: reader, password: p}}]", c.Bootstrap, registry.URL), 0o600))
	named := avro + " --context c --clusters-file " + file
	assert.Equal(t, `{"n":42},{"n":1},`, values(c, named+" --value-as schema"))
	assert.NotContains(t, c.Must(0, "consume -o json-rows "+named).Stdout, "decoded")
}
