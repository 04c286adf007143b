package tiering

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/remotesegment"
)

// maxWitnesses is how many segments are looked for in a store that does not name the cluster.
const maxWitnesses = 16

// ownership is the operation that checks the identity of the store.
var ownership = operation{step: listing}

var errWrongStore = errors.New("nothing is uploaded to it or deleted from it, and local segments are kept")

// storeIdentity is the state of the check that the store is the cluster's own.
type storeIdentity struct {
	turn  chan struct{} // holds a token during a search for witnesses
	wrong atomic.Pointer[failure]
}

// checkStore returns an error unless the store is the one that the cluster has written to. A mount
// can go at any time, so it precedes each job. It costs one read if the store names the cluster.
// With claim, it names the cluster in a store that no cluster has used.
func (m *Manager) checkStore(ctx context.Context, claim bool) error {
	owners, err := m.cfg.Storage.Owners(ctx)
	if err == nil && tier.JudgeStore(m.cfg.ClusterID, owners, false, false) != tier.StoreOwn {
		err = holding(ctx, m.identity.turn, func() error { return m.identify(ctx, claim) })
	}
	if err == nil {
		m.identity.wrong.Store(nil)
	} else if errors.Is(err, errUnknown) {
		return err // The store has not failed.
	}
	return m.storeHealth.note(ctx, ownership, err)
}

func (m *Manager) identify(ctx context.Context, claim bool) error {
	if last := m.identity.wrong.Load(); last != nil && time.Since(last.last) < m.cfg.Interval {
		return last.err
	}
	owners, err := m.cfg.Storage.Owners(ctx)
	if err != nil {
		return err
	}
	verdict, err := m.judgeStore(ctx, owners)
	if err == nil && verdict > tier.StoreAdopted && (claim || verdict != tier.StoreNew) {
		// Only all of the metadata can show that the cluster has no segment in this store.
		_, unread := m.readAll(ctx)
		if verdict, err = m.judgeStore(ctx, owners); err == nil && verdict > tier.StoreAdopted && unread != nil {
			err = fmt.Errorf("%w: %v", errUnknown, unread)
		}
	}
	switch {
	case err != nil || verdict == tier.StoreOwn || verdict == tier.StoreNew && !claim:
		return err
	case verdict == tier.StoreEmpty:
		err = fmt.Errorf("it has, or lets this broker read, neither the object %s nor the segments that %s names", remotesegment.OwnersObject, tier.MetadataTopic)
	case verdict == tier.StoreForeign:
		err = fmt.Errorf("its object %s names cluster %.100s", remotesegment.OwnersObject, strings.Join(owners, ", "))
	default:
		if err = m.cfg.Storage.SetOwners(ctx, append(owners, m.cfg.ClusterID)); err == nil {
			m.cfg.Log.Infof("Recorded cluster id %s in remote storage %s", m.cfg.ClusterID, m.cfg.Storage)
		} else if verdict == tier.StoreAdopted || errors.Is(err, remotesegment.ErrDenied) {
			return nil // A policy may allow only the segments' keys. They identify the store then.
		}
		return err
	}
	err = fmt.Errorf("%s is not the store of cluster %s: %v; %w", m.cfg.Storage, m.cfg.ClusterID, err, errWrongStore)
	m.identity.wrong.Store(&failure{last: time.Now(), err: err})
	return err
}

// judgeStore looks for some of the segments that this broker has read of.
func (m *Manager) judgeStore(ctx context.Context, owners []string) (tier.StoreVerdict, error) {
	var newest, older []remotesegment.Segment
	m.eachPartition(func(p tier.Partition, s *tier.Segments) {
		for i, w := range s.Witnesses(maxWitnesses - min(len(older), maxWitnesses-1)) {
			if i == 0 {
				newest = append(newest, stored(p, w))
			} else {
				older = append(older, stored(p, w))
			}
		}
	})
	witnesses, found := append(newest, older...), false
	for i := 0; i < min(len(witnesses), maxWitnesses) && !found; i++ {
		_, err := m.cfg.Storage.Open(ctx, witnesses[i])
		if found = err == nil; !found && !isDamage(err) {
			return 0, err
		}
	}
	return tier.JudgeStore(m.cfg.ClusterID, owners, len(witnesses) > 0, found), nil
}

// readAll catches up with all partitions of the metadata topic, or with as many as it can.
func (m *Manager) readAll(ctx context.Context) (shards []*shard, err error) {
	shards, err = m.openTopic(ctx, false)
	for _, s := range shards {
		if failed := m.read(ctx, s); failed != nil {
			err = failed
			m.forget(s.name()) // The tasks that depend on it report its failures.
		}
	}
	return shards, err
}

// eachPartition visits the partitions in the shards that this broker has read.
func (m *Manager) eachPartition(visit func(tier.Partition, *tier.Segments)) {
	m.mu.Lock()
	shards := m.mu.shards
	m.mu.Unlock()
	for _, s := range shards {
		s.mu.RLock()
		for p, segments := range s.partitions {
			visit(p, segments)
		}
		s.mu.RUnlock()
	}
}
