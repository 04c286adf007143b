package detector

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/wire"
)

// A broker without ZooKeeper cannot read whether it has been replaced as a leader. It goes by its
// peers, and refuses only what can be wrong.

// A broker with outdated metadata refuses Metadata requests for half a timeout out of every
// refusalPeriod timeouts. That makes a client which is connected to no other broker try one, and
// still serves a client that can reach no other. Shorter periods would keep librdkafka's reconnect
// backoff growing.
const refusalPeriod = 5

var errReplaced = fmt.Errorf("this broker has been replaced as a leader: %w", wire.ErrTryAnotherBroker)

// contact is what a broker knows of its place in the cluster.
type contact int8

const (
	inContact contact = iota
	isolated          // it reaches neither ZooKeeper nor most peers
	unlisted          // the controller has told its peers that it is gone
)

// RefusesMetadata implements api.Config.RefusesMetadata.
func (d *Detector) RefusesMetadata() bool {
	since := d.outdatedSince.Load()
	if since == nil {
		return false
	}
	// A broker that the controller has never reached has nothing to serve.
	return len(d.cfg.Cluster.Load().Brokers) == 0 || time.Since(*since)%(refusalPeriod*d.cfg.Timeout) < d.cfg.Timeout/2
}

// MetadataOutdated implements api.Config.MetadataOutdated.
func (d *Detector) MetadataOutdated() bool { return d.outdatedSince.Load() != nil }

func (d *Detector) watchContact(ctx context.Context) {
	var dropped, published time.Time
	var marked []partition.Leadership
	before := inContact
	tick := d.cfg.Timeout / 12
	// Ticks are a little more or less than their interval apart.
	ticksSince := func(t time.Time) int64 { return int64(time.Since(t).Round(tick) / tick) }
	for wait.Next(ctx, tick) {
		now, self := time.Now(), d.cfg.BrokerID
		d.mu.Lock()
		reports, fencing, report := d.mu.reports, d.mu.fencing, d.mu.Report()
		gone, alone := d.mu.Unlisted(), d.mu.Isolated()
		d.mu.Unlock()
		if ticksSince(dropped) >= 2 {
			dropped = now
			d.dropConnections(report.Silent)
		}
		d.cfg.Replicas.SetDown(slices.DeleteFunc(slices.Collect(maps.Keys(reports)), func(id int32) bool { return !fencing.Down(id) }))
		var silent []int32
		for _, p := range report.Silent {
			silent = append(silent, p.ID)
		}
		d.cfg.Replicas.SetUnreachable(silent)

		if published.IsZero() || reports[self].Equal(report) {
			published = now
		}
		_, sessionNumber := d.cfg.ZK.Session()
		hasSession, state := d.cfg.ZK.Alive(sessionNumber), inContact
		switch {
		case gone && (!hasSession || !d.cfg.Registered()):
			state = unlisted
		// A report that stays unpublished shows that ZooKeeper is unreachable.
		case alone && ticksSince(published) >= 4:
			state = isolated
		}
		if state != before {
			for _, l := range marked {
				l.Unmark()
			}
			before, marked = state, nil
		}
		more := d.markPossiblyLost(state)
		marked = append(marked, more...)
		d.setOutdated(state != inContact || hasSession && fencing.Fenced(self) && fencing.Uninformed(self, d.cfg.Cluster.Load().ControllerID))
		d.sendClientsAway(more)
	}
}

// markPossiblyLost marks the leaderships that the controller can have given to another ISR member,
// and returns those that were not marked before. Their committed records are still served, since a
// client that is connected only to this broker may never hear of the new leader.
func (d *Detector) markPossiblyLost(state contact) (marked []partition.Leadership) {
	if state == inContact {
		return nil
	}
	followed := time.Now().Add(-d.cfg.Timeout * 2 / 3)
	for _, l := range d.cfg.Replicas.Leaderships() {
		if state == unlisted && !l.HasSuccessor() || state == isolated && l.FollowedSince(followed) {
			l.Unmark()
		} else if l.MarkReadOnly() {
			marked = append(marked, l)
		}
	}
	return marked
}

// sendClientsAway closes all connections after leaderships were marked, since requests for them may
// be waiting, and starts a time of refusing Metadata requests. With an error alone, a librdkafka
// producer takes 30 s to move.
func (d *Detector) sendClientsAway(marked []partition.Leadership) {
	if len(marked) == 0 {
		return
	}
	if since := d.outdatedSince.Load(); since != nil {
		d.outdatedSince.CompareAndSwap(since, new(time.Now()))
	}
	d.cfg.Disconnect(errReplaced)
	d.cfg.Go(func() {
		d.cfg.Log.Warnf("This broker has or may have been replaced as a leader without a request from the controller; "+
			"closed its connections so that clients move. Partitions: %d", len(marked))
		for _, l := range marked {
			l.Wake()
		}
	})
}

func (d *Detector) setOutdated(outdated bool) {
	switch {
	case outdated && !d.MetadataOutdated():
		d.outdatedSince.Store(new(time.Now()))
		d.cfg.Go(func() {
			d.cfg.Log.Warn("This broker's metadata may be outdated; it refuses some Metadata and FindCoordinator requests so that clients ask another broker")
		})
	case !outdated && d.MetadataOutdated():
		d.outdatedSince.Store(nil)
		d.cfg.Go(func() { d.cfg.Log.Info("This broker serves all Metadata and FindCoordinator requests again") })
	}
}
