package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/mirrorstate"
)

// drillV1 is a mirrored topic in its second drill, with a gap. Every later release must read it.
const drillV1 = `{"version":1,"mirror":"dr","topic_id":"AAAAAAAAAAAAAAAAAAAABw","source_cluster_id":"c","state":"promoting","min_leader_epoch":202000,"drill":{"offsets":{"billing":[{"p":0,"o":7,"m":"note"}],"workers":[{"p":0,"o":5,"s":true}]}},"discarded_epochs":{"from":101000,"to":101002},"head_ends":[3],"gaps":[{"partition":0,"from":3,"to":5,"time":1796000000000,"reason":"unread"}]}`

func TestVersion1OfADrillIsWrittenAndRead(t *testing.T) {
	topic, err := mirrorstate.DecodeTopic([]byte(drillV1))
	require.NoError(t, err)
	assert.True(t, topic.InDrill())
	assert.Equal(t, map[string][]mirrorstate.SavedOffset{
		"billing": {{Offset: 7, Metadata: "note"}},
		"workers": {{Offset: 5, Share: true}},
	}, topic.Drill.Offsets)
	assert.Equal(t, mirrorstate.Epochs{From: 101000, To: 101002}, topic.Discarded)
	assert.Equal(t, drillV1, string(topic.Encode()))
}

// One version starts a drill, and the next continues and ends it. The source is down meanwhile, so
// the group's offset can come only from the znode.
func TestADrillIsEndedAfterASwap(t *testing.T) {
	stopsSince(t, "1.2.0", func(t *testing.T, old *release, current tree, signal syscall.Signal) {
		source, target := startSmallCluster(t, old.tree, 1), startSmallCluster(t, old.tree, 1)
		source.createOn(t, "orders", []string{override}, source.Brokers...)
		file := filepath.Join(t.TempDir(), "mirror.yaml")
		text := fmt.Appendf(nil, "name: east\nsource: {bootstrap-server: '%s'}\ntopics: [orders]\n", source.Bootstrap())
		require.NoError(t, os.WriteFile(file, text, 0o600))
		target.must(t, old.tree, "mirror", "create", file)
		end := 0
		copyMore := func() {
			newMixedCluster(t, source.Cluster).produce(t, "orders", end, end+3)
			end += 3
			source.commit(t, "orders", end-1)
			target.verifyCopy(t, "orders", end)
		}
		writeTestRecord := func() {
			cluster.Produce(t, newClient(t, target.Seeds()), &kgo.Record{Topic: "orders", Value: []byte("of the drill")})
		}

		copyMore()
		for _, s := range old.swaps(current) {
			target.must(t, s.from, "mirror", "drill", "start", "east", "--yes")
			source.Brokers[0].Stop(t)
			writeTestRecord()
			target.commit(t, "orders", end+1)

			stopWith(t, target.Brokers[0], signal)
			startAs(t, target.Brokers[0], s.to)
			writeTestRecord()
			target.must(t, s.to, "mirror", "drill", "end", "east", "--yes")
			target.verifyCopy(t, "orders", end)
			refused := newClient(t, target.Seeds()).ProduceSync(lane.Patience(t), &kgo.Record{Topic: "orders"})
			require.ErrorIs(t, refused.FirstErr(), kerr.InvalidTopicException, "a write after the drill")

			startAs(t, source.Brokers[0], old.tree)
			copyMore()
		}
	})
}
