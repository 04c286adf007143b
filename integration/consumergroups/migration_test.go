package consumergroups

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ownership follows the rebalance callbacks of all members.
type ownership struct {
	sync.Mutex
	owners map[int32]string
}

func (o *ownership) track(t *testing.T, name string) []kgo.Opt {
	release := func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		o.Lock()
		defer o.Unlock()
		for _, p := range topics["in"] {
			if o.owners[p] == name {
				delete(o.owners, p)
			}
		}
	}
	return []kgo.Opt{kgo.OnPartitionsRevoked(release), kgo.OnPartitionsLost(release),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			o.Lock()
			defer o.Unlock()
			for _, p := range topics["in"] {
				assert.Contains(t, []string{"", name}, o.owners[p], "partition %d has two owners", p)
				o.owners[p] = name
			}
		})}
}

func TestRollingMigrationAndBack(t *testing.T) {
	c := start(t, 1)
	first := connect(t, c, member("g")...)
	consumeAll(t, first)
	first.Close()
	o, adm, ctx := &ownership{owners: map[int32]string{}}, kadm.NewClient(connect(t, c)), limited(t)
	members := map[string]*kgo.Client{}
	replace := func(old, name string, consumer bool) {
		if old != "" {
			members[old].Close()
		}
		opts := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("in"), kgo.HeartbeatInterval(200 * time.Millisecond)}
		if consumer {
			opts = member("g")
		}
		members[name] = connect(t, c, append(opts, o.track(t, name)...)...)
	}
	await := func(groupType, a, b string) {
		eventually(t, func(t *assert.CollectT) {
			groups, err := adm.ListGroupsByType(ctx, []string{groupType}, "Stable")
			require.NoError(t, err)
			require.Contains(t, groups, "g")
			o.Lock()
			defer o.Unlock()
			counts := map[string]int{}
			for _, name := range o.owners {
				counts[name]++
			}
			require.Equal(t, map[string]int{a: 2, b: 2}, counts)
		})
	}
	replace("", "a", false)
	replace("", "b", false)
	await("classic", "a", "b")
	replace("a", "c", true)
	await("consumer", "b", "c")
	replace("b", "d", true)
	await("consumer", "c", "d")
	replace("c", "e", false)
	await("consumer", "d", "e")
	replace("d", "f", false)
	await("classic", "e", "f")
	awaitCommitted(t, c, "g")
	require.Contains(t, dumpOffsets(t, c), `"supportedProtocols":[{"name":"cooperative-sticky"`)
}
