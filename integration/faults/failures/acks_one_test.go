package failures

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const eligibleLine = "Eligible leader replicas"

func (w *testCluster) acksOneProducer() *kgo.Client {
	return w.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

// writeWithAcksOne returns the offset of the acknowledged record.
func (w *testCluster) writeWithAcksOne(producer *kgo.Client, topic string) int64 {
	record := &kgo.Record{Topic: topic, Value: []byte("v")}
	cluster.Produce(w, producer, record)
	return record.Offset
}

func TestAcksOneWritesSurviveAPlannedStopOfTheLeaderAndZooKeeper(t *testing.T) {
	w := layout{brokers: 2}.start(t)
	w.create("orders", "2:1", "min.insync.replicas=2")
	producer := w.acksOneProducer()
	w.writeWithAcksOne(producer, "orders")
	w.produce("orders", 0, 1, 1) // with acks=all, so broker 1 has fetched both records

	w.broker(2).Stop(w)
	w.zk[0].kill()
	for i := range 20 {
		require.EqualValues(t, 2+i, w.writeWithAcksOne(producer, "orders"))
	}
}

func TestARefusedAcksOneWriteDoesNotStopOtherTopics(t *testing.T) {
	w := layout{brokers: 2}.start(t)
	w.create("rare", "1:2", "min.insync.replicas=2")
	w.create("healthy", "1")
	w.broker(2).Stop(w)
	w.runUntil(0, contains(eligibleLine), "topic describe rare")
	w.zk[0].kill()

	producer, rare, result := w.acksOneProducer(), &kgo.Record{Topic: "rare"}, make(chan error, 1)
	producer.Produce(lane.Patience(t), rare, func(_ *kgo.Record, err error) { result <- err })
	cluster.Eventually(t, waitTimeout, func() bool { return strings.Contains(w.broker(1).LogTail(1<<20), "Refusing acks=1 writes") })
	for i := range 5 {
		require.EqualValues(t, i, w.writeWithAcksOne(producer, "healthy"))
	}
	require.Empty(t, result)

	w.zk[0].start(t)
	require.NoError(t, <-result)
	require.EqualValues(t, 1, rare.Offset, "of the refused attempts, only the first is stored")
}

func TestAnExplicitFalseTurnsEligibilityOff(t *testing.T) {
	w := layout{brokers: 2, configs: func(*testing.T, int) map[string]string {
		return map[string]string{"eligible.leader.replicas.enable": "false"}
	}}.start(t)
	w.create("rare", "1:2", "min.insync.replicas=2")
	w.broker(2).Stop(w)
	w.runUntil(0, matches(`(?m)Isr: 1(\t|$)`), "kafka-topics --describe --topic rare")
	require.NotContains(t, w.runUntilSuccess("topic describe rare"), eligibleLine)
	w.zk[0].kill()
	require.Zero(t, w.writeWithAcksOne(w.acksOneProducer(), "rare"))
}
