package detector

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/broker/internal/wait"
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

// MetadataOutdated implements api.Config.MetadataOutdated.
func (d *Detector) MetadataOutdated() bool { return d.outdated.Load() }

func (d *Detector) watchForReplacedLeaders(ctx context.Context) {
	var r replacedLeaderCheckState
	var dropped time.Time
	for wait.For(ctx, d.cfg.Timeout/12) {
		now, controller := time.Now(), d.cfg.Cluster.Load().ControllerID
		d.mu.Lock()
		reports, report, unlisted, isolated := d.mu.reports, d.mu.Report(), d.mu.Unlisted(), d.mu.Isolated()
		d.mu.Unlock()
		if now.Sub(dropped) >= d.cfg.Timeout/6 {
			dropped = now
			d.dropConnections(report.Silent)
		}
		if r.unpublishedSince.IsZero() || reports[d.cfg.BrokerID].Equal(report) {
			r.unpublishedSince = now
		}
		_, sessionNumber := d.cfg.ZK.Session()
		hasSession := d.cfg.ZK.Alive(sessionNumber)
		fencing := liveness.Judge(reports, controller)
		fenced := hasSession && fencing.Fenced(d.cfg.BrokerID)
		d.cfg.Replicas.SetDown(slices.DeleteFunc(slices.Collect(maps.Keys(reports)), func(id int32) bool { return !fencing.Down(id) }))
		unlisted = unlisted && (!hasSession || !d.cfg.Registered())
		// A broker that is cut off from both ZooKeeper and its peers cannot know whether it was
		// replaced. A report that stays unpublished shows that ZooKeeper is unreachable.
		isolated = isolated && now.Sub(r.unpublishedSince) >= d.cfg.Timeout/3

		marked := append(d.markPresumedReplaced(&r, unlisted, isolated), d.markReplacedPerZooKeeper(ctx, &r, fenced)...)
		_, controllerFences := reports[controller]
		uninformed := fenced && controllerFences && fencing.Uninformed(d.cfg.BrokerID, controller)
		outdated := unlisted || isolated || uninformed || d.metadataLags(&r)
		was := d.outdated.Swap(outdated)
		if len(marked) > 0 || isolated && !r.isolated {
			d.cfg.Disconnect(errReplaced)
		}
		r.isolated = isolated
		if len(marked) > 0 || outdated != was {
			d.cfg.Go(func() {
				d.logReplaced(len(marked), was, outdated)
				for _, l := range marked {
					l.Wake()
				}
			})
		}
	}
}

func (d *Detector) logReplaced(marked int, was, outdated bool) {
	if marked > 0 {
		d.cfg.Log.Warnf("This broker was replaced as a leader without a request from the controller; closed its connections so that clients move. Partitions: %d", marked)
	}
	switch {
	case outdated && !was:
		d.cfg.Log.Warn("This broker's metadata may be outdated; it refuses Metadata and FindCoordinator requests so that clients ask another broker")
	case was && !outdated:
		d.cfg.Log.Info("This broker serves Metadata and FindCoordinator requests again")
	}
}

// markPresumedReplaced marks leaderships as replaced without proof from ZooKeeper. If the cluster
// considers this broker dead (unlisted), it marks all of them. If this broker is isolated, it marks
// those whose ISR has another member. It removes the marks when neither is true any more.
//
// Closing the connections once would not be enough: clients that request metadata before the
// election reconnect to this broker, and consumers would then stay connected to it.
func (d *Detector) markPresumedReplaced(r *replacedLeaderCheckState, unlisted, isolated bool) (marked []partition.Leadership) {
	if !unlisted && !isolated {
		for _, l := range r.presumedReplaced {
			l.Unmark()
		}
		r.presumedReplaced = nil
		return nil
	}
	for _, l := range d.cfg.Replicas.Leaderships() {
		p := d.cfg.Cluster.Load().Partition(l.TP.Topic, l.TP.Partition)
		if (unlisted || p != nil && len(p.ISR) > 1) && l.MarkReplaced() {
			marked = append(marked, l)
		}
	}
	r.presumedReplaced = append(r.presumedReplaced, marked...)
	return marked
}

// markReplacedPerZooKeeper marks a fenced broker's leaderships as replaced where ZooKeeper shows a
// new leader.
func (d *Detector) markReplacedPerZooKeeper(ctx context.Context, r *replacedLeaderCheckState, fenced bool) (marked []partition.Leadership) {
	now := time.Now()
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
	led := d.cfg.Replicas.Leaderships()
	ops := make([]zkstate.Op, len(led))
	for i, l := range led {
		ops[i] = zkstate.Get(zkstate.PartitionStatePath(l.TP.Topic, l.TP.Partition))
	}
	ctx, cancel := context.WithTimeout(ctx, d.cfg.Timeout)
	defer cancel()
	results, _ := d.cfg.ZK.Do(ctx, ops) // a znode that could not be read is read at the next check
	for i, result := range results {
		state, err := zkstate.DecodePartitionState(result.Data)
		if err == nil && state.LeaderEpoch > led[i].Epoch && state.Leader != d.cfg.BrokerID && led[i].MarkReplaced() {
			r.last, marked = led[i], append(marked, led[i])
		}
	}
	return marked
}

// metadataLags reports whether the metadata still names this broker as leader of a partition that
// it has lost.
func (d *Detector) metadataLags(r *replacedLeaderCheckState) bool {
	p := d.cfg.Cluster.Load().Partition(r.last.TP.Topic, r.last.TP.Partition)
	if p == nil || p.LeaderEpoch > r.last.Epoch || time.Since(r.fencedAt) > metadataTimeout {
		r.last = partition.Leadership{}
		return false
	}
	return true
}
