package txn

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
)

// lastUsableEpoch is the highest producer epoch that a client gets. The epoch above it is reserved,
// so that a producer with lastUsableEpoch can still be fenced.
const lastUsableEpoch = math.MaxInt16 - 1

func isEpochExhausted(epoch int16) bool { return epoch >= lastUsableEpoch }

// status is the state of a transactional id. The log stores all of it except last, which only
// serves to recognise a retried InitProducerID.
type status struct {
	producer         Producer
	previousProducer Producer
	timeoutMs        int32
	state            State
	partitions       []topicref.TopicPartition // sorted, each once; never changed in place
	startMs          int64
	updateMs         int64
}

// transaction is one transactional id.
type transaction struct {
	id      string
	current status
	next    *status // the status being written to the log, or nil

	// failedFence is set if fence has raised the epoch, but its write failed. No client has seen
	// that epoch, so the next call of fence need not raise it again.
	failedFence bool

	// openedMs is when the transaction began, by this broker's clock; Core.Shift adjusts it. It is
	// separate from the start time in the log, which may come from another broker whose clock is
	// far ahead (H49).
	openedMs int64

	// pendingMarkers are the partitions whose marker is not known to be written. Each maps to the
	// time since which the partition has been missing, or NoTime.
	pendingMarkers map[topicref.TopicPartition]int64
}

// mayBumpEpoch reports whether the producer that requests the next epoch has the current producer
// id, or had the previous one before it was rotated.
func (t *transaction) mayBumpEpoch(p Producer) bool {
	s := &t.current
	return s.producer.Epoch == NoProducerEpoch || p.ID == s.producer.ID || p.ID == s.previousProducer.ID && isEpochExhausted(p.Epoch)
}

// withNextEpoch returns the id's status with the next producer epoch. If the epochs are exhausted,
// the status instead gets the newly allocated producer id in fresh, with epoch 0.
func (t *transaction) withNextEpoch(nowMs int64, req *InitRequest, fresh int64) (status, error) {
	s := status{timeoutMs: req.TimeoutMs, state: Empty, startMs: NoTime, updateMs: nowMs}
	s.previousProducer = Producer{t.current.producer.ID, NoProducerEpoch}
	was := t.current.producer
	switch {
	case t.needsNewProducerID(req):
		s.producer = Producer{fresh, 0}
		if req.Present != nil {
			s.previousProducer.Epoch = was.Epoch
		}
	case req.Present == nil:
		s.producer = Producer{was.ID, was.Epoch + 1}
	case was.Epoch == NoProducerEpoch || req.Present.Epoch == was.Epoch:
		s.producer = Producer{was.ID, was.Epoch + 1}
		s.previousProducer.Epoch = was.Epoch
	// The request has the previous epoch, so it is a retry: if another producer had initialised the
	// id meanwhile, last would have been cleared.
	case req.Present.Epoch == t.current.previousProducer.Epoch:
		s.producer, s.previousProducer = was, Producer{was.ID, t.current.previousProducer.Epoch}
	default:
		return status{}, kerr.ProducerFenced
	}
	return s, nil
}

// needsNewProducerID reports whether the epochs are exhausted, so that a new producer id is needed.
func (t *transaction) needsNewProducerID(req *InitRequest) bool {
	return isEpochExhausted(t.current.producer.Epoch) && (req.Present == nil || req.Present.Epoch == t.current.producer.Epoch)
}

func sortPartitions(list []topicref.TopicPartition) {
	slices.SortFunc(list, topicref.TopicPartition.Compare)
}

func (s *status) has(tp topicref.TopicPartition) bool {
	_, found := slices.BinarySearchFunc(s.partitions, tp, topicref.TopicPartition.Compare)
	return found
}

// with returns the sorted union of the status's partitions and list.
func (s *status) with(list []topicref.TopicPartition) []topicref.TopicPartition {
	all := append(slices.Clone(s.partitions), list...)
	sortPartitions(all)
	return slices.Compact(all)
}
