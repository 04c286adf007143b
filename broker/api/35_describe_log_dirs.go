package api

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
)

// DescribeLogDirs, key 35, versions 0 to 4. Changes by version:
//
//	2  flexible encoding
//	3  top-level error code
//	4  size of the volume, and what is left of it (KIP-827)
//
// A null list means all topics, and an empty list none. The handler runs on a worker, because
// reading the size of a volume may block.
//
// The request also carries subjects of internal/protocol/extension. Clients and liveness are served without a
// worker, since all workers may be waiting for a disk or for ZooKeeper.
func (d *Dispatcher) describeLogDirs(c *call, req *kmsg.DescribeLogDirsRequest) {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	q, err := extension.DescribeLogDirs.Receive(req, d.extensionAuthorizer(c))
	untagged := q == nil && err == nil
	switch {
	case errors.Is(err, extension.ErrDenied), untagged && !d.mayCluster(c, kmsg.ACLOperationDescribe):
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	case extension.AuditSubject.In(q) && d.deps.Audit != nil:
		extension.AuditSubject.Respond(resp, d.readAuditLog(c, *q.Audit))
	case extension.ClientsSubject.In(q) && d.deps.Clients != nil:
		extension.ClientsSubject.Respond(resp, d.describeClients(c, *q.Clients))
	case extension.LivenessSubject.In(q) && d.cfg.Liveness != nil:
		extension.LivenessSubject.Respond(resp, d.liveness(c, q.Stopping))
	case extension.LossesSubject.In(q) && d.deps.Losses != nil:
		d.runOnWorker(c, func(ctx context.Context) {
			extension.LossesSubject.Respond(resp, d.listLosses(ctx, q.Topic))
			c.respond(resp)
		})
		return
	case extension.UnreferencedSubject.In(q) && d.deps.Unreferenced != nil:
		d.runOnWorker(c, func(context.Context) {
			extension.UnreferencedSubject.Respond(resp, d.deps.Unreferenced.List(*q.Unreferenced))
			c.respond(resp)
		})
		return
	case extension.BrokersSubject.In(q) && d.deps.BrokerStates != nil:
		d.runOnWorker(c, func(ctx context.Context) {
			extension.BrokersSubject.Respond(resp, d.listKnownBrokers(ctx))
			c.respond(resp)
		})
		return
	case extension.CleanupSubject.In(q) && d.cfg.Cleanup != nil:
		d.runOnWorker(c, func(context.Context) {
			extension.CleanupSubject.Respond(resp, d.explainCleanup(q))
			c.respond(resp)
		})
		return
	case extension.PlacementsSubject.In(q) && d.cfg.Placements != nil:
		d.runOnWorker(c, func(ctx context.Context) {
			d.addPlacements(ctx, c, resp)
			c.respond(resp)
		})
		return
	case extension.KeptSubject.In(q) && d.deps.Undelete != nil:
		d.runOnWorker(c, func(context.Context) {
			extension.KeptSubject.Respond(resp, d.deps.Undelete.Kept())
			c.respond(resp)
		})
		return
	case extension.MirrorsSubject.In(q) && d.deps.Mirrors != nil:
		d.deps.Mirrors.Describe(*q.Mirrors, func(o *mirrorstate.Overview) {
			if len(o.Mirrors)+len(o.Origins) > 0 && !d.mayClusterQuietly(c, kmsg.ACLOperationAlter) { // which can promote any topic
				o.HideNames(func(kind kmsg.ACLResourceType, name string) bool {
					return d.mayQuietly(c, kmsg.ACLOperationDescribe, kind, name)
				})
			}
			extension.MirrorsSubject.Respond(resp, o)
			c.respond(resp)
		})
		return
	default:
		wanted := logDirFilter(req)
		d.runOnWorker(c, func(context.Context) {
			for _, dir := range d.deps.Replicas.LogDirs() {
				resp.Dirs = append(resp.Dirs, logDir(&dir, wanted))
			}
			switch {
			case d.deps.Scrubber == nil:
			case err != nil:
				resp.ErrorCode = kerr.InvalidRequest.Code
			case extension.DamageSubject.In(q):
				d.addDamageStatus(q, resp)
			}
			c.respond(resp)
		})
		return
	}
	c.respond(resp)
}

func logDirFilter(req *kmsg.DescribeLogDirsRequest) func(topicref.TopicPartition) bool {
	if req.Topics == nil {
		return func(topicref.TopicPartition) bool { return true }
	}
	wanted := make(map[topicref.TopicPartition]struct{})
	for i := range req.Topics {
		for _, id := range req.Topics[i].Partitions {
			wanted[topicref.TopicPartition{Topic: req.Topics[i].Topic, Partition: id}] = struct{}{}
		}
	}
	return func(tp topicref.TopicPartition) bool {
		_, yes := wanted[tp]
		return yes
	}
}

func logDir(from *partition.LogDirDescription, wanted func(topicref.TopicPartition) bool) kmsg.DescribeLogDirsResponseDir {
	to := kmsg.NewDescribeLogDirsResponseDir()
	to.Dir, to.TotalBytes, to.UsableBytes = from.Path, from.Total, from.Usable
	if from.Full {
		extension.MarkFull(&to)
	}
	if from.Err != nil {
		to.ErrorCode, _ = errorCodeAndMessage(from.Err)
		to.TotalBytes, to.UsableBytes = -1, -1
		return to
	}
	parts := slices.DeleteFunc(slices.Clone(from.Partitions), func(p partition.LogDirPartition) bool { return !wanted(p.TP) })
	slices.SortFunc(parts, func(a, b partition.LogDirPartition) int {
		return cmp.Or(cmp.Compare(a.TP.Topic, b.TP.Topic), cmp.Compare(a.TP.Partition, b.TP.Partition))
	})
	for _, p := range parts {
		if n := len(to.Topics); n == 0 || to.Topics[n-1].Topic != p.TP.Topic {
			t := kmsg.NewDescribeLogDirsResponseDirTopic()
			t.Topic = p.TP.Topic
			to.Topics = append(to.Topics, t)
		}
		row := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		row.Partition, row.Size, row.OffsetLag, row.IsFuture = p.TP.Partition, p.Size, p.OffsetLag, p.IsFuture
		if p.Recopy != nil {
			extension.SetRecopy(&row, *p.Recopy)
		}
		t := &to.Topics[len(to.Topics)-1]
		t.Partitions = append(t.Partitions, row)
	}
	return to
}

// liveness records the notice of a broker that stops, if there is one, and returns this broker's view.
func (d *Dispatcher) liveness(c *call, stopping *extension.Stopping) *extension.Liveness {
	if stopping != nil && d.mayCluster(c, kmsg.ACLOperationClusterAction) && d.deps.Metadata.Load().Brokers[stopping.Broker] != nil {
		d.restarts.Add(*stopping, time.Now())
	}
	view := *d.cfg.Liveness()
	view.Restarting = d.restarts.Restarting(time.Now())
	d.addSetupFaults(c, &view.Setup)
	d.hideCreatedNames(c, view.ClientState)
	return &view
}
