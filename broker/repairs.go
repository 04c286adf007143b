package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/damage/repair"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// runRepairs repairs damaged logs until the broker stops. It has connections of its own, since a
// large response must not delay ISR changes or markers.
func (b *Broker) runRepairs() {
	defer context.AfterFunc(b.ctx, b.logs.InterruptRepair)()
	cfg := repair.Config{
		BrokerID: b.brokerID,
		Logs:     b.logs,
		Replicas: b.replicasOf,
		HandOver: b.resignDamagedLeader,
		Log:      logging.Part(b.log, "log"),
	}
	repair.Run(b.ctx, cfg, func() (repair.Ask, func()) {
		others := b.newInterBrokerPool()
		return func(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error) {
			return others.Request(ctx, id, req, req.GetVersion())
		}, others.Close
	})
}

func (b *Broker) replicasOf(tp topicref.TopicPartition) []int32 {
	if p := b.cluster.Load().Partition(tp.Topic, tp.Partition); p != nil {
		return p.Replicas
	}
	return nil
}

// resignDamagedLeader gives up leadership of a damaged log, but only while ZooKeeper is reachable
// to notify the controller. Otherwise the whole partition would be offline, rather than its damaged
// offsets.
func (b *Broker) resignDamagedLeader(log *commitlog.Log) {
	if _, sessionNumber := b.zk.Session(); b.zk.Alive(sessionNumber) {
		b.replicas.HandOver(log)
	}
}
