package api

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// topicDenials denies reading some topics.
type topicDenials struct {
	arbitraryAuthorizer
	denied     map[string]bool
	generation uint64
}

func (a *topicDenials) Generation() uint64 { return a.generation }

func (*topicDenials) Policy() acl.Policy { return acl.Policy{} }

func (a *topicDenials) Allows(_ acl.Subject, op kmsg.ACLOperation, _ kmsg.ACLResourceType, name string) bool {
	return op != kmsg.ACLOperationRead || !a.denied[name]
}

// readCounter counts the partitions that fetches list.
type readCounter struct {
	Replicas
	listed int
}

func (r *readCounter) Fetch(req *partition.FetchRequest, done func([]partition.FetchResult)) {
	r.listed += len(req.Partitions)
	r.Replicas.Fetch(req, done)
}

// twinBrokers are two brokers that get the same appends and metadata updates. Each reader fetches
// with a session from the first broker, and without one from the second, to compare the responses.
type twinBrokers struct {
	t       *testing.T
	rnd     *rand.Rand
	brokers [2]*world
	reads   [2]*readCounter
	acls    *topicDenials
	topics  []string
	epochs  map[string]int32
	open    map[string]bool // whether a topic has an open transaction
	nextPID int64
	pids    map[string]int64
}

func newTwins(t *testing.T, seed uint64) *twinBrokers {
	w := &twinBrokers{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), acls: &topicDenials{denied: map[string]bool{}},
		epochs: map[string]int32{}, open: map[string]bool{}, pids: map[string]int64{}}
	for i := range w.brokers {
		b := openWorld(t, 1, "cluster", func(string) commitlog.Config { return commitlog.DefaultConfig() })
		w.brokers[i], w.reads[i] = b, &readCounter{Replicas: b.d.deps.Replicas}
		b.d.deps.Authorizer, b.d.deps.Replicas = w.acls, w.reads[i]
	}
	for i := range 6 {
		w.topics = append(w.topics, fmt.Sprint("t", i))
		w.elect(w.topics[i], 1)
	}
	return w
}

func (w *twinBrokers) updateMetadata(topic string, leader int32) {
	for _, b := range w.brokers {
		update := kmsg.NewPtrUpdateMetadataRequest()
		update.Version, update.ControllerEpoch = 7, 1
		update.TopicStates = append(update.TopicStates, topicState(topic, [16]byte{}, [][]int32{{1, 2}}))
		update.TopicStates[0].PartitionStates[0].Leader = leader
		_, err := b.d.deps.Metadata.Apply(update)
		require.NoError(w.t, err)
	}
}

func (w *twinBrokers) elect(topic string, leader int32) {
	w.epochs[topic]++
	for _, b := range w.brokers {
		all, each := b.d.deps.Replicas.ApplyLeaderAndISR(partition.LeaderAndISR{
			ControllerEpoch: 1, BrokerEpoch: -1, LiveLeaders: map[int32]partition.Endpoint{2: {ID: 2}},
			Partitions: []partition.LeaderAndISRPartition{{
				Topic: topic, Leader: leader, LeaderEpoch: w.epochs[topic], ISR: []int32{1, 2}, Replicas: []int32{1, 2}, IsNew: true,
			}},
		})
		require.NoError(w.t, all)
		require.NoError(w.t, each[0].Err)
	}
	w.updateMetadata(topic, leader)
}

func (w *twinBrokers) append(topic string, origin commitlog.Origin, records []byte) (err error) {
	for _, b := range w.brokers {
		b.d.deps.Replicas.Produce(&partition.ProduceRequest{
			Acks: 1, Version: 9, Origin: origin, Partitions: []partition.ProducePartition{{Topic: topic, Records: slices.Clone(records)}},
		}, func(r []partition.ProduceResult) { err = r[0].Err })
	}
	return err
}

// change applies one random change to a random topic, on both brokers.
func (w *twinBrokers) change() {
	topic := w.topics[w.rnd.IntN(len(w.topics))]
	switch n := w.rnd.IntN(40); {
	case n < 16:
		// The append fails if the broker is not the leader.
		_ = w.append(topic, commitlog.Client, w.currentBatch(nil, "0123456789"))
	case n < 22:
		w.beginOrCommitTxn(topic)
	case n < 25:
		// Advance the log start offset directly in the log, as retention does, so that the replica
		// is not notified.
		for _, b := range w.brokers {
			if p := b.d.deps.Replicas.Partition(topic, 0); p != nil {
				_, err := p.Log().AdvanceStartOffset(p.Log().HighWatermark(), "test")
				require.NoError(w.t, err)
			}
		}
	case n < 33:
		w.elect(topic, 1)
	case n < 34:
		w.elect(topic, 2)
	case n < 35:
		w.updateMetadata(topic, metadata.LeaderDuringDelete)
	case n < 36:
		for _, b := range w.brokers {
			all, _ := b.d.deps.Replicas.StopReplicas(partition.StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1,
				Partitions: []partition.StopReplica{{Topic: topic, LeaderEpoch: partition.EpochDuringDelete, Delete: true}}})
			require.NoError(w.t, all)
		}
		w.open[topic] = false
	default:
		w.acls.denied[topic] = w.rnd.IntN(3) == 0
		w.acls.generation++
	}
}

// beginOrCommitTxn begins a transaction, or commits the open one.
func (w *twinBrokers) beginOrCommitTxn(topic string) {
	if w.open[topic] {
		marker := record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Commit}, w.pids[topic], 0, time.Now().UnixMilli())
		w.open[topic] = w.append(topic, commitlog.Coordinator, marker) != nil
		return
	}
	w.nextPID++
	w.pids[topic] = w.nextPID
	w.open[topic] = w.append(topic, commitlog.Client, w.currentBatch(&record.Producer{ID: w.nextPID, Transactional: true}, "value")) == nil
}

// currentBatch has a current timestamp, since the twins would give a late batch different arrival times.
func (w *twinBrokers) currentBatch(producer *record.Producer, value string) []byte {
	b := record.NewBuilder(record.BuilderOptions{Producer: producer})
	b.Append(time.Now().UnixMilli(), nil, []byte(value))
	batch, err := b.Build()
	require.NoError(w.t, err)
	return batch
}

// twinReader is a client with a fetch session. It also keeps a model of the session, from which it
// builds the equivalent full fetch.
type twinReader struct {
	fetchSpec
	order    []fetchSpecTopic    // the session's topics, in the order in which it must serve them
	returned map[string][2]int64 // the offsets last returned for each topic
}

func (r *twinReader) find(topic string) int {
	return slices.IndexFunc(r.order, func(a fetchSpecTopic) bool { return a.name == topic })
}

func (r *twinReader) put(request fetchSpecTopic) {
	r.topics = append(slices.DeleteFunc(r.topics, func(a fetchSpecTopic) bool { return a.name == request.name }), request)
	if i := r.find(request.name); i >= 0 {
		if was := r.order[i]; r.replica >= 0 && (request.offset <= was.offset || request.knownLeaderEpoch != was.knownLeaderEpoch) {
			r.returned[request.name] = [2]int64{-1, -1}
		}
		r.order[i] = request
		return
	}
	r.order, r.returned[request.name] = append(r.order, request), [2]int64{-1, -1}
}

func (w *twinBrokers) fetch(r *twinReader) {
	topic := w.topics[w.rnd.IntN(len(w.topics))]
	switch i := r.find(topic); {
	case i < 0:
		r.put(fetchSpecTopic{name: topic, knownLeaderEpoch: w.epochs[topic], lastFetchedEpoch: -1})
	case len(r.order) > 1 && r.epoch > 0 && w.rnd.IntN(20) == 0:
		r.forget = append(r.forget, r.order[i])
		r.order = slices.Delete(r.order, i, i+1)
	case r.replica < 0 && w.rnd.IntN(30) == 0:
		r.isolation ^= 1
	}
	r.maxBytes = []int32{1, 200, 1 << 20}[w.rnd.IntN(3)]
	full := fetchSpec{epoch: -1, topics: r.order, maxBytes: r.maxBytes, isolation: r.isolation, replica: r.replica}
	got := w.brokers[0].request(r.request(12)).(*kmsg.FetchResponse)
	all := w.brokers[1].request(full.request(12)).(*kmsg.FetchResponse)
	require.Zero(w.t, got.ErrorCode)
	first := r.epoch == 0
	r.session, r.epoch, r.topics, r.forget = got.SessionID, r.epoch+1, nil, nil

	var want []kmsg.FetchResponseTopic
	for _, t := range all.Topics {
		p := t.Partitions[0]
		offsets := [2]int64{p.HighWatermark, p.LogStartOffset}
		if first || p.ErrorCode != 0 || len(p.RecordBatches) > 0 || offsets != r.returned[t.Topic] {
			want = append(want, t)
		}
		r.returned[t.Topic] = offsets
		i := r.find(t.Topic)
		request := r.order[i]
		if len(p.RecordBatches) > 0 && !first {
			r.order = append(slices.Delete(r.order, i, i+1), request)
		}
		if next := w.nextFetchParams(request, &p); next != request && w.rnd.IntN(10) > 0 {
			r.put(next)
		}
	}
	require.Equal(w.t, want, got.Topics, "replica %d, session epoch %d", r.replica, r.epoch)
}

// nextFetchParams returns a reader's next fetch parameters after a response.
func (w *twinBrokers) nextFetchParams(request fetchSpecTopic, p *kmsg.FetchResponseTopicPartition) fetchSpecTopic {
	if replica := w.brokers[1].d.deps.Replicas.Partition(request.name, 0); p.ErrorCode != 0 && replica != nil {
		request.knownLeaderEpoch, request.offset = w.epochs[request.name], replica.Log().HighWatermark()
	}
	for rest := p.RecordBatches; len(rest) > 0; {
		entry, more, err := record.NextEntry(rest)
		if err != nil {
			break // the last batch was cut off by the size limit
		}
		batch, _ := entry.Batch()
		request.offset, rest = batch.LastOffset()+1, more
	}
	return request
}

func TestASessionRespondsAsIfItReadAllItsPartitions(t *testing.T) {
	for seed := range uint64(lane.Count(3, 30)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newTwins(t, seed)
			var readers []*twinReader
			for _, request := range []fetchSpec{{replica: 2}, {replica: -1}, {replica: -1, isolation: 1}} {
				readers = append(readers, &twinReader{fetchSpec: request, returned: map[string][2]int64{}})
			}
			for range 1500 {
				if w.rnd.IntN(6) == 0 {
					w.change()
				} else {
					w.fetch(readers[w.rnd.IntN(len(readers))])
				}
			}
			require.Less(t, w.reads[0].listed, w.reads[1].listed*3/4, "idle partitions are not read")
		})
	}
}
