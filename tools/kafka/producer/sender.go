package producer

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// errStopped fails the records that a stopped sender has not sent.
var errStopped = errors.New("an earlier batch was refused")

// sender is one client of a Producer. It stops for good at a refusal that other options can remedy,
// and holds the records that then fail.
//
// Stopping in a promise would be too late. Promises run after the client has emptied the partition's
// buffer, so a later record could be stored before the refused ones. The sender therefore reads each
// Produce response before the client does, and stops records by their contexts, which the client
// checks before it sends the first batch of a partition.
type sender struct {
	client        *kgo.Client
	defaultTopic  string
	splits        bool // a batch that is too large can be sent again in parts
	downgrades    bool // an idempotent batch can be sent again without idempotence
	transactional bool // the transaction would end with the client
	refusals      *refusals
	onHold        func()

	stopped atomic.Bool
	expired atomic.Bool // the client was closed because its records had timed out
	holding atomic.Bool // the sender has to be replaced

	mu   sync.Mutex
	held []heldRecord
}

type heldRecord struct {
	pending
	reason error
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func (p *Producer) newSender(batchBytes func(topic string) int32) (*sender, error) {
	opts := []kgo.Opt{kgo.ProducerBatchMaxBytesFn(batchBytes)}
	if !p.idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	// The dialer and the partitioner are to be wrapped, and only a client can tell them.
	model, err := p.config.Open(opts...)
	if err != nil {
		return nil, err
	}
	defer model.Close()
	idempotent := !model.OptValue(kgo.DisableIdempotentWrite).(bool)
	s := &sender{refusals: p.refusals, onHold: p.resumeLater,
		defaultTopic:  model.OptValue(kgo.DefaultProduceTopic).(string),
		transactional: model.OptValues(kgo.TransactionalID)[1].(bool),
		downgrades:    idempotent && !p.config.RequireIdempotence,
		// Without sequence numbers, a batch in flight behind the refused one may have been stored.
		splits: idempotent || model.OptValue(kgo.MaxProduceRequestsInflightPerBroker).(int) == 1}
	if s.transactional {
		s.splits, s.downgrades = false, false
	}
	opts = append(opts, kgo.WithHooks(s),
		kgo.Dialer(watchResponses(model.OptValue(kgo.Dialer).(dialFunc), s.onResponse)),
		kgo.RecordPartitioner(keepingPinned{model.OptValue(kgo.RecordPartitioner).(kgo.Partitioner)}),
		kgo.MaxVersions(withTopicNames(model.OptValue(kgo.MaxVersions).(*kversion.Versions))))
	s.client, err = p.config.Open(opts...)
	return s, err
}

// withTopicNames leaves out the versions of Produce whose responses have only topic ids.
func withTopicNames(versions *kversion.Versions) *kversion.Versions {
	const lastWithNames = 12
	var capped kversion.Versions
	versions.EachMaxKeyVersion(func(key, version int16) {
		if key == kmsg.Produce.Int16() {
			version = min(version, lastWithNames)
		}
		capped.SetMaxKeyVersion(key, version)
	})
	return &capped
}

func isSizeRefusal(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func (s *sender) remedies(refusal error) bool {
	return s.splits && isSizeRefusal(refusal) || s.downgrades && errors.Is(refusal, kerr.UnsupportedForMessageFormat)
}

// onResponse is called with a partition's result before the client handles it.
func (s *sender) onResponse(topic string, partition int32, err error) {
	if s.remedies(err) {
		s.stopped.Store(true)
	}
	s.refusals.record(topic, partition, err, time.Now())
}

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned. The client calls it before
// it can send the record.
func (s *sender) OnProduceRecordPartitioned(r *kgo.Record, _ int32) {
	r.Context = s.refusals.permitFor(r.Topic, r.Partition, &s.stopped)
}

func (s *sender) send(next pending) {
	s.client.Produce(next.ctx, next.record, func(r *kgo.Record, err error) {
		switch {
		case err == nil:
			next.promise(r, nil)
		case errors.Is(err, errStopped), errors.Is(err, kerr.UnknownTopicID) && !s.transactional, s.stopped.Load() && s.remedies(err):
			s.hold(heldRecord{next, err})
		case errors.Is(err, kgo.ErrClientClosed) && s.expired.Load():
			next.promise(r, kgo.ErrRecordTimeout)
		default:
			next.promise(r, err)
		}
	})
}

func (s *sender) hold(h heldRecord) {
	s.mu.Lock()
	s.held = append(s.held, h)
	s.mu.Unlock()
	if !s.holding.Swap(true) {
		s.onHold()
	}
}

// flush waits for the results of the buffered records. An idempotent client would retry a batch
// without a response for ever, so the delivery timeout is enforced here too.
func (s *sender) flush(ctx context.Context) error {
	const margin = 2 * time.Second // the client's own error has the cause, so it should come first
	if timeout := s.client.OptValue(kgo.RecordDeliveryTimeout).(time.Duration); timeout > 0 {
		expiry := time.AfterFunc(timeout+margin, s.expire)
		defer expiry.Stop()
	}
	return s.client.Flush(ctx)
}

func (s *sender) expire() {
	s.expired.Store(true)
	s.holding.Store(true)
	s.client.Close()
}

// settle waits for the batches in flight, and returns the held records.
func (s *sender) settle() []heldRecord {
	s.mu.Lock()
	ctx := context.Background()
	if len(s.held) > 0 {
		ctx = s.held[0].ctx
	}
	s.mu.Unlock()
	if s.flush(ctx) != nil { // the caller has given up
		s.client.Close()
		_ = s.client.Flush(context.Background()) // only waits for the promises
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.held
	s.held = nil
	s.holding.Store(false)
	return held
}
