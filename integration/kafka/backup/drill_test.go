package backup

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/storage/record"
)

// moment is a restore point, between two snapshots of the source. They are equal if the load was paused.
type moment struct {
	before, after snapshot
	at            time.Time
}

// drill backs up a source under load, destroys it, and restores each moment into an empty cluster.
type drill struct {
	page    page
	java    java // nil without the Streams application
	written map[int64]entry
	acls    string
}

func TestTheDrill(t *testing.T) {
	t.Parallel()
	for _, source := range lane.Sample(t, []string{"2.4.1", "3.9.1", "4.4.0", "barnabas"}, 1) {
		t.Run(source, func(t *testing.T) {
			if source == "2.4.1" {
				recreateWithoutIDs(t)
				return
			}
			// A sample has the time for one JVM.
			d, count := &drill{}, 2
			if lane.All() || source == "barnabas" {
				d.java = startJava(t)
			}
			if lane.All() {
				count = 10
			}
			moments := d.backUp(t, source, count)
			for i, m := range moments {
				t.Run(fmt.Sprint("point ", i+1), func(t *testing.T) {
					west := startEmpty(t, 1)
					d.page.restore(west, m.at)
					d.requireMoment(west, m)
					if i == 1 && lane.All() {
						requireKafkaReads(west)
					}
					if d.resume(west); i == 1 {
						d.page.restoreOrders(west, moments[0].at)
						orders := place{"orders", 0}
						l := west.snapshot("-before").logs[orders].withoutPromotion()
						require.Equal(t, moments[0].after.logs[orders], l)
					}
				})
			}
		})
	}
}

func (d *drill) backUp(t *testing.T, version string, count int) (moments []moment) {
	east := startSource(t, version)
	east.grant()
	east.createTopic("numbered", 1)
	load := east.startLoad()
	if d.java != nil {
		require.Equal(t, "ok", d.java(east, "start-streams"))
		cluster.Eventually(t, patience, func() bool { return len(east.snapshot().groups["till"]) == 2 }, "the application's commits")
	}
	cluster.Eventually(t, patience, func() bool {
		l := east.snapshot().logs[prices]
		return int64(len(l.batches)) < l.end
	}, "the source's cleaner")
	d.page, d.acls = readPage(t), east.rights()
	writer := d.page.run(east)
	for i := range count {
		load.awaitSteps(3)
		if i%4 == 1 {
			east.deleteRecords(place{"events", 1}, moments[i-1].before.logs[place{"events", 1}].end-2) // within a batch
		}
		resume := func() {}
		if i%2 == 0 {
			resume = load.pause()
		}
		m := moment{before: east.snapshot()}
		m.at = time.UnixMilli(d.page.awaitPoint(writer).Time)
		m.after = east.snapshot()
		moments = append(moments, m)
		resume()
	}
	d.page.check()
	if load.stop(); d.java != nil {
		require.Equal(t, "ok", d.java(east, "stop-streams"))
	}
	d.written = load.prices
	east.Brokers[0].Kill(t)
	writer.signal(syscall.SIGTERM).exits(0)
	return moments
}

// grant creates the ACLs and quotas that are restored.
func (s *site) grant() {
	ctx := lane.Patience(s.t)
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("orders").Groups("billing").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:billing"),
		kadm.NewACLs().Topics("pri").Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternPrefixed).Deny("User:billing").DenyHosts("127.0.0.2"),
		kadm.NewACLs().Clusters().Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:audit"),
	} {
		created, err := s.admin.CreateACLs(ctx, acls)
		require.NoError(s.t, err)
		require.NoError(s.t, created[0].Err)
	}
	altered, err := s.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{
		{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("billing")}, {Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1e6}}},
		{Entity: kadm.ClientQuotaEntity{{Type: "ip", Name: new("127.0.0.2")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "connection_creation_rate", Value: 7}}},
	})
	require.NoError(s.t, err)
	for _, a := range altered {
		require.NoError(s.t, a.Err)
	}
	cluster.Eventually(s.t, patience, func() bool { return strings.Count(s.rights(), "\n") == 5 }, "four ACLs and two quotas")
}

// rights describes the ACLs and quotas.
func (s *site) rights() string {
	var lines []string
	acls, err := s.admin.DescribeACLs(lane.Patience(s.t),
		kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations(kadm.OpAny).Allow().AllowHosts().Deny().DenyHosts())
	require.NoError(s.t, err)
	for _, result := range acls {
		require.NoError(s.t, result.Err)
		for _, a := range result.Described {
			lines = append(lines, fmt.Sprint(a))
		}
	}
	for _, kind := range []string{"user", "ip"} {
		quotas, err := s.admin.DescribeClientQuotas(lane.Patience(s.t), false, []kadm.DescribeClientQuotaComponent{{Type: kind, MatchType: 2}})
		require.NoError(s.t, err)
		for _, q := range quotas {
			slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
			lines = append(lines, fmt.Sprint(q.Entity, q.Values))
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}

func (d *drill) requireMoment(west *site, m moment) {
	t, got := west.t, west.snapshot()
	between := func(low, value, high int64, what ...any) {
		require.True(t, low <= value && value <= high, "%v is %d, and the source had %d to %d", what, value, low, high)
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(m.after.logs)), slices.Collect(maps.Keys(got.logs)))
	for at, source := range m.after.logs {
		l := got.logs[at].withoutPromotion()
		between(m.before.logs[at].start, l.start, source.start, "the start of", at)
		if between(m.before.logs[at].end, l.end, source.end, "the end of", at); at == prices {
			west.requireEntries(l, d.written, source)
		} else {
			// Streams may purge between the two snapshots, even batches that neither of them has.
			before := m.before.logs[at]
			isPurged := func(b record.Batch) bool { return b.LastOffset() < source.start }
			purged := slices.DeleteFunc(slices.Clone(before.batches), func(b record.Batch) bool { return !isPurged(b) })
			l.batches = slices.DeleteFunc(l.batches, func(b record.Batch) bool { return isPurged(b) && b.BaseOffset() >= before.end })
			west.requireBatches(at, l, append(purged, source.batches...))
		}
	}
	require.NotEmpty(t, m.before.groups["billing"])
	for group, offsets := range m.before.groups {
		for at, offset := range offsets {
			require.Contains(t, got.groups[group], at, group)
			between(offset, got.groups[group][at], m.after.groups[group][at], group, at)
		}
	}
	cluster.Eventually(t, patience, func(c *assert.CollectT) { assert.Equal(c, d.acls, west.rights()) })
	configs, err := west.admin.DescribeTopicConfigs(lane.Patience(t), "prices")
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key == "segment.ms" && c.MaybeValue() == "500" }))
}

// resume lets the group read on, and the application number each order exactly once.
func (d *drill) resume(west *site) {
	t, from := west.t, west.snapshot().groups["billing"][place{"orders", 0}]
	cluster.Produce(t, west.client, &kgo.Record{Topic: "orders", Value: []byte("after-the-restore")})
	orders := west.consume("orders")
	unread := values(slices.DeleteFunc(slices.Clone(orders), func(r *kgo.Record) bool { return r.Offset < from }))
	require.Less(t, len(unread), len(orders))
	if d.java == nil {
		require.Equal(t, unread, values(west.consume("orders", kgo.ConsumerGroup("billing"))))
		return
	}
	require.Equal(t, unread, strings.Fields(d.java(west, "consume", "billing", "after-the-restore")))
	var want []string
	for i, order := range values(orders) {
		want = append(want, fmt.Sprint(i+1, ":", order))
	}
	require.Equal(t, "ok", d.java(west, "start-streams"))
	client := west.connect(kgo.ConsumeTopics("numbered"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for ctx, last := lane.Patience(t), ""; !strings.HasSuffix(last, ":after-the-restore"); {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { last = string(r.Value) })
		require.NoError(t, ctx.Err(), "the last numbered order is %s", last)
	}
	require.Equal(t, "ok", d.java(west, "stop-streams"))
	require.Equal(t, want, values(west.consume("numbered")))
}

func requireKafkaReads(west *site) {
	var files []string
	for _, partition := range []string{"events-0", "events-1", "orders-0", "prices-0"} {
		found, err := filepath.Glob(filepath.Join(west.Brokers[0].Dir, partition, "*.log"))
		require.NoError(west.t, err)
		files = append(files, found...)
	}
	dump := start(west.t, jvm(west.t, "3.9.1", "kafka.tools.DumpLogSegments", "--deep-iteration", "--files", strings.Join(files, ","))...).exits(0)
	batches := 0
	for at, l := range west.snapshot().logs {
		if slices.Contains([]string{"events", "orders", "prices"}, at.topic) {
			batches += len(l.batches)
		}
	}
	require.GreaterOrEqual(west.t, strings.Count(dump, "isvalid: true"), batches)
	require.NotRegexp(west.t, "isvalid: false|invalid bytes|Exception", dump)
}
