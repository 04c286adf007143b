package mirror

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

func mirrorFile(t *testing.T, text string) (*mirrorstate.Definition, error) {
	dir := t.TempDir()
	for name, text := range map[string]string{"m.yaml": text, "c.properties": "bootstrap.servers=c:1\nacks=all\nsecurity.protocol=SSL\nssl.key.password=old\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return readMirrorFile(filepath.Join(dir, "m.yaml"))
}

func TestAMirrorsFileIsRead(t *testing.T) {
	t.Setenv("KEY_PASSWORD", "012")
	d, err := mirrorFile(t, "\ufeff"+strings.ReplaceAll(`name: east
source:
  bootstrap-server: [a, 'SSL://b:1']
  command-config: c.properties
  properties:
    ssl.key.password: ${env:KEY_PASSWORD}
    ssl.endpoint.identification.algorithm: ''
topics: [orders, 'a{1,3}']
groups: {exclude: console-.*}
acls: Yes
rate-limit: 5 MB/s
replication-factor: 2
`, "\n", "\r\n"))
	require.NoError(t, err)
	assert.Equal(t, &mirrorstate.Definition{Name: "east", ACLs: true, Rate: 5e6, ReplicationFactor: 2,
		Source: mirrorstate.Source{BootstrapServers: []string{"a:9092", "b:1"},
			Properties: map[string]string{"security.protocol": "SSL", "ssl.key.password": "012", "ssl.endpoint.identification.algorithm": ""}},
		Topics: mirrorstate.Selection{Include: []string{"orders", "a{1,3}"}}, Groups: mirrorstate.Selection{Exclude: []string{"console-.*"}}}, d)

	d, err = mirrorFile(t, "name: e\nsource: {command-config: c.properties}\ntopics: .*")
	require.NoError(t, err)
	assert.Equal(t, []string{"c:1"}, d.Source.BootstrapServers)
	d, err = mirrorFile(t, "name: e\nsource: {bootstrap-server: a}\ntopics: {include: a.*, exclude: [ab]}\ngroups: g\nacls: off")
	require.NoError(t, err)
	assert.Equal(t, []any{mirrorstate.Selection{Include: []string{"a.*"}, Exclude: []string{"ab"}}, mirrorstate.Selection{Include: []string{"g"}}, false},
		[]any{d.Topics, d.Groups, d.ACLs})
}

func TestFaultsInAMirrorsFileAreNamedWithTheirLine(t *testing.T) {
	const head = "name: e\nsource:\n  bootstrap-server: a:1\n"
	for text, want := range map[string]string{
		"":                                     "needs the keys name, source and topics",
		head:                                   "topics.include is required",
		"name: a b":                            `line 1: name: mirror name "a b"`,
		"source:\n  bootstrap-server: a:99999": "line 2: bootstrap-server: Invalid port",
		"source:\n  command-config: absent":    "line 1: source: open ",
		head + "topic: a":                      `line 4: unknown key "topic"; did you mean topics?`,
		head + "topics:\n- a\n- '*'":           `line 6: "*" is not a regular expression`,
		head + "topics: a, b":                  `line 4: "a, b" is one pattern`,
		head + "groups: []":                    "line 4: groups: the list is empty",
		head + "acls: maybe":                   `line 4: acls: "maybe" is neither`,
		head + "rate-limit: 0B/s":              "line 4: rate-limit: ",
		head + "topics: bestellungen-\u00e4":   "has a character that no topic name has",
		"name: e\nsource: {}\ntopics: a":       "bootstrap-server is missing",
		head + "rate-limit: 100Mbps":           "line 4: rate-limit: ",
		head + "replication-factor: 0":         `line 4: replication-factor: "0" is not a number`,
		head + "  properties:\n    ssl.truststore.locaton: x":       `line 5: unknown property "ssl.truststore.locaton"; did you mean ssl.truststore.location?`,
		head + "  properties:\n    ssl.key.password: hunter2":       "line 2: source: property ssl.key.password has no effect",
		head + "  properties:\n    ssl.key.password=hunter2":        "line 4: properties: expected lines such as",
		head + "  properties:\n    ssl.key.password: ${env:ABSENT}": "line 5: Invalid value ${env:ABSENT}",
	} {
		_, err := mirrorFile(t, text)
		require.ErrorContains(t, err, want, text)
		assert.NotContains(t, err.Error(), "hunter2")
	}
}

func textOf(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestAMirrorsUnknownLagIsNeverZero(t *testing.T) {
	for name, c := range map[string]struct {
		change func(m *mirrorstate.Status, p *mirrorstate.PartitionStatus)
		want   string
		exit   error
	}{
		"behind":       {func(_ *mirrorstate.Status, p *mirrorstate.PartitionStatus) { p.SourceEnd, p.BehindMs = 12, 3000 }, "lag 3 behind 3s", nil},
		"current":      {func(*mirrorstate.Status, *mirrorstate.PartitionStatus) {}, "lag 0 behind <1s", nil},
		"no response":  {func(_ *mirrorstate.Status, p *mirrorstate.PartitionStatus) { p.SourceEnd = -1 }, "lag unknown behind unknown", command.Incomplete},
		"source hangs": {func(_ *mirrorstate.Status, p *mirrorstate.PartitionStatus) { p.BehindMs = 60_000 }, "lag unknown behind 1m", command.Incomplete},
		"source down":  {func(_ *mirrorstate.Status, p *mirrorstate.PartitionStatus) { p.Error = "refused" }, "t-1 failing 9 9 unknown <1s refused", command.Incomplete},
		"paused":       {func(m *mirrorstate.Status, _ *mirrorstate.PartitionStatus) { m.State = mirrorstate.Paused }, "lag unknown", command.Incomplete},
		"no leader":    {func(m *mirrorstate.Status, _ *mirrorstate.PartitionStatus) { m.Copies[0].Unknown = []int32{2} }, "lag unknown behind unknown", command.Incomplete},
		"stopped": {func(_ *mirrorstate.Status, p *mirrorstate.PartitionStatus) {
			p.Stop = &mirrorstate.Stop{Cause: mirrorstate.SourceTruncated, Realignment: &mirrorstate.Realignment{End: 9, To: 4}}
		}, "the source no longer has the copy's offsets 4 to 8", command.Unhealthy},
	} {
		current := mirrorstate.PartitionStatus{State: mirrorstate.Following, End: 9, HighWatermark: 9, SourceEnd: 9}
		m := mirrorstate.Status{State: mirrorstate.Active, Copies: []mirrorstate.TopicStatus{{Topic: "t", State: mirrorstate.Following, Partitions: []mirrorstate.PartitionStatus{current, current}}}}
		m.Copies[0].Partitions[1].Partition = 1
		c.change(&m, &m.Copies[0].Partitions[1])
		d := &mirrorStatusDocument{Mirrors: documents.MirrorsOf([]mirrorstate.Status{m})}
		assert.Contains(t, textOf(d), c.want, name)
		assert.Equal(t, c.exit, d.exit(), name)
	}
}

func TestAPromotionSucceedsOnlyIfNothingIsMissing(t *testing.T) {
	of := func(verb mirrorstate.Verb, r mirrorstate.Report) *promotion {
		r.Offsets = []int64{5, 7}
		topic := mirrorstate.TopicResult{TopicStatus: mirrorstate.TopicStatus{Topic: "t", State: mirrorstate.Promoted, Report: &r}}
		return promotionOf(mirrorstate.Command{Verb: verb}, &mirrorstate.Result{Done: true, Topics: []mirrorstate.TopicResult{topic}})
	}
	assert.NoError(t, of(mirrorstate.Promote, mirrorstate.Report{Planned: true, SourceEnds: []int64{5, 7}}).verdict())
	assert.ErrorContains(t, of(mirrorstate.Promote, mirrorstate.Report{Planned: true, SourceEnds: []int64{-1, 8}}).verdict(), "not copied, in t-1")
	assert.Equal(t, command.Incomplete, of(mirrorstate.Promote, mirrorstate.Report{Planned: true, SourceEnds: []int64{5, -1}}).verdict())
	assert.Equal(t, command.Incomplete, of(mirrorstate.Promote, mirrorstate.Report{SourceEnds: []int64{5, 7}}).verdict(), "after a failover")

	text := textOf(of(mirrorstate.Failover, mirrorstate.Report{SourceEnds: []int64{-1, 9}, MoreAborted: 2,
		Aborted: []mirrorstate.PartitionTxn{{Partition: 1, AbortedTxn: mirrorstate.AbortedTxn{ProducerID: 3, FirstOffset: 6}}}}))
	assert.Contains(t, text, "t-0 promoted 5 unknown unknown 0 aborted - t-1 promoted 7 9 2 1 aborted - Aborted: t-1, producer id 3, from offset 6 Aborted: 2 more in t")
	text = textOf(of(mirrorstate.Failover, mirrorstate.Report{SourceEnds: []int64{5, 7}, AbortedUnknown: []int32{1}}))
	assert.Contains(t, text, "t-0 promoted 5 5 0 0 aborted - t-1 promoted 7 7 0 unknown -")
}

func TestTheWarningsOfTheAttemptThatBeganAPromotionAreReported(t *testing.T) {
	var d *promotion
	for _, attempt := range []struct {
		state    mirrorstate.State
		warnings []string
	}{{mirrorstate.Following, []string{"outdated"}}, {mirrorstate.Promoting, []string{"skipped"}}, {mirrorstate.Promoting, nil}, {mirrorstate.Promoted, nil}} {
		topic := mirrorstate.TopicResult{TopicStatus: mirrorstate.TopicStatus{Topic: "t", State: attempt.state}}
		d = promotionOf(mirrorstate.Command{}, &mirrorstate.Result{Warnings: attempt.warnings, Topics: []mirrorstate.TopicResult{topic}}).after(d)
	}
	assert.Equal(t, []string{"skipped"}, d.Warnings)
}

func TestAcceptingALossShowsWhatIsGivenUp(t *testing.T) {
	stopped := func(id int32, to int64) mirrorstate.PartitionStatus {
		return mirrorstate.PartitionStatus{Partition: id, Start: 2, Stop: &mirrorstate.Stop{Realignment: &mirrorstate.Realignment{End: 9, To: to}}}
	}
	topic := mirrorstate.TopicResult{TopicStatus: mirrorstate.TopicStatus{Topic: "t", Partitions: []mirrorstate.PartitionStatus{stopped(0, 4), stopped(1, 20)}}}
	text := textOf(mirrorChangesOf(mirrorstate.Command{Verb: mirrorstate.Resume, AcceptLoss: true, DryRun: true}, &mirrorstate.Result{Topics: []mirrorstate.TopicResult{topic}}))
	assert.Contains(t, text, "t-0 truncate offsets 4 to 8 go to the quarantine 9 4 would be done")
	assert.Contains(t, text, "t-1 restart offsets 9 to 19 are never copied, and the copy of 2 to 8 goes to the quarantine")
}
