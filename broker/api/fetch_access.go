package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
)

// This file decides from the ACLs and the metadata which partitions of a fetch may be read.

// setUnreadableAside moves the unauthorized and unknown partitions to the end, records their
// errors, and returns the number of readable ones.
func (op *fetchCall) setUnreadableAside(snapshot *metadata.Snapshot, permissions *topicPermissions) int {
	fetches := op.fetchCtx.fetches
	readable := 0
	var aside []partition.FetchPartition
	for i := range fetches {
		if err := op.checkReadable(&fetches[i], snapshot, permissions); err != nil {
			op.failed = append(op.failed, failedFetch(&fetches[i], err))
			aside = append(aside, fetches[i])
			continue
		}
		fetches[readable] = fetches[i]
		readable++
	}
	copy(fetches[readable:], aside)
	return readable
}

// permissions returns the fetch's authorization. A consumer needs Read on each topic; a follower
// needs ClusterAction, which decides for all topics.
func (op *fetchCall) permissions(replicaID int32) topicPermissions {
	permissions := op.d.topicPermissions(op.call, kmsg.ACLOperationRead)
	if op.follower {
		permissions.setForAllTopics(op.d.mayCluster(op.call, kmsg.ACLOperationClusterAction))
	}
	op.d.allowRepair(op.call, replicaID, &permissions)
	return permissions
}

func (op *fetchCall) checkReadable(request *partition.FetchPartition, snapshot *metadata.Snapshot, permissions *topicPermissions) error {
	if op.follower && !permissions.allow(request.Topic) {
		return kerr.TopicAuthorizationFailed
	}
	if request.Topic == "" && op.version >= 13 {
		return kerr.UnknownTopicID
	}
	if !permissions.allow(request.Topic) {
		return kerr.TopicAuthorizationFailed
	}
	if snapshot.Partition(request.Topic, request.Partition) != nil {
		return nil
	}
	if op.follower && op.d.deps.Replicas.Partition(request.Topic, request.Partition) != nil {
		return nil
	}
	return kerr.UnknownTopicOrPartition
}

// view returns the fetchResultInputs of this fetch. It must be called before any topic is
// authorized, so that an ACL change in between is not missed.
func (op *fetchCall) view(req *kmsg.FetchRequest, snapshot *metadata.Snapshot, permissions *topicPermissions) fetchResultInputs {
	v := readerView(req)
	v.removals = snapshot.Removals()
	switch authorizer := op.d.deps.Authorizer; {
	case authorizer == nil:
	case op.follower:
		v.mayCluster = permissions.allowed
	default:
		v.who = *op.subject
		v.acls = authorizer.Generation()
	}
	return v
}

func readerView(req *kmsg.FetchRequest) fetchResultInputs {
	replica := fetchReplica(req)
	return fetchResultInputs{replicaID: replica.ID, replicaEpoch: replica.Epoch, version: req.Version, isolation: req.IsolationLevel, rack: req.Rack}
}

// allowRepair lets a broker that fetches as the debugging consumer read any topic, so that it can
// repair its own log. This grants nothing new: a broker may read every topic as a follower.
func (d *Dispatcher) allowRepair(c *call, replicaID int32, permissions *topicPermissions) {
	if replicaID == partition.DebuggingConsumer && d.mayCluster(c, kmsg.ACLOperationClusterAction) {
		permissions.setForAllTopics(true)
	}
}
