package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
)

// The store loses and changes objects, and a broker may start with an empty mount point instead of the
// store. When the faults end, an operator mounts it and restores the objects that were not replaced.

const (
	clusterName = "simulated"
	scrubPeriod = 4000 // in milliseconds
)

var errWrongStore = errors.New("the store is not the cluster's")

// storeFaults has its own random source, so that it leaves the other faults of a seed as they are.
type storeFaults struct {
	faultRand *world
	unmounts  float64 // the probability for each start of a broker
	claimed   bool    // the store has the cluster's id
}

func (t *tiers) chance(p float64) bool { return p > 0 && !t.s.faultsOver && t.faultRand.chance(p) }

func (t *tiers) drawStoreFaults(seed uint64) {
	w := &world{rand: rand.New(rand.NewPCG(seed, 404))}
	if t.faultRand = w; w.chance(0.3) {
		return
	}
	t.unmounts = 0.2
	if t.s.only.unmountsOften {
		t.unmounts = 0.4
	}
	for range 12 {
		t.s.w.schedule(w.between(time.Second, faultPhase), t.damageObject)
	}
}

// damageObject prefers the newest objects, whose segments may still be local.
func (t *tiers) damageObject() {
	w := t.faultRand
	stored := slices.DeleteFunc(slices.Clone(t.partitions), func(p *remotePartition) bool { return len(p.objects) == 0 })
	if t.s.faultsOver || len(stored) == 0 {
		return
	}
	p := pick(w, stored)
	o := p.objects[len(p.objects)-1]
	if w.chance(0.3) {
		o = pick(w, p.objects)
	}
	if w.chance(0.5) {
		o.changed = slices.Clone(o.records)
		o.changed[pick(w, o.batches).end-1] ^= 1
	} else if o.lostAt == 0 {
		o.lostAt = t.s.w.now
	}
	t.s.Done.ObjectsDamaged++
	t.s.w.tracef("remote: segment %s of %s is damaged; missing: %v", o.id, p.id, o.lostAt > 0)
}

func (t *tiers) stored(o *object) []byte {
	if o.changed != nil && !t.s.faultsOver {
		return o.changed
	}
	return o.records
}

func (t *tiering) isUnmounted() bool { return t.unmounted && !t.s.faultsOver }

// see returns a complete object if this broker finds it in the store.
func (t *tiering) see(p *remotePartition, id tier.ID) *object {
	if o := p.object(id); o != nil && o.indexes != nil && !t.isUnmounted() && (o.lostAt == 0 || t.s.faultsOver) {
		return o
	}
	return nil
}

func (t *tiering) remove(p *remotePartition, id tier.ID) {
	t.s.check(!t.isUnmounted(), "I22: node %d deletes a segment of %s from an empty mount point", t.b.n.id, p.id)
	t.deleteObject(p, id)
}

// checkStore returns an error unless the broker has the store that the cluster has written to.
func (t *tiering) checkStore(r *routine, claim bool) error {
	var owners []string
	if t.claimed && !t.isUnmounted() {
		owners = []string{clusterName}
	}
	witnesses, found := false, false
	for i := 0; owners == nil && i < len(t.partitions); i++ {
		p := t.partitions[i]
		v, err := t.catchUp(r, p)
		if err != nil {
			return err
		}
		for _, w := range v.Witnesses(2) {
			witnesses, found = true, found || t.see(p, w.ID) != nil
		}
	}
	switch tier.JudgeStore(clusterName, owners, witnesses, found) {
	case tier.StoreEmpty, tier.StoreForeign:
		t.s.Done.WrongStores++
		return errWrongStore
	case tier.StoreNew:
		t.unmounted = false // Without a remote segment, an empty mount point cannot be told from a new store.
		t.claimed = t.claimed || claim
	}
	return nil
}

func (t *tiering) suspect(s remoteread.Segment) { t.views[s.Ref.(*remotePartition).id].Suspect(s.ID) }

// confirm looks at the objects of a finished segment, and asks for a check if they are missing.
func (t *tiering) confirm(r *routine, p *remotePartition, id tier.ID) error {
	var o *object
	if err := r.request(&t.store, func() { o = t.see(p, id) }); err != nil || o != nil {
		return err
	}
	t.views[p.id].Suspect(id)
	return errNoObject
}

// repair checks the segments that are suspected or due for the scrubber, and tells the other replicas
// of damage. A follower then uploads its own copy.
func (k *tierTask) repair(r *routine) error {
	_, l, err := k.facts()
	if err != nil {
		return err
	}
	now := k.b.n.clock().UnixMilli()
	k.round++
	checks := k.view().Checks(l, k.leader, k.round)
	if k.leader && k.unmounts > 0 {
		checks = append(checks, k.view().Scrub(k.scrubbed, now, scrubPeriod, 8<<10)...)
	}
	for _, c := range checks {
		if err := k.check(r, c); err != nil {
			return err
		}
	}
	k.scrubbed = now
	for _, job := range k.view().Announcements() {
		if err := k.delete(r, k.remote, job); err != nil {
			return err
		}
		k.view().Judge(job.Segment.ID, k.view().Fault(job.Segment.ID))
	}
	if k.leader {
		return nil
	}
	before := now - 2*tierInterval.Milliseconds()
	return k.uploadAll(r, func(s *tier.Segments, l tier.Log) (tier.Segment, bool) { return s.NextRepair(l, before) })
}

func (k *tierTask) check(r *routine, c tier.Check) error {
	err := k.confirm(r, k.remote, c.ID)
	f := &tier.Fault{Since: k.b.n.clock().UnixMilli()}
	if err == nil && c.Download {
		s := remoteread.Segment{ID: c.ID, Base: c.Start, End: c.End, UsableEnd: c.End, Size: int64(c.Size), Ref: k.remote}
		err = remoteread.Verify(context.Background(), k.tiering, s, c.Epochs.At, func(int) error { return nil })
		f.Changed = true
	}
	switch {
	case err == nil && c.Download:
		f = nil
	case !errors.Is(err, errNoObject) && !errors.Is(err, remoteread.ErrCorrupt):
		return err
	default:
		if err := k.checkStore(r, false); err != nil {
			return err
		}
		if _, err := k.catchUp(r, k.remote); err != nil {
			return err
		}
	}
	k.view().Judge(c.ID, f)
	return nil
}

// checkReleased checks that a replica lets no local segment go whose only objects were missing before
// it looked (I21).
func (k *tierTask) checkReleased(l tier.Log, bound int64, began time.Duration) {
	has := func(o *object, offset int64) bool {
		return k.remote.states[o.id] >= tier.CopyFinished && o.batches[0].base <= offset && offset < o.batches[len(o.batches)-1].next
	}
	for _, lost := range k.remote.objects {
		at := max(lost.batches[0].base, l.LocalStart, k.s.history(k.s.incarnation(k.remote.tp())).deleted)
		if lost.lostAt == 0 || lost.lostAt >= began || at >= bound || !has(lost, at) || k.s.faultsOver || k.topicIsGone(k.remote) || k.s.unclean {
			continue
		}
		k.s.check(slices.ContainsFunc(k.remote.objects, func(o *object) bool { return has(o, at) && (o.lostAt == 0 || o.lostAt >= began) }),
			"I21: node %d lets offset %d of %s go, whose object is missing", k.b.n.id, at, k.remote.id)
	}
}

// countReplacement counts the deletion of a damaged segment whose offsets the log still has.
func (t *tiers) countReplacement(p *remotePartition, id tier.ID) {
	if o := p.object(id); o != nil && (o.lostAt > 0 || o.changed != nil) && !t.topicIsGone(p) &&
		o.batches[len(o.batches)-1].next > t.s.history(t.s.incarnation(p.tp())).deleted {
		t.s.Done.ObjectsReplaced++
	}
}
