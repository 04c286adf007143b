package migrate

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
)

func TestOnlyTheSaferDefaultsThatConcernAClusterAreNamed(t *testing.T) {
	topic := func(name, policy, retentionMs string, overrides ...cluster.Setting) func(*Facts) {
		return func(f *Facts) {
			t := &f.Snapshot.Topics[0]
			t.Name, t.Overrides = name, overrides
			t.Settings = map[string]string{"cleanup.policy": policy, "retention.ms": retentionMs}
		}
	}
	for i, c := range []struct {
		change func(*Facts)
		advice string
	}{
		{func(f *Facts) { delete(f.Configs[2].Static, "default.replication.factor") }, "default.replication.factor=1"},
		{func(f *Facts) { f.Snapshot.Brokers = f.Snapshot.Brokers[:1] }, "barnabas.flush.policy=kafka"},
		{topic("orders", "delete", "604800000"), ""},
		{topic("orders", "delete", "604800001"), "offsets.retention.minutes=10080"},
		{topic("orders", "delete", "-1"), "offsets.retention.minutes=10080"},
		{topic("orders", "compact", "-1"), "log.cleaner.delete.retention.ms=86400000"},
		{topic("orders", "compact", "-1", cluster.Setting{Name: "delete.retention.ms", Value: "5"}), ""},
		{topic("__consumer_offsets", "compact", "-1"), ""},
		{func(f *Facts) {
			topic("orders", "compact", "-1")(f)
			for _, c := range f.Configs {
				c.ClusterWide["log.cleaner.delete.retention.ms"] = "86400000"
			}
		}, ""},
	} {
		f := clean()
		c.change(f)
		var got, want []string
		for _, found := range Judge(f, Options{}).Findings {
			if found.Rule == "defaults_change" {
				got = append(got, found.Remedy)
			}
		}
		if c.advice != "" {
			want = []string{"to keep Kafka's behaviour, set " + c.advice + " in server.properties"}
		}
		assert.Equal(t, want, got, "case %d", i)
	}
}
