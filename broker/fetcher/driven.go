package fetcher

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// Driven is a fetcher without a goroutine or connection, for simulations. The caller sends its
// requests and supplies the time, so one goroutine can run many brokers deterministically.
type Driven struct {
	l       *loop
	pending action // the action whose response is pending
	req     kmsg.Request
}

// NewDriven returns a fetcher for the replicas of one leader. It fails if the IBP is invalid.
func NewDriven(cfg Config, leader partition.Endpoint) (*Driven, error) {
	m, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return &Driven{l: newUnstartedLoop(&m.cfg, fetcherKey{leader: leader}, m.versions, nil)}, nil
}

// Add starts following partitions, or switches them to a new leader epoch.
func (d *Driven) Add(from []partition.FetchFrom) { d.l.add(from) }

// OnWake registers f to be called when a read from remote storage has ended, so that Next may have
// work again. f may be called from within Next, and must not call it.
func (d *Driven) OnWake(f func()) { d.l.onLoaded = f }

// Remove stops following and reports how many partitions are left.
func (d *Driven) Remove(tps []topicref.TopicPartition) int { return d.l.remove(tps) }

// Next performs all local work and returns the next request for the leader. If there is none, the
// fetcher is idle for sleep, or until Add if sleep is negative. It must not be called while a
// request is in flight.
func (d *Driven) Next() (req kmsg.Request, sleep time.Duration) {
	for {
		a := d.l.mu.core.next(d.l.cfg.Now())
		switch {
		case a.sleep != nil:
			return nil, *a.sleep
		case a.resync != nil:
			d.l.rereadLogOffsets(a.resync)
		case a.truncate != nil:
			d.l.applyOps(a.truncate)
		case a.load != nil:
			d.l.load(a.load)
		default:
			d.pending, d.req = a, d.l.request(a)
			return d.req, 0
		}
	}
}

// Answer delivers the response to the last request, or its error.
func (d *Driven) Answer(resp kmsg.Response, err error) {
	d.l.logErrors(d.l.handleResponse(d.pending, d.req, resp, err))
}
