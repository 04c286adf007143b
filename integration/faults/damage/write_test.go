package damage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
	"barnabas/internal/storage/record"
)

const (
	recordsPerBatch = 3
	replacedKey     = "replaced"
)

// producers holds the producers that write to all but the internal topics.
type producers struct {
	counts          map[string]int32 // the number of partitions of each topic
	idempotent      producer
	transactional   producer
	transactionalID string
}

type producer struct {
	id       int64
	epoch    int16
	sequence int32 // the next sequence number, which is the same in all partitions
	last     map[*partition]*sentBatch
}

type sentBatch struct {
	bytes   []byte
	entries []*entry
	offset  int64 // -1 until it is acknowledged
}

// writeInitialData gives each partition several segments and leader epochs. Partway through, it
// saves the older copy of the victim's log directory.
func (s *testCluster) writeInitialData(t *testing.T) {
	s.createTopics(t)
	s.awaitFullISR(t)
	s.transactionalID = s.idCoordinatedBy(s.find(txnState, 0), "workload")
	s.idempotent, s.transactional = s.newProducer(t, nil), s.newProducer(t, &s.transactionalID)
	s.writeRounds(t, 3)
	s.deleteRecords(t, 1)

	s.victim().Stop(t)
	s.olderCopy = filepath.Join(t.TempDir(), "older")
	require.NoError(t, os.CopyFS(s.olderCopy, os.DirFS(s.victim().Dir)))
	s.start(t, s.victim())
	s.awaitFullISR(t)
	s.writeRounds(t, 2)
	s.compactOneReplica(t)
	s.writeRounds(t, 1)
	s.compactAllReplicas(t)

	s.electPreferred(t)
	s.writeRounds(t, 1)
	s.compactOneReplica(t) // only a second cleaning drops tombstones
	s.writeRounds(t, 1)
	s.deleteRecords(t, 4) // offset 4 is inside a batch of the first segment
	s.append(t)
	s.checkClientReads(t)
	s.requireDroppedTombstones(t)
	for _, p := range s.partitions {
		require.Empty(t, p.faults, p.name())
	}
}

func (s *testCluster) createTopics(t *testing.T) {
	req := kmsg.NewPtrCreateTopicsRequest()
	for topic, ps := range byTopic(s.partitions) {
		rt := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
		configs := map[string]string{"segment.bytes": "4096", "index.interval.bytes": "1",
			"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", topicLag: noCleaning}
		switch topic {
		case plain:
			configs["cleanup.policy"] = "delete"
		case formatV0:
			configs["cleanup.policy"], configs["message.format.version"] = "delete", "0.9.0"
		case formatV1:
			configs["cleanup.policy"], configs["message.format.version"] = "delete", "0.10.2"
		case droppedByPeer, droppedByVictim:
			configs["delete.retention.ms"] = "0"
		}
		if !slices.Contains(internalTopics, topic) {
			configs["segment.bytes"] = "8192"
		}
		for name, value := range configs {
			rt.Configs = append(rt.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
		for _, p := range ps {
			rt.ReplicaAssignment = append(rt.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p.index, Replicas: p.replicas(p.role)})
		}
		req.Topics = append(req.Topics, rt)
	}
	resp, err := req.RequestWith(lane.Patience(t), s.clients[1])
	require.NoError(t, err)
	for _, rt := range resp.Topics {
		if rt.ErrorCode != kerr.RequestTimedOut.Code {
			require.NoError(t, kerr.ErrorForCode(rt.ErrorCode), rt.Topic)
		}
	}
}

// idCoordinatedBy returns a group id or transactional id whose coordinator's partition is p.
func (s *testCluster) idCoordinatedBy(p *partition, prefix string) string {
	hashOn := func(hash int32, text string) int32 { // Java's hashCode
		for _, c := range text {
			hash = 31*hash + c
		}
		return hash
	}
	for n, begun := 0, hashOn(0, prefix); ; n++ {
		suffix := "-" + strconv.Itoa(n)
		if hash := hashOn(begun, suffix); max(hash, -hash)%s.counts[p.topic] == p.index {
			return prefix + suffix
		}
	}
}

// retryAtCoordinator repeats a request about the workload's transactions until it succeeds.
func (s *testCluster) retryAtCoordinator(t *testing.T, what string, ask func(broker int32) error) {
	t.Helper()
	p := s.find(txnState, 0)
	s.retryAtLeaders(t, what, []*partition{p}, func(broker int32, _ []*partition) error {
		p.waiting = nil
		return ask(broker)
	})
	require.Empty(t, p.faults)
}

func (s *testCluster) initProducerID(broker int32, transactionalID *string) (*kmsg.InitProducerIDResponse, error) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = transactionalID, 900_000
	resp, err := request[*kmsg.InitProducerIDResponse](s, broker, req)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

func (s *testCluster) newProducer(t *testing.T, transactionalID *string) (p producer) {
	s.retryAtCoordinator(t, "InitProducerId", func(broker int32) error {
		resp, err := s.initProducerID(broker, transactionalID)
		if err == nil {
			p = producer{id: resp.ProducerID, epoch: resp.ProducerEpoch}
		}
		return err
	})
	return p
}

func (s *testCluster) writeRounds(t *testing.T, n int) {
	for range n {
		for _, commit := range []bool{false, true} {
			s.transaction(t, commit)
			s.writeToCoordinators(t)
		}
	}
}

// append writes one more batch to every partition.
func (s *testCluster) append(t *testing.T) {
	s.writeNextBatches(t, &s.idempotent, false)
	s.writeToCoordinators(t)
}

// transaction writes a batch to each partition, and another producer's batch before the marker.
func (s *testCluster) transaction(t *testing.T, commit bool) {
	p := &s.transactional
	add := &kmsg.AddPartitionsToTxnRequest{TransactionalID: s.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch}
	for topic, ps := range byTopic(s.unfailedPartitions(transactionalTopics...)) {
		rt := kmsg.AddPartitionsToTxnRequestTopic{Topic: topic}
		for _, p := range ps {
			rt.Partitions = append(rt.Partitions, p.index)
		}
		add.Topics = append(add.Topics, rt)
	}
	s.retryAtCoordinator(t, "AddPartitionsToTxn", func(broker int32) error {
		resp, err := request[*kmsg.AddPartitionsToTxnResponse](s, broker, add)
		if err != nil {
			return err
		}
		for _, rt := range resp.Topics {
			for _, rp := range rt.Partitions {
				if rp.ErrorCode != 0 {
					return kerr.ErrorForCode(rp.ErrorCode)
				}
			}
		}
		return nil
	})
	s.writeNextBatches(t, p, !commit)
	s.writeNextBatches(t, &s.idempotent, false)
	s.retryAtCoordinator(t, "EndTxn", func(broker int32) error {
		resp, err := request[*kmsg.EndTxnResponse](s, broker, &kmsg.EndTxnRequest{TransactionalID: s.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit})
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	// Wait for the transaction markers, so that the layout of the segments does not depend on
	// timing.
	s.retryAtCoordinator(t, "waiting for the markers", func(broker int32) error {
		resp, err := request[*kmsg.DescribeTransactionsResponse](s, broker, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{s.transactionalID}})
		if err == nil && !strings.HasPrefix(resp.TransactionStates[0].State, "Complete") {
			return fmt.Errorf("the state is %q", resp.TransactionStates[0].State)
		}
		return err
	})
}

// writeNextBatches writes the producer's next batch to each partition. The last record of each batch
// has the same key as that of the previous batch, and so replaces it. Where tombstones are dropped,
// the idempotent producer's first record deletes a key that it wrote about one segment earlier.
func (s *testCluster) writeNextBatches(t *testing.T, by *producer, aborted bool) {
	by.last = map[*partition]*sentBatch{}
	for _, p := range s.unfailedPartitions(slices.Concat(transactionalTopics, oldFormats)...) {
		options := record.BuilderOptions{}
		if p.magic() == 2 {
			options.Producer = &record.Producer{ID: by.id, Epoch: by.epoch, BaseSequence: by.sequence, Transactional: by == &s.transactional}
		}
		b, sent := record.NewBuilder(options), &sentBatch{offset: -1}
		deletes := by == &s.idempotent && dropsTombstones[p.topic] != 0
		for i := range int32(recordsPerBatch) {
			e := &entry{key: fmt.Sprint(by.id, "-", by.sequence+i), timestamp: time.Now().UnixMilli(), aborted: aborted && p.magic() == 2, epoch: -1}
			e.value = fmt.Sprintf("%s of %s %s", e.key, p.name(), strings.Repeat("v", 400))
			switch {
			case i == recordsPerBatch-1:
				e.key = replacedKey
			case deletes && i == 0:
				e.key, e.value = fmt.Sprint(by.id, "-", by.sequence+1-3*recordsPerBatch), ""
			case deletes:
				e.value += e.value // so that the batch is as large as the others
			}
			var value []byte
			if !e.isTombstone() {
				value = []byte(e.value)
			}
			b.Append(e.timestamp, []byte(e.key), value)
			if p.topic == formatV0 {
				e.timestamp = -1
			}
			sent.entries = append(sent.entries, e)
		}
		var err error
		sent.bytes, err = b.Build()
		require.NoError(t, err)
		by.last[p] = sent
	}
	by.sequence += recordsPerBatch
	s.send(t, by)
}

// send sends the producer's latest batch to each partition. A batch that was acknowledged before
// must get the same offset again. Old formats have no idempotence, so there it is not sent again.
func (s *testCluster) send(t *testing.T, by *producer) {
	due := slices.DeleteFunc(s.unfailedPartitions(), func(p *partition) bool {
		return by.last[p] == nil || p.magic() < 2 && by.last[p].offset >= 0
	})
	s.retryAtLeaders(t, "producing", due, func(broker int32, ps []*partition) error {
		req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000}
		if by == &s.transactional {
			req.TransactionID = &s.transactionalID
		}
		for topic, ps := range byTopic(ps) {
			rt := kmsg.ProduceRequestTopic{Topic: topic}
			for _, p := range ps {
				rt.Partitions = append(rt.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p.index, Records: by.last[p].bytes})
			}
			req.Topics = append(req.Topics, rt)
		}
		resp, err := request[*kmsg.ProduceResponse](s, broker, req)
		if err != nil {
			return err
		}
		for _, rt := range resp.Topics {
			for _, rp := range rt.Partitions {
				p := s.find(rt.Topic, rp.Partition)
				if p.waiting = kerr.ErrorForCode(rp.ErrorCode); p.waiting == nil {
					s.failOnError(p, p.acknowledge(by.last[p], rp.BaseOffset))
				} else if !kerr.IsRetriable(p.waiting) {
					s.failOnError(p, fmt.Errorf("broker %d refused a batch: %w", broker, p.waiting))
				}
			}
		}
		return nil
	})
}

// writeToCoordinators stores a new group and a new transactional id in each of their partitions.
func (s *testCluster) writeToCoordinators(t *testing.T) {
	padding := strings.Repeat("p", 700)
	s.retryAtLeaders(t, "writing to a coordinator", s.unfailedPartitions(offsets, txnState), func(broker int32, ps []*partition) error {
		var requests sync.WaitGroup
		for _, p := range ps {
			requests.Go(func() {
				stored := coordinatorValue{name: s.idCoordinatedBy(p, fmt.Sprint(padding, len(p.stored))), value: int64(77_000 + len(p.stored))}
				if s.variant == cleaned { // a value for the cleaner to remove
					_ = s.store(broker, p, &coordinatorValue{name: stored.name})
				}
				p.waiting = s.store(broker, p, &stored)
				if p.waiting == nil {
					p.stored = append(p.stored, stored)
				}
			})
		}
		requests.Wait()
		return nil
	})
}

// store commits a group's offset, or sets v to what InitProducerId returns for a transactional id.
func (s *testCluster) store(broker int32, p *partition, v *coordinatorValue) error {
	if p.topic == offsets {
		return s.commit(broker, *v)
	}
	resp, err := s.initProducerID(broker, &v.name)
	if err == nil {
		v.value = producerValue(resp.ProducerID, resp.ProducerEpoch)
	}
	return err
}

func producerValue(id int64, epoch int16) int64 { return id<<16 | int64(epoch) }

func (s *testCluster) commit(broker int32, offset coordinatorValue) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = offset.name
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: plain, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset.value, LeaderEpoch: -1}}}}
	resp, err := request[*kmsg.OffsetCommitResponse](s, broker, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (s *testCluster) deleteRecords(t *testing.T, before int64) {
	s.retryAtLeaders(t, "DeleteRecords", s.unfailedPartitions(plain), func(broker int32, ps []*partition) error {
		req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: plain}}}
		for _, p := range ps {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: p.index, Offset: before})
		}
		resp, err := request[*kmsg.DeleteRecordsResponse](s, broker, req)
		if err != nil {
			return err
		}
		for _, rp := range resp.Topics[0].Partitions {
			p := s.find(plain, rp.Partition)
			p.waiting, p.start = kerr.ErrorForCode(rp.ErrorCode), before
		}
		return nil
	})
}
