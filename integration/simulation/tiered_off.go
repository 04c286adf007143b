package simulation

import (
	"errors"
	"time"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/commitlog"
)

// This file turns off tiered storage (KIP-950) for the topics with the config tiers.plain, which
// stands for their configs in ZooKeeper.

// planTurningOff stops the uploads, turns tiering off, or does one after the other. Half of the
// runs that turn it off turn it on again.
func (t *tiers) planTurningOff(w *world) {
	t.plain.SegmentBytes = 200 // so that there are remote segments early
	on := t.plain
	paused, off := on, on
	paused.CopyDisabled, paused.LocalRetentionMs, paused.LocalRetentionBytes = true, -2, -2
	off.Tiered, off.RemoteDropped, off.RetentionMs, off.RetentionBytes = false, true, -1, -1
	at, pauses := w.between(faultPhase/4, faultPhase/2), w.chance(0.5)
	if pauses {
		t.s.w.schedule(at, func() { t.configure(paused) })
		at += w.between(0, faultPhase/3)
	}
	if pauses && w.chance(0.4) {
		return
	}
	again := w.chance(0.5)
	t.s.w.schedule(at+time.Millisecond, func() {
		t.turnedOff = true
		t.configure(off)
		for _, p := range t.partitions {
			t.allowDrop(p)
		}
		if again {
			t.turnOnAgain(on)
		}
	})
}

// turnOnAgain retries like an operator whose request is refused while segments are left.
func (t *tiers) turnOnAgain(on commitlog.Config) {
	t.s.duringFaults(100*time.Millisecond, func() {
		for _, p := range t.partitions {
			//purecore:anyorder any live segment refuses the request
			for _, state := range p.states {
				if state != tier.DeleteFinished && t.asksToDelete(p) {
					t.turnOnAgain(on)
					return
				}
			}
		}
		t.configure(on)
	})
}

// configure changes the config. Each broker reads it at another time, and may miss a change.
func (t *tiers) configure(c commitlog.Config) {
	t.plain = c
	t.s.w.tracef("plain topics are tiered: %v, without uploads: %v", c.Tiered, c.CopyDisabled)
	for _, n := range t.s.nodes {
		n.later(t.s.w.between(0, time.Second), func() {
			configs := map[string]commitlog.Config{}
			for _, log := range n.broker.logs.All() {
				configs[log.TP().Topic] = t.s.topicConfig(log.TP().Topic)
			}
			n.broker.logs.UpdateTopicConfigs(configs)
			n.broker.afterStep()
		})
	}
}

func (t *tiers) asksToDelete(p *remotePartition) bool {
	return !t.topicIsGone(p) && t.s.topicConfig(p.id.Topic).RemoteDropped
}

// allowDrop accepts the loss of the records that were uploaded when their deletion was asked for.
func (t *tiers) allowDrop(p *remotePartition) {
	if !t.turnedOff || !t.asksToDelete(p) {
		return
	}
	h := t.s.history(t.s.incarnation(p.tp()))
	for _, o := range p.objects {
		if p.states[o.id] == tier.CopyFinished {
			h.deleted = max(h.deleted, o.batches[len(o.batches)-1].next)
		}
	}
}

// emptyUntiered deletes the remote segments of the untiered partitions that this broker leads.
func (t *tiering) emptyUntiered(r *routine) error {
	for _, replica := range t.b.replicas.All() {
		log := replica.Log()
		if log == nil || t.b.failed || !log.Config().RemoteDropped || log.TopicID().IsZero() || !replica.Status().IsLeader {
			continue
		}
		if err := log.DropRemote(); err != nil {
			return err
		}
		if err := t.empty(r, t.partition(partitionOf(log))); err != nil {
			return err
		}
	}
	return nil
}

func (t *tiering) empty(r *routine, p *remotePartition) error {
	v, err := t.catchUp(r, p)
	if err != nil {
		return err
	}
	for _, job := range v.DeleteAll() {
		asked := false
		if err := r.request(&t.metadata, func() { asked = t.asksToDelete(p) }); err != nil || !asked {
			return err
		}
		t.s.Done.UntieredDeletions++
		if err := t.delete(r, p, job); err != nil && !errors.Is(err, errNotAllowed) {
			return err
		}
	}
	listed, err := t.list(r, p)
	for _, o := range listed {
		if err == nil && v.Deleted(o.id) {
			err = r.request(&t.store, func() { t.deleteObject(p, o.id) })
		}
	}
	return err
}
