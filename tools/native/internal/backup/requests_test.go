package backup

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/native/internal/commandtest"
)

func TestARestoreSendsNoRequestForEachTopicOrGroup(t *testing.T) {
	t.Parallel()
	const count = 40
	source, target, place := program.Start(t, commandtest.Config{}), program.Start(t, commandtest.Config{}), t.TempDir()
	var names []string
	for i := range count {
		name := fmt.Sprint("t", i)
		names = append(names, name)
		source.CreateTopic(name, 1, "flush.ms=5")
		source.Produce(name, 0, 2)
		source.Commit("g-"+name, name, 1)
	}
	source.Must(0, "backup run --once", place)

	fetches := target.Count(commandtest.Requests{API: "OffsetFetch"})
	target.Must(0, "backup restore --yes", place)
	assert.Less(t, fetches.Hits(), count/2)
	assert.Equal(t, map[string]int64{"t7-0": 1}, target.Committed("g-t7"))

	_, err := target.Admin().AlterTopicConfigs(target.Context(), []kadm.AlterConfig{{Name: "flush.ms", Value: new("6")}}, names...)
	require.NoError(t, err)
	for _, name := range names {
		target.Commit("g-"+name, name, 2)
	}
	before := fetches.Hits()
	alters := target.Count(commandtest.Requests{API: "IncrementalAlterConfigs"})
	target.Must(0, "backup restore --yes --only configs,groups", place)
	assert.Less(t, fetches.Hits()-before, count/2)
	assert.Equal(t, 2, alters.Hits(), "one validates, and one changes")
	for _, name := range names {
		assert.Equal(t, map[string]int64{name + "-0": 1}, target.Committed("g-"+name))
		assert.Equal(t, "5", target.Overrides(name)["flush.ms"])
	}
}

func TestARestoreSendsNoRequestForEachQuota(t *testing.T) {
	t.Parallel()
	source, target, place := program.Start(t, commandtest.Config{}), program.Start(t, commandtest.Config{}), t.TempDir()
	source.CreateTopic("t", 1)
	entries := []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "ip", Name: new("10.0.0.1")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "connection_creation_rate", Value: 10}},
	}}
	for i := range 19 {
		entries = append(entries, kadm.AlterClientQuotaEntry{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new(fmt.Sprint("u", i))}, {Type: "client-id"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
		})
	}
	awaitQuotas := func(c *commandtest.Cluster) {
		c.Eventually(func(t *assert.CollectT) {
			quotas, err := c.Admin().DescribeClientQuotas(c.Context(), false, nil)
			require.NoError(t, err)
			assert.Len(t, quotas, len(entries))
		})
	}
	_, err := source.Admin().AlterClientQuotas(source.Context(), entries)
	require.NoError(t, err)
	awaitQuotas(source)
	source.Must(0, "backup run --once", place)

	describes, alters := target.Count(commandtest.Requests{API: "DescribeClientQuotas"}), target.Count(commandtest.Requests{API: "AlterClientQuotas"})
	target.Must(0, "backup restore --yes --only quotas", place)
	assert.Less(t, describes.Hits(), len(entries)/2)
	sent := alters.Hits()
	assert.Less(t, sent, len(entries)/4, "one request, which is repeated if a slow ZooKeeper lets it time out")
	awaitQuotas(target)
	target.Must(0, "backup restore --yes --only quotas", place)
	assert.Equal(t, sent, alters.Hits(), "each entity has its quota already")
}
