package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/broker/wire"
	"barnabas/internal/engine/liveness"
	"barnabas/zkstate"
)

// A broker that was replaced as a leader may never get the controller's requests that say so. It
// finds out from ZooKeeper or from its peers, and sends its clients to other brokers: it marks its
// leaderships as replaced, closes all connections once, and refuses to serve outdated metadata.

const (
	// A fenced broker polls the state znodes of the partitions that it still leads, with backoff.
	minStatePollInterval = 100 * time.Millisecond
	maxStatePollInterval = 5 * time.Second
	// metadataTimeout limits how long this broker treats its metadata as outdated after it was
	// fenced. It is longer than the controller needs to reconnect.
	metadataTimeout = time.Minute
)

var errReplaced = fmt.Errorf("this broker has been replaced as a leader: %w", wire.ErrTryAnotherBroker)

// replacedLeaderCheckState is the state that watchForReplacedLeaders keeps between its periodic
// checks.
type replacedLeaderCheckState struct {
	presumedReplaced []partition.Leadership // leaderships that markPresumedReplaced marked as replaced
	// unpublishedSince is the time since which the liveness report in ZooKeeper has differed from
	// this broker's current one.
	unpublishedSince time.Time
	isolated         bool

	pause    time.Duration
	nextRead time.Time
	last     partition.Leadership // the last leadership that ZooKeeper showed as lost
	fencedAt time.Time            // when this broker was last seen fenced
}

// metadataOutdated implements api.Config.MetadataOutdated.
func (w *failureDetector) metadataOutdated() bool { return w != nil && w.outdated.Load() }

func (w *failureDetector) watchForReplacedLeaders() {
	b := w.b
	var r replacedLeaderCheckState
	var dropped time.Time
	for waitFor(b.ctx, w.timeout/12) {
		now, controller := time.Now(), b.cluster.Load().ControllerID
		w.mu.Lock()
		reports, report, unlisted, isolated := w.mu.reports, w.mu.Report(), w.mu.Unlisted(), w.mu.Isolated()
		w.mu.Unlock()
		if now.Sub(dropped) >= w.timeout/6 {
			dropped = now
			w.dropConnections(report.Silent)
		}
		if r.unpublishedSince.IsZero() || reports[b.brokerID].Equal(report) {
			r.unpublishedSince = now
		}
		_, sessionNumber := b.zk.Session()
		hasSession := b.zk.Alive(sessionNumber)
		fencing := liveness.Judge(reports, controller)
		fenced := hasSession && fencing.Fenced(b.brokerID)
		b.replicas.SetDown(slices.DeleteFunc(slices.Collect(maps.Keys(reports)), func(id int32) bool { return !fencing.Down(id) }))
		unlisted = unlisted && (!hasSession || b.BrokerEpoch() == noBrokerEpoch)
		// A broker that is cut off from both ZooKeeper and its peers cannot know whether it was
		// replaced. A report that stays unpublished shows that ZooKeeper is unreachable.
		isolated = isolated && now.Sub(r.unpublishedSince) >= w.timeout/3

		marked := append(w.markPresumedReplaced(&r, unlisted, isolated), w.markReplacedPerZooKeeper(&r, fenced)...)
		_, controllerFences := reports[controller]
		uninformed := fenced && controllerFences && fencing.Uninformed(b.brokerID, controller)
		outdated := unlisted || isolated || uninformed || w.metadataLags(&r)
		was := w.outdated.Swap(outdated)
		if len(marked) > 0 || isolated && !r.isolated {
			b.server.Disconnect(errReplaced)
		}
		r.isolated = isolated
		if len(marked) > 0 || outdated != was {
			b.background.Go(func() {
				w.logReplaced(len(marked), was, outdated)
				for _, l := range marked {
					l.Wake()
				}
			})
		}
	}
}

func (w *failureDetector) logReplaced(marked int, was, outdated bool) {
	if marked > 0 {
		w.log.Warnf("This broker was replaced as a leader without a request from the controller; closed its connections so that clients move. Partitions: %d", marked)
	}
	switch {
	case outdated && !was:
		w.log.Warn("This broker's metadata may be outdated; it refuses Metadata and FindCoordinator requests so that clients ask another broker")
	case was && !outdated:
		w.log.Info("This broker serves Metadata and FindCoordinator requests again")
	}
}

// markPresumedReplaced marks leaderships as replaced without proof from ZooKeeper. If the cluster
// considers this broker dead (unlisted), it marks all of them. If this broker is isolated, it marks
// those whose ISR has another member. It removes the marks when neither is true any more.
//
// Closing the connections once would not be enough: clients that request metadata before the
// election reconnect to this broker, and consumers would then stay connected to it.
func (w *failureDetector) markPresumedReplaced(r *replacedLeaderCheckState, unlisted, isolated bool) (marked []partition.Leadership) {
	if !unlisted && !isolated {
		for _, l := range r.presumedReplaced {
			l.Unmark()
		}
		r.presumedReplaced = nil
		return nil
	}
	for _, l := range w.b.replicas.Leaderships() {
		p := w.b.cluster.Load().Partition(l.TP.Topic, l.TP.Partition)
		if (unlisted || p != nil && len(p.ISR) > 1) && l.MarkReplaced() {
			marked = append(marked, l)
		}
	}
	r.presumedReplaced = append(r.presumedReplaced, marked...)
	return marked
}

// markReplacedPerZooKeeper marks a fenced broker's leaderships as replaced where ZooKeeper shows a
// new leader.
func (w *failureDetector) markReplacedPerZooKeeper(r *replacedLeaderCheckState, fenced bool) (marked []partition.Leadership) {
	b, now := w.b, time.Now()
	if !fenced {
		r.pause, r.nextRead = 0, time.Time{}
		return nil
	}
	r.fencedAt = now
	if now.Before(r.nextRead) {
		return nil
	}
	r.pause = min(max(r.pause*3/2, minStatePollInterval), maxStatePollInterval)
	r.nextRead = now.Add(r.pause)
	led := b.replicas.Leaderships()
	ops := make([]zkstate.Op, len(led))
	for i, l := range led {
		ops[i] = zkstate.Get(zkstate.PartitionStatePath(l.TP.Topic, l.TP.Partition))
	}
	ctx, cancel := context.WithTimeout(b.ctx, w.timeout)
	defer cancel()
	results, _ := b.zk.Do(ctx, ops) // a znode that could not be read is read at the next check
	for i, result := range results {
		state, err := zkstate.DecodePartitionState(result.Data)
		if err == nil && state.LeaderEpoch > led[i].Epoch && state.Leader != b.brokerID && led[i].MarkReplaced() {
			r.last, marked = led[i], append(marked, led[i])
		}
	}
	return marked
}

// metadataLags reports whether the metadata still names this broker as leader of a partition that
// it has lost.
func (w *failureDetector) metadataLags(r *replacedLeaderCheckState) bool {
	p := w.b.cluster.Load().Partition(r.last.TP.Topic, r.last.TP.Partition)
	if p == nil || p.LeaderEpoch > r.last.Epoch || time.Since(r.fencedAt) > metadataTimeout {
		r.last = partition.Leadership{}
		return false
	}
	return true
}
