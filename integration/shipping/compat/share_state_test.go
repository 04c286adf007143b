package compat

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/sharestate"
)

// These are version 1 of what share groups store. Every later release must read them.
const (
	shareSnapshotKeyV1 = "00000007776f726b6572730000000000000000000000000000000700000002"
	shareSnapshotV1    = "" +
		"0000000000030000000100000004000000000000000a000001a1ee565e00000001a229f1280005000000000000000a000000000000000b00" +
		"000200000000000000000c000000000000000c02000100000000000000000d000000000000000d03000500000000000000000e0000000000" +
		"00000f0400010002000400000003d18401140000000200000000000000050000000000000001"
	shareUpdateKeyV1 = "00010007776f726b6572730000000000000000000000000000000700000002"
	shareUpdateV1    = "" +
		"00000000000300000004000000000000000a05000000000000000a000000000000000b00000200000000000000000c000000000000000c02" +
		"000100000000000000000d000000000000000d03000500000000000000000e000000000000000f0400010002000400000003d18401140000" +
		"000200000000000000050000000000000001"
	// Since 1.3.0, an update may have the tag of losses.
	shareUpdateWithLosses = "" +
		"00000000000000000000000000000000000a0103000400000000d18401140000000000000000000000000000000000000000d28401280000" +
		"0000000000010000000000000002000000000000000300000000000000040000000000000005"
	groupConfigsV1 = `{"version":1,"config":{"errors.deadletterqueue.topic.name":"dlq.jobs","share.delivery.count.limit":"10"}}`
)

func TestVersion1OfTheShareStateIsWrittenAndRead(t *testing.T) {
	key := sharestate.Key{Group: "workers", TopicID: [16]byte{15: 7}, Partition: 2}
	update := sharestate.State{SnapshotEpoch: 3, LeaderEpoch: 4, Start: 10, LogEpoch: 2, Dead: 5, Unsent: 1, Ranges: []sharestate.Range{
		{First: 10, Last: 11, State: sharestate.Available, Count: 2},
		{First: 12, Last: 12, State: sharestate.Acknowledged, Count: 1},
		{First: 13, Last: 13, State: sharestate.Archiving, Count: 5},
		{First: 14, Last: 15, State: sharestate.Archived, Count: 1},
	}}
	snapshot := update
	snapshot.StateEpoch = 1
	snapshot.CreateMs = 1795000000000
	snapshot.WriteMs = 1796000000000
	const finished int64 = 3
	for _, c := range []struct {
		kind       sharestate.RecordType
		state      sharestate.State
		key, value string
	}{
		{sharestate.Snapshot, snapshot, shareSnapshotKeyV1, shareSnapshotV1},
		{sharestate.Update, update, shareUpdateKeyV1, shareUpdateV1},
	} {
		assert.Equal(t, c.key, hex.EncodeToString(sharestate.EncodeKey(c.kind, key)))
		assert.Equal(t, c.value, hex.EncodeToString(sharestate.EncodeValue(c.kind, &c.state, finished)))

		kind, readKey, err := sharestate.DecodeKey(unhex(t, c.key))
		require.NoError(t, err)
		assert.Equal(t, c.kind, kind)
		assert.Equal(t, key, readKey)
		state, readFinished, err := sharestate.DecodeValue(kind, unhex(t, c.value))
		require.NoError(t, err)
		assert.Equal(t, c.state, state)
		assert.Equal(t, finished, readFinished)
	}
}

func TestTheLossesOfAShareStateAreWrittenAndRead(t *testing.T) {
	update := sharestate.State{Start: 10, Losses: sharestate.Losses{Expired: 1, ExpiredMs: 2, Dropped: 3, DroppedMs: 4, Floor: 5}}
	assert.Equal(t, shareUpdateWithLosses, hex.EncodeToString(sharestate.EncodeValue(sharestate.Update, &update, 0)))
	read, _, err := sharestate.DecodeValue(sharestate.Update, unhex(t, shareUpdateWithLosses))
	require.NoError(t, err)
	assert.Equal(t, update, read)
}

func unhex(t *testing.T, text string) []byte {
	data, err := hex.DecodeString(text)
	require.NoError(t, err)
	return data
}

func TestAQueueThatHasLostRecordsGoesOnInTheRelease(t *testing.T) {
	stopsSince(t, newest().name, func(t *testing.T, old *release, current tree, signal syscall.Signal) {
		q := startQueue(t, current)
		q.produce(t, "jobs", 0, 2)
		q.end = 2
		q.must(t, current, "topic", "delete-records", "jobs", "--before-offset", "2", "--yes")
		q.work(current)
		described := current.run(t, []string{"BARNABAS_BOOTSTRAP=" + q.Bootstrap()}, "", "group", "describe", "workers")
		require.Contains(t, described.stdout, "2 expired")
		stopWith(t, q.broker, signal)
		startAs(t, q.broker, old.tree)
		q.work(old.tree)
	})
}

// Each version in turn finds the queue as the previous one has left it, and adds three jobs: one is
// accepted, one rejected and one released. Offset 0 is always released, so that the start offset
// stays below the finished jobs.
func TestAQueueGoesOnAfterASwap(t *testing.T) {
	stopsSince(t, "1.2.0", func(t *testing.T, old *release, current tree, signal syscall.Signal) {
		q := startQueue(t, old.tree)
		q.work(old.tree)
		for _, s := range old.swaps(current) {
			stopWith(t, q.broker, signal)
			startAs(t, q.broker, s.to)
			q.verifyLetters(s.to)
			q.work(s.to)
		}
	})
}

// queue is the share group "workers" on the topic "jobs" of one broker.
type queue struct {
	mixedCluster
	t       *testing.T
	broker  *cluster.Broker
	topicID [16]byte
	end     int
	waiting map[int64]int16 // the next delivery count of each unfinished offset
	dead    []int64
}

func startQueue(t *testing.T, version tree) *queue {
	c := startSmallClusterWith(t, version, 1, map[string]string{
		"group.coordinator.rebalance.protocols": "classic,consumer,share", "share.coordinator.state.topic.num.partitions": "1",
		"share.coordinator.state.topic.replication.factor": "1", "share.coordinator.state.topic.min.isr": "1",
		"group.share.record.lock.duration.ms": "600000", "group.share.max.record.lock.duration.ms": "600000",
	})
	q := &queue{mixedCluster: c, t: t, broker: c.Brokers[0], waiting: map[int64]int16{}}
	c.createOn(t, "jobs", nil, q.broker)
	c.createOn(t, "dlq.jobs", []string{"errors.deadletterqueue.group.enable=true"}, q.broker)
	q.topicID = metadataOf(t, q.broker, "jobs").Topics[0].TopicID
	c.must(t, version, "config", "set", "group", "workers", "errors.deadletterqueue.topic.name=dlq.jobs", "share.delivery.count.limit=10")
	c.must(t, version, "group", "reset", "workers", "--share", "--topic", "jobs", "--to-earliest")
	return q
}

// work expects exactly the unfinished jobs, with their delivery counts. They include the dead letter
// of the previous turn, which is sent back now, and no earlier one.
func (q *queue) work(version tree) {
	t := q.t
	if len(q.dead) > 0 {
		q.must(t, version, "group", "redrive", "workers", "--yes")
		q.waiting[int64(q.end)] = 1
		q.end++
	}
	released, accepted, rejected := int64(q.end), int64(q.end+1), int64(q.end+2)
	newMixedCluster(t, q.Cluster).produce(t, "jobs", q.end, q.end+3)
	q.end += 3
	for _, offset := range []int64{released, accepted, rejected} {
		q.waiting[offset] = 1
	}

	member := q.join()
	require.Equal(t, q.waiting, member.fetchUpTo(rejected), "delivery counts by offset, on %s", version.name)
	statuses := map[int64]kgo.AckStatus{}
	for offset := range q.waiting {
		statuses[offset] = kgo.AckRelease
		q.waiting[offset]++
	}
	statuses[accepted] = kgo.AckAccept
	statuses[rejected] = kgo.AckReject
	member.acknowledge(statuses)
	delete(q.waiting, accepted)
	delete(q.waiting, rejected)
	q.dead = append(q.dead, rejected)

	// A kill before the record is stored as archived would rightly repeat its letter.
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		described := version.run(t, []string{"BARNABAS_BOOTSTRAP=" + q.Bootstrap()}, "", "group", "describe", "workers")
		assert.Regexp(try, fmt.Sprintf(`lag +%d\b`, len(q.waiting)), described.stdout)
	})
	q.verifyLetters(version)
	q.verifyConfigs(version)
}

// verifyLetters expects a letter for each rejected job, of which all but the last are sent back.
func (q *queue) verifyLetters(version tree) {
	t := q.t
	type letter struct {
		Offset  int64
		Handled bool
	}
	var want []letter
	consumer := newClient(t, q.Seeds(), kgo.ConsumeTopics("dlq.jobs"), kgo.FetchMaxWait(pace))
	defer consumer.Close()
	for i, offset := range q.dead {
		want = append(want, letter{Offset: offset, Handled: i < len(q.dead)-1})
		var fetches kgo.Fetches
		for ctx := lane.Patience(t); fetches.Empty(); {
			fetches = consumer.PollRecords(ctx, 1)
			require.NoError(t, fetches.Err())
		}
		headers := map[string]string{}
		for _, h := range fetches.Records()[0].Headers {
			headers[h.Key] = string(h.Value)
		}
		assert.Subset(t, headers, map[string]string{
			"__dlq.errors.topic": "jobs", "__dlq.errors.partition": "0", "__dlq.errors.offset": fmt.Sprint(offset),
			"__dlq.errors.group": "workers", "__dlq.errors.delivery.count": "1", "__dlq.errors.message": "Offset rejected by client.",
		})
	}
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		var listed struct{ Letters []letter }
		version.tool(t, try, q.broker, "group dead-letters workers", &listed, 0)
		assert.ElementsMatch(try, want, listed.Letters)
	}, "the dead letters, on %s", version.name)
}

// verifyConfigs also has the version write the group's znode.
func (q *queue) verifyConfigs(version tree) {
	t := q.t
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		got := version.run(t, []string{"BARNABAS_BOOTSTRAP=" + q.Bootstrap()}, "", "config", "get", "group", "workers")
		assert.Regexp(try, `share.delivery.count.limit +10 +group`, got.stdout)
	})
	q.must(t, version, "config", "set", "group", "workers", "share.delivery.count.limit=9")
	q.must(t, version, "config", "set", "group", "workers", "share.delivery.count.limit=10")
	assert.JSONEq(t, groupConfigsV1, znode(t, cluster.ConnectZooKeeper(t, q.ZooKeeper), "/config/groups/workers"))
}

// shareMember sends its own requests. A stock client fetches ahead, which changes delivery counts.
type shareMember struct {
	*queue
	id    string
	to    *kgo.Broker
	epoch int32 // of the share session
}

func (q *queue) join() *shareMember {
	m := &shareMember{queue: q, id: fmt.Sprint("member-", q.end), to: newClient(q.t, q.Seeds(), kgo.ConnIdleTimeout(5*patience)).Broker(q.broker.ID)}
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: m.id, SubscribedTopicNames: []string{"jobs"}}
	cluster.Eventually(q.t, patience, func(try *assert.CollectT) {
		resp, err := req.RequestWith(q.t.Context(), m.to)
		require.NoError(try, err)
		require.NoError(try, kerr.ErrorForCode(resp.ErrorCode))
	})
	return m
}

// fetchUpTo acquires records until it has an offset, and returns their delivery counts.
func (m *shareMember) fetchUpTo(last int64) map[int64]int16 {
	counts := map[int64]int16{}
	req := &kmsg.ShareFetchRequest{GroupID: new("workers"), MemberID: &m.id, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}}
	for ctx := lane.Patience(m.t); counts[last] == 0; m.epoch++ {
		req.ShareSessionEpoch = m.epoch
		resp, err := req.RequestWith(ctx, m.to)
		require.NoError(m.t, err, "acquired so far: %v", counts)
		require.NoError(m.t, kerr.ErrorForCode(resp.ErrorCode))
		for _, topic := range resp.Topics {
			for _, r := range topic.Partitions[0].AcquiredRecords {
				for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
					counts[offset] = r.DeliveryCount
				}
			}
		}
	}
	return counts
}

// acknowledge also ends the share session.
func (m *shareMember) acknowledge(statuses map[int64]kgo.AckStatus) {
	var partition kmsg.ShareAcknowledgeRequestTopicPartition
	for _, offset := range slices.Sorted(maps.Keys(statuses)) {
		partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(statuses[offset])},
		})
	}
	req := &kmsg.ShareAcknowledgeRequest{GroupID: new("workers"), MemberID: &m.id, ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{partition}}}}
	resp, err := req.RequestWith(lane.Patience(m.t), m.to)
	require.NoError(m.t, err)
	require.Len(m.t, resp.Topics, 1)
	require.NoError(m.t, errors.Join(kerr.ErrorForCode(resp.ErrorCode), kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)))
}
