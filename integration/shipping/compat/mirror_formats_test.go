package compat

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/record"
)

// These are version 1 of the formats of mirrors. Every later release must read them.
const (
	mirrorV1        = `{"version":1,"name":"dr","source":{"bootstrap_servers":["127.0.0.1:1"]},"topics":{"include":[".*"],"exclude":["tmp.*"]},"groups":{"include":["b.*"]},"acls":true,"max_bytes_per_second":1000,"replication_factor":1,"failback":true,"source_cluster_id":"c","brokers":1,"paused":true,"promoted":["fftM9ndCywZg"],"created_acls":["dGhlIGRpZ2Vz"]}`
	mirroredV1      = `{"version":1,"mirror":"dr","topic_id":"AAAAAAAAAAAAAAAAAAAABw","source_cluster_id":"c","source_topic_id":"AAAAAAAAAAAAAAAAAAAACA","state":"following","min_leader_epoch":102000,"failback_epoch":101000,"realignments":[{"partition":0,"end":90,"epoch":2,"to":80}],"missed_tombstones":[0]}`
	promotedV1      = `{"version":1,"mirror":"dr","topic_id":"AAAAAAAAAAAAAAAAAAAACQ","source_cluster_id":"c","source_topic_id":"AAAAAAAAAAAAAAAAAAAACg","state":"promoted","min_leader_epoch":101002,"report":{"time":1796000000000,"planned":true,"source_ends":[7],"offsets":[7],"aborted":[{"partition":0,"producer_id":3,"first_offset":5}],"more_aborted":1}}`
	producerResetV1 = "000000000000000000000042ffffffff02aa55981c003000000000000001a229f12800000001a229f12800fffffffffffffffe0000ffffffff000000012000000008000000000c00000000000000"
)

func TestVersion1OfTheFormatsOfMirrorsIsDescribedAndWritten(t *testing.T) {
	for _, example := range []string{mirrorV1, mirroredV1, promotedV1} {
		assert.Contains(t, contentOf(t, "../../../zkstate/FORMAT.md"), example)
	}
	m, err := mirrorstate.DecodeMirror([]byte(mirrorV1))
	require.NoError(t, err)
	assert.Equal(t, []any{mirrorV1, []string{mirrorstate.Digest("users")}}, []any{string(m.Encode()), m.Promoted})
	for _, example := range []string{mirroredV1, promotedV1} {
		topic, err := mirrorstate.DecodeTopic([]byte(example))
		require.NoError(t, err)
		assert.Equal(t, example, string(topic.Encode()))
	}

	var sent, received kmsg.LeaderAndISRRequest
	const field = `{"orders":` + mirroredV1 + `}`
	received.UnknownTags.Set(0x4247, []byte(field))
	mirrorstate.Name(&sent, mirrorstate.Named(&received))
	assert.Equal(t, received, sent)

	assert.Contains(t, strings.Join(strings.Fields(contentOf(t, "../../../internal/storage/commitlog/FORMAT.md")), ""), producerResetV1)
	reset := record.NewProducerReset(1796000000000, -1)
	assert.Equal(t, []any{producerResetV1, true}, []any{hex.EncodeToString(reset), reset.IsProducerReset()})
}

func TestABrokerReadsVersion1OfAMirror(t *testing.T) {
	t.Parallel()
	p := preparePinned(t, nil)
	p.put("/brokers/topics/orders", `{"version":3,"topic_id":"AAAAAAAAAAAAAAAAAAAABw","partitions":{"0":[1]}}`)
	p.put("/brokers/topics/users", `{"version":3,"topic_id":"AAAAAAAAAAAAAAAAAAAACQ","partitions":{"0":[1]}}`)
	p.put("/cluster/barnabas_mirrors/dr", mirrorV1)
	p.put("/cluster/barnabas_mirrored/orders", mirroredV1)
	p.put("/cluster/barnabas_promoted/users", promotedV1)
	p.start()
	client := newClient(t, []string{p.Addr})
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		o, _, err := extension.MirrorsSubject.Call(t.Context(), client.Broker(1), extension.LogDirsQuery{Mirrors: &mirrorstate.Query{}})
		require.NoError(try, err)
		require.Len(try, o.Mirrors, 1)
		m := o.Mirrors[0]
		require.Len(try, m.Copies, 2)
		require.Len(try, m.Copies[0].Partitions, 1)
		assert.Equal(try, []any{mirrorstate.Paused, mirrorstate.Following, []int64{7}}, []any{m.State, m.Copies[0].Partitions[0].State, m.Copies[1].Report.Offsets})
		assert.Regexp(try, `^\{"version":1,"broker_epoch":\d+\}$`, p.get("/cluster/barnabas_mirroring/1"))
		assert.Equal(try, "version=1\norders\n", contentOf(try, p.Dir, "barnabas-mirrored-topics"))
	})
	assert.NoError(t, client.ProduceSync(lane.Patience(t), &kgo.Record{Topic: "users"}).FirstErr())
	assert.ErrorIs(t, client.ProduceSync(lane.Patience(t), &kgo.Record{Topic: "orders"}).FirstErr(), kerr.InvalidTopicException)
}
