package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/zkwatch/znodeaudit"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/admin/audit"
)

// startAudit returns the audit log, and starts to add the changes by znode to it.
func (b *Broker) startAudit(controller Controller) *audit.Log {
	log := audit.NewLog(b.log.WithField("broker", b.brokerID))
	b.znodes.Start(b.ctx, znodeaudit.Config{
		BrokerID: b.brokerID, Cluster: b.cluster, IsController: controller.IsActive, Ask: b.askForWrites, Log: log,
	}, b.background.Go)
	return log
}

// askForWrites uses the connections for consumer lag, so that it delays no replication.
func (b *Broker) askForWrites(ctx context.Context, id int32, q extension.WritesQuery) *extension.OwnWrites {
	own, _, _ := extension.WritesSubject.Call(ctx, extension.RequestorFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return b.lagPeers.Request(ctx, id, req, extension.WritesCarrier.MinVersion)
	}), q)
	return own
}
