package tiering

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/protocol/extension"
)

// operation is a kind of request for one partition. One that succeeds does not end the failure of
// another: a store may allow reads and refuse writes.
type operation struct {
	partition tier.Partition
	step      tier.Step
}

// listing stands for the sweeps, which are no step of a job.
const listing tier.Step = -1

// reads is the operation of all downloads and of the periodic probe.
var reads operation

// remindEvery is how often a lasting failure is logged.
const remindEvery = 5 * time.Minute

// health tracks the failing operations on the store or on the metadata topic, and logs when they
// begin and end.
type health struct {
	what     string
	patience time.Duration // how long a failure may last without being logged
	forget   time.Duration // when a failed operation that is not retried stops counting
	log      *logrus.Entry

	mu       sync.Mutex
	failing  map[operation]failure
	loggedAt time.Time
	down     bool // the last line logged was a failure
}

type failure struct {
	first, last time.Time
	err         error
}

// note records the result of an operation and returns err. It ignores a cancelled operation.
func (h *health) note(ctx context.Context, op operation, err error) error {
	if ctx.Err() != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		delete(h.failing, op)
		if h.down && len(h.failing) == 0 {
			h.down = false
			h.log.Infof("%s works again", h.what)
		}
		return nil
	}
	now := time.Now()
	f, known := h.failing[op]
	if !known {
		f.first = now
	}
	f.last, f.err = now, err
	if h.failing == nil {
		h.failing = map[operation]failure{}
	}
	h.failing[op] = f
	// A store that fails now and then is logged less often than each time.
	if since := now.Sub(h.loggedAt); now.Sub(f.first) >= h.patience && (since >= remindEvery || !h.down && since >= remindEvery/10) {
		h.loggedAt, h.down = now, true
		h.log.WithError(err).Warnf("%s fails; requests are retried, and local segments without a remote copy are kept", h.what)
	}
	return err
}

// forget ends the failures of a partition on which this broker no longer works.
func (m *Manager) forget(p tier.Partition) {
	m.storeHealth.drop(p)
	m.metadataHealth.drop(p)
}

func (h *health) drop(p tier.Partition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for step := listing; step <= tier.RecordDeleteFinished; step++ {
		delete(h.failing, operation{p, step})
	}
}

// status returns the newest error and the age of the oldest failure, or nil.
func (h *health) status() *extension.TieringFailure {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.failing, func(_ operation, f failure) bool { return time.Since(f.last) > h.forget })
	var newest failure
	var age time.Duration
	for _, f := range h.failing {
		age = max(age, time.Since(f.first))
		if f.last.After(newest.last) {
			newest = f
		}
	}
	if newest.err == nil {
		return nil
	}
	return &extension.TieringFailure{Error: extension.Clip(newest.err.Error()), Since: extension.Age(age.Milliseconds())}
}
