package cluster

import (
	"context"
	"errors"

	"barnabas/internal/protocol/extension"
)

var errMetadataRefusalsUnknown = errors.New("the controller does not report it: it is Apache Kafka, or lacks this feature")

// readMetadataRefusals asks the controller which brokers refuse its UpdateMetadata requests. Like
// readDeletions, it keeps a failure out of s.Unread, so that neither a rolling upgrade nor a failover
// changes the health status.
func (c *Cluster) readMetadataRefusals(ctx context.Context, s *Snapshot) {
	var asked []int32
	switch {
	case s.ZooKeeper.State == ZooKeeperNotUsed:
		return // a KRaft controller sends no UpdateMetadata
	case s.Moves != nil:
		asked = []int32{s.Controller}
	case len(s.ZooKeeper.Failed) == 0:
		// Brokers that refuse a new controller go on naming the previous one.
		asked = s.Answering()
	}
	reports, failures := requestEachBroker(ctx, asked, c.metadataRefusalsOf)
	for _, id := range asked {
		if report, active := reports[id]; active {
			s.MetadataRefusals = report
			return
		}
	}
	if s.Moves != nil { // otherwise the snapshot already says why no controller responds
		s.MetadataRefusalsErr = failures[s.Controller]
	}
}

func (c *Cluster) metadataRefusalsOf(ctx context.Context, controller int32) (*extension.MetadataRefusals, error) {
	via := retryOnceRequestor{c.client.Broker(int(controller))}
	report, resp, err := extension.MetadataRefusalsSubject.Call(ctx, via, extension.ControllerQuery{MetadataRefusals: true})
	switch {
	case isUnsupported(err):
		return nil, errMetadataRefusalsUnknown
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, ErrorOf(resp.ErrorCode, resp.ErrorMessage)
	case report == nil:
		return nil, errMetadataRefusalsUnknown
	}
	return report, nil
}
