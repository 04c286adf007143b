package api

import (
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/refusal"
)

// ListOffsets, key 2, versions 0 to 11. Changes by version:
//
//	0  a list of offsets: the base offsets of the segments last modified before a time
//	1  one offset with its timestamp, found by time index (KIP-79)
//	2  isolation level, throttle time
//	4  current leader epoch (KIP-320)
//	5  OFFSET_NOT_AVAILABLE while a new leader's high watermark lags (before:
//	   LEADER_NOT_AVAILABLE)
//	6  flexible encoding
//	7  timestamp -3: the offset of the largest timestamp (KIP-734)
//	8  timestamp -4: the earliest offset on local disk (KIP-405)
//	9  timestamp -5: the last offset in tiered storage (KIP-1005)
//	10 a timeout for lookups in tiered storage (KIP-1075)
//	11 timestamp -6: the first offset that is not uploaded to tiered storage (KIP-1023)
func (d *Dispatcher) listOffsets(c *call, req *kmsg.ListOffsetsRequest) {
	resp := kmsg.NewPtrListOffsetsResponse()
	snapshot := d.deps.Metadata.Load()
	twice := duplicatedPartitions(req)
	var remote []remoteOffset
	permissions := d.topicPermissions(c, kmsg.ACLOperationDescribe)
	d.allowRepair(c, req.ReplicaID, &permissions)
	for i := range req.Topics {
		t := &req.Topics[i]
		to := kmsg.NewListOffsetsResponseTopic()
		to.Topic = t.Topic
		for j := range t.Partitions {
			if !permissions.allow(t.Topic) {
				to.Partitions = append(to.Partitions, failedOffset(t.Partitions[j].Partition, kerr.TopicAuthorizationFailed))
				continue
			}
			if _, dup := twice[topicref.TopicPartition{Topic: t.Topic, Partition: t.Partitions[j].Partition}]; dup && req.Version > 0 {
				to.Partitions = append(to.Partitions, failedOffset(t.Partitions[j].Partition, kerr.InvalidRequest))
				continue
			}
			row, lookup := d.listOffset(req, t.Topic, &t.Partitions[j], snapshot)
			to.Partitions = append(to.Partitions, row)
			if lookup != nil {
				remote = append(remote, remoteOffset{lookup.Start, i, j})
			}
		}
		resp.Topics = append(resp.Topics, to)
	}
	d.addBacklogs(c, req, resp, &permissions)
	if len(remote) > 0 {
		c.respondAfterLookups(req, resp, remote)
		return
	}
	c.respond(resp)
}

// remoteOffset is a lookup in remote storage, with the indexes of its row in the response.
type remoteOffset struct {
	start            func(done func(partition.FoundOffset, error))
	topic, partition int
}

// respondAfterLookups returns at once, so that the connection's next requests are handled while the
// lookups run. Those that outlast the request's timeout fail with REQUEST_TIMED_OUT.
func (c *call) respondAfterLookups(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse, remote []remoteOffset) {
	var (
		mu       sync.Mutex
		finished = make([]bool, len(remote))
		left     = len(remote)
		timeout  *time.Timer
	)
	finish := func(i int, found partition.FoundOffset, err error) {
		mu.Lock()
		defer mu.Unlock()
		if finished[i] {
			return
		}
		row := &resp.Topics[remote[i].topic].Partitions[remote[i].partition]
		*row, finished[i] = offsetRow(req.Version, row.Partition, found, err), true
		if left--; left == 0 {
			if timeout != nil {
				timeout.Stop()
			}
			c.respond(resp)
		}
	}
	if req.Version >= 10 && req.TimeoutMillis > 0 {
		mu.Lock()
		timeout = time.AfterFunc(millis(req.TimeoutMillis), func() {
			for i := range remote {
				finish(i, partition.FoundOffset{}, kerr.RequestTimedOut)
			}
		})
		mu.Unlock()
	}
	for i, r := range remote {
		r.start(func(found partition.FoundOffset, err error) { finish(i, found, err) })
	}
}

func offsetRow(version int16, id int32, found partition.FoundOffset, err error) kmsg.ListOffsetsResponseTopicPartition {
	if err != nil {
		if version < 5 && (errors.Is(err, kerr.OffsetNotAvailable) || errors.Is(err, partition.ErrRemoteUnavailable)) {
			err = kerr.LeaderNotAvailable
		}
		return failedOffset(id, err)
	}
	to := kmsg.NewListOffsetsResponseTopicPartition()
	to.Partition = id
	to.Timestamp, to.Offset, to.LeaderEpoch = found.Timestamp, found.Offset, found.LeaderEpoch
	return to
}

// duplicatedPartitions finds partitions that are asked for more than once; nil if
// there are none.
func duplicatedPartitions(req *kmsg.ListOffsetsRequest) map[topicref.TopicPartition]struct{} {
	if len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1 {
		return nil
	}
	seen := make(map[topicref.TopicPartition]bool)
	var twice map[topicref.TopicPartition]struct{}
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			tp := topicref.TopicPartition{Topic: req.Topics[i].Topic, Partition: req.Topics[i].Partitions[j].Partition}
			if seen[tp] {
				if twice == nil {
					twice = make(map[topicref.TopicPartition]struct{})
				}
				twice[tp] = struct{}{}
			}
			seen[tp] = true
		}
	}
	return twice
}

// minVersionForTimestamp returns the first ListOffsets version that supports a special (negative)
// timestamp, or false if no version does.
func minVersionForTimestamp(timestamp int64) (int16, bool) {
	switch timestamp {
	case -1, -2: // latest, earliest
		return 0, true
	case -3: // largest timestamp
		return 7, true
	case -4: // earliest local
		return 8, true
	case -5: // latest tiered
		return 9, true
	case -6: // earliest pending upload
		return 11, true
	}
	return 0, timestamp >= 0
}

// listOffset returns the response for one partition, and the lookup that must replace it, if any.
func (d *Dispatcher) listOffset(
	req *kmsg.ListOffsetsRequest, topic string, request *kmsg.ListOffsetsRequestTopicPartition, snapshot *metadata.Snapshot,
) (kmsg.ListOffsetsResponseTopicPartition, *partition.RemoteLookup) {
	if since, known := minVersionForTimestamp(request.Timestamp); !known || req.Version < since {
		return failedOffset(request.Partition, kerr.UnsupportedVersion), nil
	}
	if req.Version == 0 {
		return d.offsetsBefore(req, topic, request, snapshot), nil
	}
	// The isolation level is validated only for consumers.
	if req.ReplicaID == partition.None && (req.IsolationLevel < 0 || req.IsolationLevel > 1) {
		d.logUnexpected("ListOffsets", refusal.New(kerr.UnknownServerError, unknownIsolation))
		return failedOffset(request.Partition, kerr.UnknownServerError), nil
	}
	epoch := request.CurrentLeaderEpoch
	if req.Version < 4 {
		epoch = partition.None
	}
	ts, offset, leaderEpoch, err := d.deps.Replicas.ListOffset(topic, request.Partition, request.Timestamp,
		req.IsolationLevel == 1, req.ReplicaID, epoch, req.Version)
	lookup, _ := err.(*partition.RemoteLookup)
	if err != nil {
		d.logUnexpected("ListOffsets", err)
		err = notLeaderIfExists(snapshot, topic, request.Partition, err)
	}
	found := partition.FoundOffset{Timestamp: ts, Offset: offset, LeaderEpoch: leaderEpoch}
	return offsetRow(req.Version, request.Partition, found, err), lookup
}

// offsetsBefore is the response of version 0 for one partition.
func (d *Dispatcher) offsetsBefore(req *kmsg.ListOffsetsRequest, topic string,
	request *kmsg.ListOffsetsRequestTopicPartition, snapshot *metadata.Snapshot) kmsg.ListOffsetsResponseTopicPartition {
	offsets, err := d.deps.Replicas.OffsetsBefore(topic, request.Partition, request.Timestamp, int(request.MaxNumOffsets), req.ReplicaID)
	if err != nil {
		d.logUnexpected("ListOffsets", err)
		return failedOffset(request.Partition, notLeaderIfExists(snapshot, topic, request.Partition, err))
	}
	to := kmsg.NewListOffsetsResponseTopicPartition()
	to.Partition, to.OldStyleOffsets = request.Partition, offsets
	return to
}

func failedOffset(id int32, err error) kmsg.ListOffsetsResponseTopicPartition {
	to := kmsg.NewListOffsetsResponseTopicPartition()
	to.Partition = id
	to.ErrorCode, _ = errorCodeAndMessage(err)
	to.Timestamp, to.Offset, to.LeaderEpoch = -1, -1, -1
	return to
}
