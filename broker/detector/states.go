package detector

import (
	"context"
	"time"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/liveness"
)

// A broker that the controller's requests do not reach polls the state znodes, and takes its roles
// and its metadata from them.

const (
	// Elections follow a changed report, so the polls are frequent after one. The pause is at least
	// as long as the last poll took, and grows to maxPauseFactor times that.
	minStatePause  = 100 * time.Millisecond
	pauseGrowth    = 1.2
	maxPauseFactor = 10
)

func (d *Detector) pollStates(ctx context.Context) {
	// A disk can hang in a change of role, which must not stop the polls.
	due := make(chan []partition.LeaderAndISRPartition, 1)
	defer close(due)
	d.cfg.Go(func() {
		for states := range due {
			d.cfg.Replicas.TakeRoles(states)
		}
	})
	var pause <-chan time.Time
	for factor := 1.0; ; factor = min(factor*pauseGrowth, maxPauseFactor) {
		select {
		case <-ctx.Done():
			return
		case <-d.reportsChanged:
			factor = 1
		case <-pause:
		}
		pause = nil
		fencing, began := d.fencing(), time.Now()
		if !fencing.Missed(d.cfg.BrokerID) && !fencing.Fenced(d.cfg.BrokerID) {
			continue
		}
		states := d.readStates(ctx, fencing)
		pause = time.After(time.Duration(factor * float64(max(minStatePause, time.Since(began)))))
		if fencing.Down(d.cfg.BrokerID) {
			d.sendClientsAway(d.markReplaced(states))
		} else if len(states) > 0 {
			select {
			case due <- states:
			default:
			}
		}
	}
}

// readStates updates the metadata from ZooKeeper and returns all partitions' states, unless the
// controller reaches this broker.
func (d *Detector) readStates(ctx context.Context, fencing liveness.Fencing) []partition.LeaderAndISRPartition {
	read := func(ops ...zkstate.Op) ([]zkstate.Result, error) { return d.cfg.ZK.Do(ctx, ops) }
	controller, epoch := ReadController(read)
	// If this broker is not registered, another process may own its id.
	if controller < 0 || !fencing.Uninformed(d.cfg.BrokerID, controller) || !d.cfg.Registered() {
		return nil
	}
	var tps []topicref.TopicPartition
	for t := range d.cfg.Cluster.Load().Topics() {
		for _, p := range t.Partitions {
			tps = append(tps, topicref.TopicPartition{Topic: t.Name, Partition: p.ID})
		}
	}
	states := ReadRoles(read, tps)
	var topics []metadata.Topic
	for _, s := range states {
		if len(topics) == 0 || topics[len(topics)-1].Name != s.Topic {
			topics = append(topics, metadata.Topic{Name: s.Topic, ID: s.TopicID})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, &metadata.Partition{ID: s.Partition, Leader: s.Leader, LeaderEpoch: s.LeaderEpoch,
			ControllerEpoch: s.ControllerEpoch, PartitionEpoch: s.PartitionEpoch, ISR: s.ISR, Replicas: s.Replicas})
	}
	d.cfg.Cluster.Advance(controller, epoch, topics)
	return states
}

// markReplaced marks the leaderships that the states show to be lost. Unlike a change of role, that
// needs no disk.
func (d *Detector) markReplaced(states []partition.LeaderAndISRPartition) (marked []partition.Leadership) {
	led := map[topicref.TopicPartition]partition.Leadership{}
	for _, l := range d.cfg.Replicas.Leaderships() {
		led[l.TP] = l
	}
	for _, s := range states {
		l, leads := led[topicref.TopicPartition{Topic: s.Topic, Partition: s.Partition}]
		if leads && s.LeaderEpoch > l.Epoch && s.Leader != d.cfg.BrokerID && l.MarkReplaced() {
			marked = append(marked, l)
		}
	}
	return marked
}
