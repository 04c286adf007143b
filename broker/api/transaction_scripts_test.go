package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/txn"
	"barnabas/internal/storage/record"
)

// transactionScripts are the scripts by name, which is also the prefix of their transactional ids.
// They are run and compared like the group scripts. Producer ids are named in order of appearance.
var transactionScripts = map[string]func(*txnRun){
	"life":     txnLifecycleScript,
	"fencing":  txnFencingScript,
	"refusals": txnRefusalsScript,
	"verify":   txnVerifyScript,
	"markers":  txnMarkersScript,
	"listed":   txnListedScript,
}

type txnRun struct {
	*groupRun
	producers map[string]string
}

var (
	producerID = regexp.MustCompile(`"ProducerID":([0-9]+)`)
	clock      = regexp.MustCompile(`"(StartTimestamp|LastTimestamp)":[0-9]{10,}`)
)

func (p *txnRun) normalizeIDsAndTimes(text string) string {
	text = producerID.ReplaceAllStringFunc(text, func(s string) string {
		id := s[len(`"ProducerID":`):]
		if p.producers[id] == "" {
			p.producers[id] = fmt.Sprintf(`"<producer %d>"`, len(p.producers)+1)
		}
		return `"ProducerID":` + p.producers[id]
	})
	return clock.ReplaceAllString(text, `"$1":1`)
}

// request sends a request, and records it with its response.
func (p *txnRun) request(version int16, req kmsg.Request) kmsg.Response {
	req.SetVersion(version)
	p.write("> ", version, req)
	resp := p.requestUnrecorded(version, req)
	if resp == nil {
		p.text.WriteString("< closed\n")
		return nil
	}
	p.write("< ", version, p.inOrder(resp))
	return resp
}

func (p *txnRun) write(way string, version int16, message any) {
	b, err := json.Marshal(message)
	require.NoError(p.t, err)
	key := message.(interface{ Key() int16 }).Key()
	fmt.Fprintf(&p.text, "%s%s v%d %s\n", way, kmsg.NameForKey(key), version, p.normalizeIDsAndTimes(port.ReplaceAllString(string(b), `"Port":1`)))
}

func (p *txnRun) requestUnrecorded(version int16, req kmsg.Request) kmsg.Response {
	req.SetVersion(version)
	select {
	case resp := <-p.on.request("a", req):
		return resp
	case <-time.After(time.Minute):
		p.t.Fatalf("no response after\n%s", p.text.String())
		return nil
	}
}

// inOrder sorts a response's unordered lists, and drops the transactions of other scripts.
func (p *txnRun) inOrder(resp kmsg.Response) kmsg.Response {
	switch r := resp.(type) {
	case *kmsg.AddPartitionsToTxnResponse:
		sortBy(r.Topics, func(t kmsg.AddPartitionsToTxnResponseTopic) string { return t.Topic })
		for i := range r.Topics {
			sortBy(r.Topics[i].Partitions, func(p kmsg.AddPartitionsToTxnResponseTopicPartition) int32 { return p.Partition })
		}
		sortBy(r.Transactions, func(t kmsg.AddPartitionsToTxnResponseTransaction) string { return t.TransactionalID })
		for i := range r.Transactions {
			topics := r.Transactions[i].Topics
			sortBy(topics, func(t kmsg.AddPartitionsToTxnResponseTransactionTopic) string { return t.Topic })
			for j := range topics {
				sortBy(topics[j].Partitions, func(p kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int32 { return p.Partition })
			}
		}
	case *kmsg.WriteTxnMarkersResponse:
		for i := range r.Markers {
			topics := r.Markers[i].Topics
			sortBy(topics, func(t kmsg.WriteTxnMarkersResponseMarkerTopic) string { return t.Topic })
			for j := range topics {
				sortBy(topics[j].Partitions, func(p kmsg.WriteTxnMarkersResponseMarkerTopicPartition) int32 { return p.Partition })
			}
		}
	case *kmsg.TxnOffsetCommitResponse:
		sortBy(r.Topics, func(t kmsg.TxnOffsetCommitResponseTopic) string { return t.Topic })
	case *kmsg.DescribeTransactionsResponse:
		for i := range r.TransactionStates {
			topics := r.TransactionStates[i].Topics
			sortBy(topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) string { return t.Topic })
			for j := range topics {
				slices.Sort(topics[j].Partitions)
			}
		}
	case *kmsg.ListTransactionsResponse:
		r.TransactionStates = slices.DeleteFunc(r.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
			return !strings.HasPrefix(s.TransactionalID, "listed")
		})
		sortBy(r.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) string { return s.TransactionalID })
	case *kmsg.DescribeProducersResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				list := &r.Topics[i].Partitions[j].ActiveProducers
				*list = slices.DeleteFunc(*list, func(s kmsg.DescribeProducersResponseTopicPartitionActiveProducer) bool {
					return p.producers[strconv.FormatInt(s.ProducerID, 10)] == ""
				})
				sortBy(*list, func(s kmsg.DescribeProducersResponseTopicPartitionActiveProducer) int64 { return s.ProducerID })
			}
		}
	}
	return resp
}

func initProducerIDOf(id string, timeoutMs int32, present *txn.Producer) *kmsg.InitProducerIDRequest {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, timeoutMs
	if present != nil {
		req.ProducerID, req.ProducerEpoch = present.ID, present.Epoch
	}
	return req
}

func addPartitionsOf(id string, by txn.Producer, topic string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = id, by.ID, by.Epoch
	t := kmsg.NewAddPartitionsToTxnRequestTopic()
	t.Topic, t.Partitions = topic, partitions
	req.Topics = append(req.Topics, t)
	return req
}

func verifyOf(id string, by txn.Producer, verifyOnly bool, topic string, partitions ...int32) kmsg.AddPartitionsToTxnRequestTransaction {
	t := kmsg.NewAddPartitionsToTxnRequestTransaction()
	t.TransactionalID, t.ProducerID, t.ProducerEpoch, t.VerifyOnly = id, by.ID, by.Epoch, verifyOnly
	t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic, Partitions: partitions})
	return t
}

func addOffsetsOf(id string, by txn.Producer, group string) *kmsg.AddOffsetsToTxnRequest {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = id, by.ID, by.Epoch, group
	return req
}

func txnCommitOf(id string, by txn.Producer, group, topic string, offset int64) *kmsg.TxnOffsetCommitRequest {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group, req.Generation = id, by.ID, by.Epoch, group, -1
	t := kmsg.NewTxnOffsetCommitRequestTopic()
	t.Topic = topic
	o := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	o.Offset, o.LeaderEpoch, o.Metadata = offset, -1, new("m")
	t.Partitions = append(t.Partitions, o)
	req.Topics = append(req.Topics, t)
	return req
}

func endTxnOf(id string, by txn.Producer, commit bool) *kmsg.EndTxnRequest {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = id, by.ID, by.Epoch, commit
	return req
}

func producersOf(topic string, partitions ...int32) *kmsg.DescribeProducersRequest {
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: partitions})
	return req
}

func transactionsOf(ids ...string) *kmsg.DescribeTransactionsRequest {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = ids
	return req
}

// initProducer returns a producer with a new transactional id.
func (p *txnRun) initProducer(id string) txn.Producer {
	r := p.request(5, initProducerIDOf(id, 60_000, nil)).(*kmsg.InitProducerIDResponse)
	return txn.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
}

// send produces one batch. The transcript omits the batch's bytes, because they contain a generated
// producer id.
func (p *txnRun) send(version int16, id *string, o record.Producer, control bool, topic string, partition int32, values ...string) {
	b := record.NewBuilder(record.BuilderOptions{Producer: &o, Control: control})
	for _, v := range values {
		b.Append(goldenTime, []byte("k"), []byte(v))
	}
	batch, err := b.Build()
	require.NoError(p.t, err)
	req := produceOne(-1, topic, partition, batch)
	req.TransactionID = id
	req.Version = version
	fmt.Fprintf(&p.text, "> Produce v%d %s-%d %v epoch %d sequence %d transactional %v control %v\n", version, topic, partition, values, o.Epoch, o.BaseSequence, o.Transactional, control)
	p.write("< ", version, p.requestUnrecorded(version, req))
}

func (p *txnRun) produce(id string, by txn.Producer, sequence int32, topic string, partition int32, values ...string) {
	p.send(11, &id, record.Producer{ID: by.ID, Epoch: by.Epoch, BaseSequence: sequence, Transactional: true}, false, topic, partition, values...)
}

// awaitMarkers waits until the markers of a transactional id are written.
func (p *txnRun) awaitMarkers(id string) {
	require.Eventually(p.t, func() bool {
		r := p.requestUnrecorded(0, transactionsOf(id)).(*kmsg.DescribeTransactionsResponse)
		return !strings.HasPrefix(r.TransactionStates[0].State, "Prepare")
	}, time.Minute, 20*time.Millisecond)
}

// recordFetches records what consumers of a partition get, batch by batch.
func (p *txnRun) recordFetches(topic string, partition int32) {
	for isolation := range int8(2) {
		fmt.Fprintf(&p.text, "%s-%d isolation %d:\n", topic, partition, isolation)
		for from, more := int64(0), true; more; {
			from, more = p.recordOneFetch(topic, partition, isolation, from)
		}
	}
}

func (p *txnRun) recordOneFetch(topic string, partition int32, isolation int8, from int64) (next int64, more bool) {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxWaitMillis, req.MaxBytes, req.IsolationLevel = -1, 0, 1<<20, isolation
	t := kmsg.NewFetchRequestTopic()
	t.Topic = topic
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.Partition, fp.FetchOffset, fp.PartitionMaxBytes, fp.CurrentLeaderEpoch = partition, from, 1, -1
	t.Partitions = append(t.Partitions, fp)
	req.Topics = append(req.Topics, t)
	r := p.requestUnrecorded(11, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	fmt.Fprintf(&p.text, "  high watermark %d last stable %d", r.HighWatermark, r.LastStableOffset)
	if len(r.RecordBatches) == 0 {
		p.text.WriteString("\n")
		return from, false
	}
	b, _, err := record.Next(r.RecordBatches)
	require.NoError(p.t, err)
	for x, err := range b.Records(record.Limits{}) {
		require.NoError(p.t, err)
		kind := string(x.Value)
		if b.IsControl() {
			m, _, err := record.ParseEndTxnMarker(x)
			require.NoError(p.t, err)
			kind = m.Type.String()
		}
		fmt.Fprintf(&p.text, " %d:%s", x.Offset, kind)
	}
	// Aborted transactions after the batch are irrelevant, and their number depends on segment
	// boundaries.
	aborted, err := json.Marshal(slices.DeleteFunc(r.AbortedTransactions, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool { return a.FirstOffset > b.LastOffset() }))
	require.NoError(p.t, err)
	fmt.Fprintf(&p.text, " epoch %d aborted %s\n", b.ProducerEpoch(), p.normalizeIDsAndTimes(string(aborted)))
	return b.NextOffset(), true
}

func txnLifecycleScript(p *txnRun) {
	const id, group, topic = "life", "life group", "life"
	p.heading("a transaction that is committed")
	by := p.initProducer(id)
	p.request(0, transactionsOf(id))
	p.request(3, addPartitionsOf(id, by, topic, 0, 1))
	p.request(0, transactionsOf(id))
	p.produce(id, by, 0, topic, 0, "a", "b")
	p.produce(id, by, 2, topic, 0, "c")
	p.produce(id, by, 2, topic, 0, "c")
	p.produce(id, by, 0, topic, 1, "d")
	p.request(4, addOffsetsOf(id, by, group))
	p.request(4, txnCommitOf(id, by, group, topic, 7))
	p.request(0, producersOf(topic, 0, 1))
	p.groupRun.request("x", 9, offsetFetchOf(9, group, topic, 0))
	p.recordFetches(topic, 0)
	p.request(4, endTxnOf(id, by, true))
	p.awaitMarkers(id)
	p.request(0, transactionsOf(id))
	p.request(0, producersOf(topic, 0, 1))
	p.groupRun.request("x", 9, offsetFetchOf(9, group, topic, 0))
	p.recordFetches(topic, 0)
	p.request(4, endTxnOf(id, by, true))
	p.request(3, endTxnOf(id, by, false))

	p.heading("one that is aborted")
	p.request(3, addPartitionsOf(id, by, topic, 0))
	p.produce(id, by, 3, topic, 0, "e")
	p.request(3, addOffsetsOf(id, by, group))
	p.request(3, txnCommitOf(id, by, group, topic, 9))
	p.recordFetches(topic, 0)
	p.request(3, endTxnOf(id, by, false))
	p.awaitMarkers(id)
	p.groupRun.request("x", 9, offsetFetchOf(9, group, topic, 0))
	p.recordFetches(topic, 0)
	p.request(3, endTxnOf(id, by, false))
	p.request(3, endTxnOf(id, by, true))
	p.request(0, transactionsOf(id))

	p.heading("a partition is added and nothing is written")
	p.request(3, addPartitionsOf(id, by, topic, 1))
	p.request(3, endTxnOf(id, by, true))
	p.awaitMarkers(id)
	p.recordFetches(topic, 1)
}

func txnFencingScript(p *txnRun) {
	const id, topic = "fencing", "fencing"
	old := p.initProducer(id)
	p.request(3, addPartitionsOf(id, old, topic, 0))
	p.produce(id, old, 0, topic, 0, "lost")
	p.heading("the next one aborts what is open")
	p.request(5, initProducerIDOf(id, 60_000, nil))
	p.awaitMarkers(id)
	by := p.initProducer(id)
	p.recordFetches(topic, 0)

	p.heading("the old one is told in every version")
	for version := range int16(4) {
		p.request(version, addPartitionsOf(id, old, topic, 0))
	}
	for version := range int16(5) {
		p.request(version, addOffsetsOf(id, old, "g"))
		p.request(version, endTxnOf(id, old, true))
		p.request(version, endTxnOf(id, old, false))
	}
	for version := int16(3); version <= 5; version++ {
		p.request(version, initProducerIDOf(id, 60_000, &old))
		p.request(version, initProducerIDOf(id, 60_000, &txn.Producer{ID: 123456, Epoch: 0}))
	}
	for version := int16(3); version <= 11; version++ {
		name := id
		p.send(version, &name, record.Producer{ID: old.ID, Epoch: old.Epoch, BaseSequence: 1, Transactional: true}, false, topic, 0, "too late")
		p.send(version, &name, record.Producer{ID: old.ID, Epoch: old.Epoch, BaseSequence: 1, Transactional: true}, false, topic, 1, "too late")
	}
	for version := range int16(5) {
		p.request(version, txnCommitOf(id, old, "g", topic, 1))
	}

	p.heading("the present one goes on")
	p.request(3, initProducerIDOf(id, 60_000, &by))
	p.request(4, initProducerIDOf(id, 60_000, &by))
	r := p.request(5, initProducerIDOf(id, 60_000, &txn.Producer{ID: by.ID, Epoch: by.Epoch + 1})).(*kmsg.InitProducerIDResponse)
	by.Epoch = r.ProducerEpoch
	p.request(3, addPartitionsOf(id, by, topic, 0))
	p.produce(id, by, 0, topic, 0, "kept")
	p.request(3, endTxnOf(id, by, true))
	p.awaitMarkers(id)
	p.recordFetches(topic, 0)
	p.request(0, producersOf(topic, 0))
}

func txnRefusalsScript(p *txnRun) {
	const id, topic = "refusals", "refusals"
	p.heading("initialising")
	p.request(5, initProducerIDOf("", 60_000, nil))
	for _, ms := range []int32{0, -1, 900_001} {
		p.request(5, initProducerIDOf(id, ms, nil))
	}
	p.request(5, initProducerIDOf(id, 60_000, &txn.Producer{ID: -1, Epoch: 3}))
	p.request(5, initProducerIDOf(id, 60_000, &txn.Producer{ID: 3, Epoch: -1}))
	p.heading("ids that are not known")
	anonymous := txn.Producer{ID: 123456, Epoch: 0}
	for _, name := range []string{"", "refusals unknown"} {
		p.request(3, addPartitionsOf(name, anonymous, topic, 0))
		p.request(3, addOffsetsOf(name, anonymous, "g"))
		p.request(3, endTxnOf(name, anonymous, true))
		p.request(0, transactionsOf(name))
	}
	by := p.initProducer(id)
	p.request(3, addPartitionsOf(id, anonymous, topic, 0))
	p.request(3, endTxnOf(id, anonymous, true))
	p.heading("without a transaction")
	p.request(3, endTxnOf(id, by, true))
	p.request(3, endTxnOf(id, by, false))
	for version := int16(8); version <= 11; version++ {
		name := id
		p.send(version, &name, record.Producer{ID: by.ID, Epoch: by.Epoch, BaseSequence: 0, Transactional: true}, false, topic, 0, "not added")
	}
	for version := range int16(5) {
		p.request(version, txnCommitOf(id, by, "refusals group", topic, 1))
	}
	p.heading("partitions that do not exist")
	p.request(3, addPartitionsOf(id, by, topic, 0, 77))
	p.request(3, addPartitionsOf(id, by, "nosuch", 0))
	p.request(0, transactionsOf(id))
	p.heading("records that are not as they should be")
	p.request(3, addPartitionsOf(id, by, topic, 0))
	name := id
	p.send(11, &name, record.Producer{ID: by.ID, Epoch: by.Epoch, BaseSequence: -1, Transactional: true}, true, topic, 0, "control")
	p.send(11, nil, record.Producer{ID: by.ID, Epoch: by.Epoch, BaseSequence: 0, Transactional: true}, false, topic, 0, "no id")
	p.produce(id, by, 0, topic, 0, "in order")
	p.produce(id, by, 2, topic, 0, "out of order")
	p.produce(id, by, 0, topic, 1, "not added")
	p.send(11, nil, record.Producer{ID: by.ID, Epoch: by.Epoch, BaseSequence: 1}, false, topic, 0, "outside")
	p.produce(id, txn.Producer{ID: by.ID, Epoch: by.Epoch + 1}, 0, topic, 1, "an epoch to come")
	p.heading("offsets")
	p.request(4, addOffsetsOf(id, by, "refusals group"))
	p.request(4, txnCommitOf(id, by, "refusals group", "nosuch", 1))
	unknown := txnCommitOf(id, by, "refusals group", topic, 1)
	unknown.Generation, unknown.MemberID = 5, "nobody"
	p.request(4, unknown)
	p.request(4, txnCommitOf(id, by, "", topic, 1))
	p.request(4, endTxnOf(id, by, true))
	p.awaitMarkers(id)
	p.heading("after the end")
	p.produce(id, by, 1, topic, 0, "too late")
	p.recordFetches(topic, 0)
}

func txnVerifyScript(p *txnRun) {
	const topic = "verify"
	a, b := p.initProducer("verify a"), p.initProducer("verify b")
	p.request(3, addPartitionsOf("verify a", a, topic, 0))
	for version := int16(4); version <= 5; version++ {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.Transactions = append(req.Transactions, verifyOf("verify a", a, true, topic, 0, 1), verifyOf("verify b", b, true, topic, 0),
			verifyOf("verify unknown", a, true, topic, 0), verifyOf("", a, true, topic, 0))
		p.request(version, req)
		req = kmsg.NewPtrAddPartitionsToTxnRequest()
		req.Transactions = append(req.Transactions, verifyOf("verify a", txn.Producer{ID: a.ID, Epoch: a.Epoch + 1}, true, topic, 0), verifyOf("verify b", a, true, topic, 0, 99))
		p.request(version, req)
		req = kmsg.NewPtrAddPartitionsToTxnRequest()
		req.Transactions = append(req.Transactions, verifyOf("verify b", b, false, topic, int32(version-4)))
		p.request(version, req)
	}
	p.request(0, transactionsOf("verify a", "verify b"))
}

func markersOf(topic string, partition int32, by txn.Producer, coordinator int32, commit bool) *kmsg.WriteTxnMarkersRequest {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, m.Committed = by.ID, by.Epoch, coordinator, commit
	m.Topics = append(m.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: topic, Partitions: []int32{partition}})
	req.Markers = append(req.Markers, m)
	return req
}

func txnMarkersScript(p *txnRun) {
	const id, topic = "markers", "markers"
	by := p.initProducer(id)
	p.request(3, addPartitionsOf(id, by, topic, 0))
	p.produce(id, by, 0, topic, 0, "a")
	for version := range int16(2) {
		p.request(version, kmsg.NewPtrWriteTxnMarkersRequest())
		p.request(version, markersOf("nosuch", 0, by, 0, true))
		p.request(version, markersOf(topic, 5, by, 0, true))
	}
	p.heading("an operator ends it at a later coordinator epoch")
	p.request(1, markersOf(topic, 0, by, 9, true))
	p.recordFetches(topic, 0)
	p.request(0, producersOf(topic, 0, 5))
	p.request(0, producersOf("nosuch", 0))
	p.request(0, producersOf("no/such", 0))
	p.request(1, markersOf(topic, 0, by, 8, false))
	p.request(1, markersOf(topic, 0, txn.Producer{ID: by.ID, Epoch: by.Epoch + 1}, 9, false))
	p.request(1, markersOf(topic, 0, by, 9, false))
	two := markersOf(topic, 0, txn.Producer{ID: by.ID, Epoch: by.Epoch + 1}, 10, false)
	two.Markers = append(two.Markers, markersOf(topic, 1, txn.Producer{ID: by.ID, Epoch: by.Epoch}, 10, true).Markers...)
	p.request(1, two)
	p.recordFetches(topic, 1)
	p.request(0, producersOf(topic, 0, 1))
}

func txnListedScript(p *txnRun) {
	const topic = "listed"
	a, b := p.initProducer("listed a"), p.initProducer("listed b")
	p.request(3, addPartitionsOf("listed a", a, topic, 0))
	p.request(3, addPartitionsOf("listed b", b, topic, 0))
	p.request(3, endTxnOf("listed b", b, true))
	p.awaitMarkers("listed b")
	p.initProducer("listed c")
	for version := range int16(2) {
		list := func(duration int64, states ...string) {
			req := kmsg.NewPtrListTransactionsRequest()
			req.StateFilters = states
			if version > 0 {
				req.DurationFilterMillis = duration
			}
			p.request(version, req)
		}
		list(-1)
		list(-1, "Ongoing")
		list(-1, "Ongoing", "CompleteCommit")
		list(-1, "Dead")
		list(-1, "Nonsense", "Empty")
		list(-1, "Nonsense")
		list(3_600_000)
		list(0, "Empty")
	}
	p.request(0, transactionsOf("listed a", "listed b", "listed nobody", ""))
	p.request(0, transactionsOf())
	for version := int16(1); version <= 6; version++ {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorKey, req.CoordinatorKeys, req.CoordinatorType = "listed a", []string{"listed a", "listed b"}, 1
		p.request(version, req)
	}
}

const transactionTranscriptDir = "testdata/transactions"

func transactionTranscriptFile(name string) string {
	return filepath.Join(transactionTranscriptDir, name+".txt")
}

func newTxnRun(t *testing.T, on scriptTarget) *txnRun {
	return &txnRun{groupRun: newGroupRun(t, on, 0), producers: map[string]string{}}
}

// TestRecordTransactionPlays records the scripts' transcripts from Apache Kafka 3.9.1. Run it by
// hand, like TestRecordGroupPlays.
func TestRecordTransactionPlays(t *testing.T) {
	if !*recordFlag {
		t.Skip("only with -record")
	}
	addr := startKafkaForScripts(t)
	n := &tcpTarget{t: t, addr: addr, conns: map[string]net.Conn{}}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 7, 15000
	create.Topics = append(create.Topics, createTopic(transactionsTopic, -1, -1, slices.Repeat([][]int32{{1}}, 50)))
	for name := range transactionScripts {
		create.Topics = append(create.Topics, createTopic(name, -1, -1, [][]int32{{1}, {1}}))
	}
	for _, topic := range (<-n.request("setup", create)).(*kmsg.CreateTopicsResponse).Topics {
		require.Zero(t, topic.ErrorCode, topic.Topic)
	}
	for i := range 200 { // wait until every partition of the internal topic is loaded
		require.Eventually(t, func() bool {
			probe := initProducerIDOf(fmt.Sprint("probe ", i), 60_000, nil)
			probe.Version = 5
			return (<-n.request("setup", probe)).(*kmsg.InitProducerIDResponse).ErrorCode == 0
		}, time.Minute, 100*time.Millisecond)
	}
	require.NoError(t, os.MkdirAll(transactionTranscriptDir, 0o755))
	for _, name := range slices.Sorted(maps.Keys(transactionScripts)) {
		p := newTxnRun(t, n)
		transactionScripts[name](p)
		text := "# Performed by Apache Kafka 3.9.1 (ZooKeeper mode). Written by TestRecordTransactionPlays.\n" + p.text.String()
		require.NoError(t, os.WriteFile(transactionTranscriptFile(name), []byte(text), 0o644))
	}
}

// The transaction scripts run against a Dispatcher.
func TestTransactionResponsesMatchKafka(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(transactionScripts)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1, readCluster(t))
			w.becomeLeaderOf(name, 2)
			w.becomeLeaderOf(offsetsTopic, 50)
			w.becomeLeaderOf(transactionsTopic, 50)
			p := newTxnRun(t, inProcess{w})
			transactionScripts[name](p)
			compareTransactions(t, name, p)
		})
	}
}

// becomeLeaderOf makes this broker the leader of a topic with real logs.
func (w *world) becomeLeaderOf(name string, partitions int) {
	cluster := readCluster(w.t)
	id := [16]byte{byte(len(name)), name[0], name[2], 7}
	if name == offsetsTopic {
		id = cluster.topicIDs[name]
	}
	order := kmsg.NewPtrLeaderAndISRRequest()
	order.Version, order.ControllerID, order.ControllerEpoch, order.BrokerEpoch = 7, 1, 1, -1
	to := kmsg.NewLeaderAndISRRequestTopicState()
	to.Topic, to.TopicID = name, id
	for i := range partitions {
		p := kmsg.NewLeaderAndISRRequestTopicPartition()
		p.Partition, p.ControllerEpoch, p.Leader, p.ISR, p.Replicas, p.IsNew = int32(i), 1, 1, []int32{1}, []int32{1}, true
		to.PartitionStates = append(to.PartitionStates, p)
	}
	order.TopicStates = append(order.TopicStates, to)
	require.Zero(w.t, w.request(order).(*kmsg.LeaderAndISRResponse).ErrorCode)
	w.applyUpdate(cluster, topicState(name, id, slices.Repeat([][]int32{{1}}, partitions)))
}

func compareTransactions(t *testing.T, name string, p *txnRun) {
	b, err := os.ReadFile(transactionTranscriptFile(name))
	require.NoError(t, err)
	_, want, _ := strings.Cut(string(b), "\n")
	wants, gots := strings.Split(want, "\n"), strings.Split(p.text.String(), "\n")
	for i := range min(len(wants), len(gots)) {
		if wants[i] != gots[i] {
			t.Fatalf("after\n%s\nKafka: %s\nhere:  %s", strings.Join(wants[max(i-3, 0):i], "\n"), wants[i], gots[i])
		}
	}
	require.Len(t, gots, len(wants))
}
