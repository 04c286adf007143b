package producer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Retries has the Java producer's configs of the same names.
type Retries struct {
	Count               int64
	Backoff, MaxBackoff time.Duration
}

// duration is how long the Java producer's retries take. The client's come faster, and must not
// give up earlier.
func (r *Retries) duration() time.Duration {
	if r.Backoff == 0 {
		return 0
	}
	var sum time.Duration
	left := r.Count
	for pause := r.Backoff; left > 0 && pause < r.MaxBackoff; pause *= 2 {
		sum += pause
		left--
	}
	const longest = 365 * 24 * time.Hour // more could overflow
	return sum + time.Duration(min(float64(left)*float64(r.MaxBackoff), float64(longest)))
}

// countedRefusals use up retries. A leader that is down or has changed does not, although the
// client's own limit on retries would count that.
var countedRefusals = []error{kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut}

// refusals tracks the partitions whose leaders refuse batches with retriable errors.
type refusals struct {
	retries *Retries
	onFirst func(topic string, partition int32, err error)

	mu         sync.Mutex
	partitions map[partitionName]*partitionRefusals
}

type partitionName struct {
	topic string
	id    int32
}

type partitionRefusals struct {
	err     error // the last refusal since a batch was stored
	count   int64 // since the records last had a final result
	since   time.Time
	permit  *permit   // of the buffered records and the next ones
	revoked []*permit // since the last stored batch
}

func newRefusals(retries *Retries) *refusals {
	return &refusals{retries: retries, partitions: map[partitionName]*partitionRefusals{}}
}

func (r *refusals) partitionLocked(topic string, id int32) *partitionRefusals {
	p := r.partitions[partitionName{topic, id}]
	if p == nil {
		p = &partitionRefusals{}
		r.partitions[partitionName{topic, id}] = p
	}
	return p
}

// permitFor returns the context for a record of the sender with that flag.
func (r *refusals) permitFor(topic string, id int32, stopped *atomic.Bool) *permit {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.partitionLocked(topic, id)
	if p.permit == nil || p.permit.stopped != stopped {
		p.permit = &permit{Context: context.Background(), stopped: stopped}
	}
	return p.permit
}

// record takes the result of a batch. After the last retry it fails the partition's buffered records.
func (r *refusals) record(topic string, id int32, err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.partitionLocked(topic, id)
	if err == nil {
		// The client keeps a batch that may have been appended, and the later ones with it.
		for _, revoked := range p.revoked {
			revoked.refusal.Store(nil)
		}
		*p = partitionRefusals{permit: p.permit}
		return
	}
	if !slices.Contains(countedRefusals, err) {
		return
	}
	if !errors.Is(p.err, err) && r.onFirst != nil {
		r.onFirst(topic, id, err)
	}
	if p.count == 0 {
		p.since = now
	}
	p.err = err
	p.count++
	if r.retries == nil || p.permit == nil || p.count <= r.retries.Count || now.Sub(p.since) < r.retries.duration() {
		return
	}
	p.permit.refusal.Store(&err)
	p.revoked = append(p.revoked, p.permit)
	p.permit, p.count = nil, 0
}

// latest returns the error of the partition that began last to refuse batches, or nil.
func (r *refusals) latest() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var since time.Time
	for name, p := range r.partitions {
		if p.err != nil && p.since.After(since) {
			since, err = p.since, fmt.Errorf("%s-%d: %w", name.topic, name.id, p.err)
		}
	}
	return err
}

// permit is the context of buffered records. While it has an error, the client fails them with that
// error instead of sending them.
type permit struct {
	context.Context
	stopped *atomic.Bool
	refusal atomic.Pointer[error]
}

var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (p *permit) Err() error {
	if refusal := p.refusal.Load(); refusal != nil {
		return *refusal
	}
	if p.stopped.Load() {
		return errStopped
	}
	return nil
}

// Done is nil until there is an error. With a channel that could still be closed, the client would
// abandon a request in flight, and the results of its other partitions would be unknown.
func (p *permit) Done() <-chan struct{} {
	if p.Err() != nil {
		return closedChannel
	}
	return nil
}
