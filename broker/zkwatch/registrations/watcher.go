// Package registrations follows what ZooKeeper says about the brokers of the cluster: their broker
// epochs, which of them have the consumer protocol, and the finalised features.
package registrations

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"barnabas/broker/zkwatch/notify"
	"barnabas/zkstate"
)

// NoEpoch is the broker epoch of a broker that is not registered.
const NoEpoch = int64(-1)

// Watcher watches /brokers/ids and tracks each broker's epoch, the czxid of its znode
// (KIP-380). The epoch distinguishes a restarted follower from its previous process (KIP-903).
// Below inter.broker.protocol.version 3.5, neither fetches nor controller requests carry it.
type Watcher struct {
	zk     *zkstate.Client
	epochs atomic.Pointer[map[int32]int64]

	guards []*ProtocolGuard
}

// NewWatcher returns a Watcher that keeps the guards current. It ignores those that are nil.
func NewWatcher(zk *zkstate.Client, guards ...*ProtocolGuard) *Watcher {
	w := &Watcher{zk: zk, guards: slices.DeleteFunc(guards, func(g *ProtocolGuard) bool { return g == nil })}
	w.epochs.Store(&map[int32]int64{})
	return w
}

// EpochOf is the epoch of a broker's registration, -1 when it is not known.
func (w *Watcher) EpochOf(id int32) int64 {
	if epoch, known := (*w.epochs.Load())[id]; known {
		return epoch
	}
	return NoEpoch
}

// Follow reads the registrations now and at each change until ctx ends. It calls changed after each
// read.
func (w *Watcher) Follow(ctx context.Context, events <-chan zkstate.Event, changed func()) {
	notify.Follow(ctx, events, zkstate.BrokerIDsPath, func(ctx context.Context) { w.refresh(ctx, changed) })
}

// refresh reads all registrations and sets the next watch. A broker that registers again changes
// the list of children twice, so the watch sees it. After a failed read all epochs are unknown
// until the next session: a stale epoch would keep a follower out of the ISR permanently.
func (w *Watcher) refresh(ctx context.Context, changed func()) {
	var live liveBrokers
	for _, g := range w.guards {
		live = g.refresh(ctx, w.read)
	}
	if len(w.guards) == 0 {
		live, _ = w.read(ctx)
	}
	if ctx.Err() != nil {
		return
	}
	w.epochs.Store(&live.epochs)
	changed()
}

// liveBrokers is the content of /brokers/ids.
type liveBrokers struct {
	parent   zkstate.Stat
	epochs   map[int32]int64
	features map[int32]map[string]zkstate.FeatureRange
}

// without returns the sorted ids of the brokers that lack a feature.
func (l liveBrokers) without(feature string) []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.features)), func(id int32) bool {
		_, has := l.features[id][feature]
		return has
	})
}

func (w *Watcher) read(ctx context.Context) (liveBrokers, error) {
	list, err := w.zk.One(ctx, zkstate.Children(zkstate.BrokerIDsPath).Watched())
	if err != nil {
		return liveBrokers{}, err
	}
	var ids []int32
	var reads []zkstate.Op
	for _, name := range list.Children {
		if id, err := strconv.ParseInt(name, 10, 32); err == nil {
			ids, reads = append(ids, int32(id)), append(reads, zkstate.Get(zkstate.BrokerIDPath(int32(id))))
		}
	}
	results, err := w.zk.Do(ctx, reads)
	if err != nil {
		return liveBrokers{}, err
	}
	live := liveBrokers{parent: list.Stat, epochs: make(map[int32]int64, len(ids)), features: map[int32]map[string]zkstate.FeatureRange{}}
	for i, result := range results {
		if result.Err == nil {
			live.epochs[ids[i]] = result.Stat.Czxid
		}
		// An unreadable registration counts as a broker without features.
		reg, _ := zkstate.DecodeBroker(ids[i], result.Data)
		if !errors.Is(result.Err, zkstate.ErrNoNode) {
			live.features[ids[i]] = reg.Features
		}
	}
	return live, nil
}
