package cluster

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
)

var errDeletionsUnknown = errors.New("the controller does not list them: it is Apache Kafka, or lacks this feature")

// PendingDeletions returns the topics that are marked for deletion, with what each deletion waits for.
// It needs Describe on the cluster, and fails with a controller that does not list them.
func (c *Cluster) PendingDeletions(ctx context.Context) (*extension.Deletions, error) {
	return listDeletions(ctx, c.client)
}

func listDeletions(ctx context.Context, controller kmsg.Requestor) (*extension.Deletions, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	deletions, resp, err := extension.DeletionsSubject.Call(ctx, controller, extension.ControllerQuery{Deletions: true})
	switch {
	case isUnsupported(err):
		return nil, errDeletionsUnknown
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, ErrorOf(resp.ErrorCode, resp.ErrorMessage)
	case deletions == nil:
		return nil, errDeletionsUnknown
	}
	return deletions, nil
}

// readDeletions records a failure in s.DeletionsErr and not in s.Unread: deletions do not affect the
// health status, and scripts expect that no check is skipped during a rolling upgrade.
func (c *Cluster) readDeletions(ctx context.Context, s *Snapshot) {
	switch {
	case s.Moves == nil:
		return // the same request has just failed for the reassignments, and the snapshot says why
	case s.ZooKeeper.State == ZooKeeperNotUsed:
		return // a KRaft cluster deletes a topic without its brokers
	}
	s.Deletions, s.DeletionsErr = listDeletions(ctx, retryOnceRequestor{c.client.Broker(int(s.Controller))})
}
