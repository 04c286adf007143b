package api

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate/admin"
)

// Produce, key 0, versions 0 to 11. Changes by version:
//
//	0  message format 0: any number of messages, or one compressed wrapper message
//	1  throttle time
//	2  log append time; messages of format 1
//	3  transactional id; records are batches of format 2, one per partition
//	4  KAFKA_STORAGE_ERROR may be returned
//	5  log start offset in the response
//	7  zstd
//	8  per-record errors and an error message in the response
//	9  flexible encoding
//	10 the current leader and its address accompany NOT_LEADER_OR_FOLLOWER (KIP-951)
//	11 errors from verifying a transaction's first write are returned unchanged (KIP-890)
//
// With acks=0 there is no response, whatever happens; if something failed the
// connection is closed, which is the only sign such a client can see.
//
// A transaction's first records wait until its coordinator has confirmed that the partition is in
// the transaction (produce_verify.go).
func (d *Dispatcher) produce(c *call, req *kmsg.ProduceRequest) {
	op := &produceCall{d: d, call: c, version: req.Version, acks: req.Acks, size: int64(len(c.Frame))}
	op.request.Acks = req.Acks
	op.request.Timeout = millis(req.TimeoutMillis)
	op.request.TransactionalID = req.TransactionID
	op.request.Version = req.Version
	op.request.Origin = commitlog.Client
	op.request.Pipelined = c.Pipelined
	op.request.Refusals = op
	op.request.Partitions = producePartitions(op.onePartition[:0], req)
	if err := op.check(); err != nil {
		op.refuse(err)
		return
	}
	if op.acceptedPartitions == 0 {
		op.done(op.refusedResults())
		return
	}
	if d.produceQueues.empty() || !d.produceQueues.queue(c.Conn, op.appendInOrder) {
		op.appendInOrder()
	}
}

// appendInOrder continues the request once all earlier produce requests of its connection are
// appended. It reports whether the connection's later produce requests must wait for this one.
func (op *produceCall) appendInOrder() (holds bool) {
	if op.producer != nil {
		op.refuseIfLate()
	}
	first := op.partitionsToVerify()
	if len(first) == 0 {
		op.append()
		return false
	}
	op.Conn.LeaveLoops()
	op.d.produceQueues.hold(op.Conn)
	op.verifyWithCoordinator(first, func() {
		op.refuseIfLate()
		op.append()
		op.d.produceQueues.release(op.Conn)
	})
	return true
}

func (op *produceCall) append() {
	op.oddTimestamp = op.findOddTimestamp()
	op.markOvertaking()
	op.d.deps.Replicas.Produce(&op.request, op.done)
	op.FreeFrame() // the records are in the log; only the wait for replication may remain
}

// produceCall is a produce request in progress.
type produceCall struct {
	*call
	d                  *Dispatcher
	version            int16
	acks               int16
	acceptedPartitions int
	size               int64         // bytes of the whole request, for quotas
	producer           *txn.Producer // the transactional producer of the records; nil if there is none
	oddTimestamp       *oddTimestamp
	firstBatches       []int       // the indexes of the partitions that get the first batch of a producer id
	heads              []batchHead // of each partition
	// These save most requests their allocations.
	oneHead      [1]batchHead
	onePartition [1]partition.ProducePartition
	request      partition.ProduceRequest
}

// producePartitions lists the partitions in request order, grouped by topic. If a partition appears
// twice the last entry wins, since Kafka treats the request as a map. The result uses spare if it fits.
func producePartitions(spare []partition.ProducePartition, req *kmsg.ProduceRequest) []partition.ProducePartition {
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	parts := slices.Grow(spare, n)
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			parts = append(parts, partition.ProducePartition{Topic: t.Topic, Partition: t.Partitions[j].Partition, Records: t.Partitions[j].Records})
		}
	}
	if n > 1 && mayRepeatPartitions(req) {
		return withoutDuplicates(parts)
	}
	return parts
}

func withoutDuplicates(parts []partition.ProducePartition) []partition.ProducePartition {
	at := make(map[topicref.TopicPartition]int, len(parts))
	topicAt := make(map[string][]partition.ProducePartition)
	var topics []string
	for _, p := range parts {
		tp := topicref.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		if i, twice := at[tp]; twice {
			topicAt[p.Topic][i] = p
			continue
		}
		if topicAt[p.Topic] == nil {
			topics = append(topics, p.Topic)
		}
		at[tp] = len(topicAt[p.Topic])
		topicAt[p.Topic] = append(topicAt[p.Topic], p)
	}
	parts = parts[:0]
	for _, topic := range topics {
		parts = append(parts, topicAt[topic]...)
	}
	return parts
}

// mayRepeatPartitions is a cheap check for possible duplicates.
func mayRepeatPartitions(req *kmsg.ProduceRequest) bool {
	ascending := true
	for i := range req.Topics {
		t := &req.Topics[i]
		partitionsAscend := true
		var seen partitionSet
		for j := range t.Partitions {
			partitionsAscend = partitionsAscend && (j == 0 || t.Partitions[j-1].Partition < t.Partitions[j].Partition)
			if seen.add(t.Partitions[j].Partition) && !partitionsAscend {
				return true
			}
		}
		if ascending = ascending && (i == 0 || req.Topics[i-1].Topic < t.Topic); ascending {
			continue
		}
		if i >= maxTopicsForLinearSearch || slices.ContainsFunc(req.Topics[:i], func(o kmsg.ProduceRequestTopic) bool { return o.Topic == t.Topic }) {
			return true
		}
	}
	return false
}

// check sets the errors of partitions whose records must not be appended. A partition that is in
// the metadata but not hosted here is left for the replica manager to reject. The returned error
// fails the whole request: malformed batches, or transactional records without a transactional id
// or without permission to write to it.
func (op *produceCall) check() error {
	snapshot := op.d.deps.Metadata.Load()
	internalAllowed := op.clientID() == adminClientID || !validAcks(op.acks)
	permissions := op.d.topicPermissions(op.call, kmsg.ACLOperationWrite)
	ownsTransaction := false
	op.heads = slices.Grow(op.oneHead[:0], len(op.request.Partitions))[:len(op.request.Partitions)]
	op.readSequences()
	for i := range op.request.Partitions {
		p := &op.request.Partitions[i]
		seen, err := scanEntries(p.Records)
		if err != nil {
			return err
		}
		op.heads[i].timestamp = firstTimestamp(p.Records)
		op.heads[i].records = seen.records
		if seen.transactional && !ownsTransaction {
			if id := op.request.TransactionalID; id == nil || !op.d.mayTransaction(op.call, kmsg.ACLOperationWrite, *id) {
				return kerr.TransactionalIDAuthorizationFailed
			}
			ownsTransaction = true
		}
		switch {
		case !permissions.allow(p.Topic):
			p.Err = kerr.TopicAuthorizationFailed
		case snapshot.Partition(p.Topic, p.Partition) == nil:
			p.Err = kerr.UnknownTopicOrPartition
		default:
			p.Err = seen.checkForVersion(op.version)
			if p.Err == nil && topicref.OfCoordinator(p.Topic) && !internalAllowed {
				p.Err = kerr.InvalidTopicException
			}
		}
		if p.Err == nil && seen.transactional {
			if err := op.setTransactionalProducer(seen.producer); err != nil {
				return err
			}
		}
		if p.Err == nil {
			op.acceptedPartitions++
		}
		if seen.firstBatch {
			op.firstBatches = append(op.firstBatches, i)
		}
	}
	return nil
}

// setTransactionalProducer records the transactional producer of the records. It fails if the
// request already has records of another producer.
func (op *produceCall) setTransactionalProducer(p txn.Producer) error {
	if op.producer != nil && *op.producer != p {
		return kerr.InvalidProducerIDMapping
	}
	op.producer = &p
	return nil
}

// adminClientID is the client id under which Kafka's own tools may write to
// internal topics.
const adminClientID = "__admin_client"

func validAcks(acks int16) bool { return acks >= -1 && acks <= 1 }

func (op *produceCall) refusedResults() []partition.ProduceResult {
	results := make([]partition.ProduceResult, len(op.request.Partitions))
	for i := range results {
		p := &op.request.Partitions[i]
		results[i] = failedProduce(p.Topic, p.Partition, p.Err)
	}
	return results
}

// refuse responds to every partition with err and its message.
func (op *produceCall) refuse(err error) {
	for i := range op.request.Partitions {
		op.request.Partitions[i].Err = err
	}
	op.done(op.refusedResults())
}

func failedProduce(topic string, id int32, err error) partition.ProduceResult {
	return partition.ProduceResult{
		Topic: topic, Partition: id, Err: err,
		BaseOffset: partition.None, LogAppendTime: partition.None, LogStartOffset: partition.None,
		LeaderID: partition.None, LeaderEpoch: partition.None,
	}
}

func (op *produceCall) done(results []partition.ProduceResult) {
	for i := range results {
		r := &results[i]
		if r.Err == nil {
			continue
		}
		op.d.logUnexpected("produce", r.Err)
		r.Err = notLeaderIfExists(op.d.deps.Metadata.Load(), r.Topic, r.Partition, r.Err)
		if returned := (*admin.Error)(nil); errors.As(r.Err, &returned) {
			r.ErrorMessage = returned.Message
		}
	}
	op.noteOutcomes(results)
	op.countWrites(results)
	op.countNewProducers(results)
	op.countProduceErrors(results)
	throttleMs := op.countProduced()
	if op.acks == 0 {
		op.finishWithoutResponse(results)
		return
	}
	e := produceEncoder{version: op.version, flexible: op.version >= 9, throttleMs: throttleMs, dst: wire.GetBuffer(128)}
	if op.version >= 10 {
		e.leaders = op.d.currentLeaders(results, op.Conn.Listener)
	}
	op.Reply(wire.Pooled(e.encode(op.header.CorrelationID, results)))
}

func (op *produceCall) finishWithoutResponse(results []partition.ProduceResult) {
	for i := range results {
		if r := &results[i]; r.Err != nil {
			op.Close(fmt.Errorf("produce with acks=0 to %s-%d: %w", r.Topic, r.Partition, r.Err))
			return
		}
	}
	op.NoReply()
}

// leaders are the leader endpoints that accompany NOT_LEADER_OR_FOLLOWER (KIP-951).
type leaders []kmsg.ProduceResponseBroker

// currentLeaders adds the current leader to each NOT_LEADER_OR_FOLLOWER result and returns the
// leaders' endpoints. It uses the metadata unless the partition knows a newer leader.
func (d *Dispatcher) currentLeaders(results []partition.ProduceResult, listener string) leaders {
	var found leaders
	var snapshot *metadata.Snapshot
	for i := range results {
		r := &results[i]
		if r.Err == nil || !errors.Is(r.Err, kerr.NotLeaderForPartition) || d.cfg.MetadataOutdated() {
			continue
		}
		if snapshot == nil {
			snapshot = d.deps.Metadata.Load()
		}
		r.LeaderID, r.LeaderEpoch = currentLeader(snapshot, r.Topic, r.Partition, r.LeaderID, r.LeaderEpoch)
		if e, b := brokerEndpoint(snapshot, r.LeaderID, listener); b != nil && !found.has(b.ID) {
			to := kmsg.NewProduceResponseBroker()
			to.NodeID, to.Host, to.Port, to.Rack = b.ID, e.Host, e.Port, b.Rack
			found = append(found, to)
		}
	}
	return found
}

func (l leaders) has(id int32) bool {
	for i := range l {
		if l[i].NodeID == id {
			return true
		}
	}
	return false
}

// produceEncoder encodes Produce responses of versions 0 to 11 without building kmsg structs,
// because this is the hottest path. A test compares its output with kmsg's.
type produceEncoder struct {
	version  int16
	flexible bool
	leaders  leaders

	throttleMs int32
	dst        []byte
}

func (e *produceEncoder) encode(correlationID int32, results []partition.ProduceResult) []byte {
	e.dst = append(e.dst, 0, 0, 0, 0)
	e.int32(correlationID)
	if e.flexible {
		e.dst = append(e.dst, 0)
	}
	e.length(topicCount(results))
	for i := 0; i < len(results); {
		n := leadingSameTopicCount(results[i:])
		e.topic(results[i : i+n])
		i += n
	}
	if e.version >= 1 {
		e.int32(e.throttleMs)
	}
	if e.flexible {
		e.appendLeadersTag()
	}
	binary.BigEndian.PutUint32(e.dst, uint32(len(e.dst)-4))
	return e.dst
}

func topicCount(results []partition.ProduceResult) (n int) {
	for i := 0; i < len(results); i += leadingSameTopicCount(results[i:]) {
		n++
	}
	return n
}

// leadingSameTopicCount returns how many results at the start of the slice have the same topic.
func leadingSameTopicCount(results []partition.ProduceResult) int {
	n := 1
	for n < len(results) && results[n].Topic == results[0].Topic {
		n++
	}
	return n
}

func (e *produceEncoder) topic(results []partition.ProduceResult) {
	e.string(results[0].Topic)
	e.length(len(results))
	for i := range results {
		e.partition(&results[i])
	}
	e.noTags()
}

func (e *produceEncoder) partition(r *partition.ProduceResult) {
	errorCode, _ := errorCodeAndMessage(r.Err)
	var message *string // set only for records that the log rejected
	if r.ErrorMessage != "" {
		message = &r.ErrorMessage
	}
	e.int32(r.Partition)
	e.dst = binary.BigEndian.AppendUint16(e.dst, uint16(errorCode))
	e.int64(r.BaseOffset)
	if e.version >= 2 {
		e.int64(r.LogAppendTime)
	}
	if e.version >= 5 {
		e.int64(r.LogStartOffset)
	}
	if e.version >= 8 {
		e.length(len(r.RecordErrors))
		for i := range r.RecordErrors {
			e.int32(r.RecordErrors[i].BatchIndex)
			e.nullable(wire.ShortMessage(&r.RecordErrors[i].Message))
			e.noTags()
		}
		e.nullable(wire.ShortMessage(message))
	}
	if !e.flexible {
		return
	}
	if e.version >= 10 && r.Err != nil && (r.LeaderID != partition.None || r.LeaderEpoch != partition.None) {
		e.dst = append(e.dst, 1, 0, 9) // one tag: number 0, 9 bytes
		e.int32(r.LeaderID)
		e.int32(r.LeaderEpoch)
		e.dst = append(e.dst, 0)
		return
	}
	e.noTags()
}

func (e *produceEncoder) appendLeadersTag() {
	if len(e.leaders) == 0 {
		e.noTags()
		return
	}
	inner := produceEncoder{version: e.version, flexible: true}
	inner.length(len(e.leaders))
	for i := range e.leaders {
		l := &e.leaders[i]
		inner.int32(l.NodeID)
		inner.string(l.Host)
		inner.int32(l.Port)
		inner.nullable(l.Rack)
		inner.noTags()
	}
	e.dst = append(e.dst, 1, 0)
	e.dst = binary.AppendUvarint(e.dst, uint64(len(inner.dst)))
	e.dst = append(e.dst, inner.dst...)
}

func (e *produceEncoder) int32(v int32) { e.dst = binary.BigEndian.AppendUint32(e.dst, uint32(v)) }

func (e *produceEncoder) int64(v int64) { e.dst = binary.BigEndian.AppendUint64(e.dst, uint64(v)) }

func (e *produceEncoder) noTags() {
	if e.flexible {
		e.dst = append(e.dst, 0)
	}
}

func (e *produceEncoder) length(n int) {
	if e.flexible {
		e.dst = binary.AppendUvarint(e.dst, uint64(n)+1)
		return
	}
	e.int32(int32(n))
}

func (e *produceEncoder) string(s string) {
	if e.flexible {
		e.dst = binary.AppendUvarint(e.dst, uint64(len(s))+1)
	} else {
		e.dst = binary.BigEndian.AppendUint16(e.dst, uint16(len(s)))
	}
	e.dst = append(e.dst, s...)
}

func (e *produceEncoder) nullable(s *string) {
	switch {
	case s != nil:
		e.string(*s)
	case e.flexible:
		e.dst = append(e.dst, 0)
	default:
		e.dst = append(e.dst, 0xff, 0xff)
	}
}
