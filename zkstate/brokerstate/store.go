// Package brokerstate keeps what the cluster remembers of a broker while it is down: its last rack,
// when it last ran, and whether it is drained (compare KIP-1066). Each fact has its own znode, so that
// their writers never conflict. See zkstate/FORMAT.md.
package brokerstate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

// The parents of the brokers' znodes.
const (
	RacksRoot   = "/cluster/barnabas_racks"
	DrainedRoot = "/cluster/barnabas_drained"
)

// znodeVersion is the version of all these znodes. The fields of another version are unknown.
const znodeVersion = 1

type rackZnode struct {
	Version int     `json:"version"`
	Rack    *string `json:"rack"`
}

type drainedZnode struct {
	Version int   `json:"version"`
	Since   int64 `json:"since"`
}

func path(root string, broker int32) string { return root + "/" + strconv.Itoa(int(broker)) }

func encode(znode any) []byte {
	data, _ := json.Marshal(znode) // numbers and strings cannot fail
	return data
}

// decodeRack returns nil for a znode that is missing, malformed or of another version.
func decodeRack(data []byte) *string {
	var n rackZnode
	if json.Unmarshal(data, &n) != nil || n.Version != znodeVersion {
		return nil
	}
	return n.Rack
}

// decodeSince returns when a broker was drained, or 0 for a znode that is malformed or of another
// version. Such a znode is still a mark.
func decodeSince(data []byte) int64 {
	var n drainedZnode
	if json.Unmarshal(data, &n) != nil || n.Version != znodeVersion {
		return 0
	}
	return n.Since
}

// isOfLaterRelease reports whether a znode has a version that this release does not know.
func isOfLaterRelease(data []byte) bool {
	var n struct{ Version int }
	return json.Unmarshal(data, &n) == nil && n.Version > znodeVersion
}

func rackOf(b zkstate.Broker) string {
	if b.Rack == nil {
		return ""
	}
	return *b.Rack
}

// IDs returns the broker ids among the children of a root, in ascending order.
func IDs(children []string) (ids []int32) {
	for _, name := range children {
		id, err := strconv.ParseInt(name, 10, 32)
		if err == nil {
			ids = append(ids, int32(id))
		}
	}
	slices.Sort(ids)
	return ids
}

// Store reads and writes the znodes.
type Store struct{ ZK *zkstate.Client }

// Drained returns the drained brokers, in ascending order.
func (s Store) Drained(ctx context.Context) ([]int32, error) { return s.list(ctx, DrainedRoot) }

// list syncs first: the last write may have gone through another broker and ZooKeeper server.
func (s Store) list(ctx context.Context, root string) ([]int32, error) {
	results, err := s.ZK.Do(ctx, []zkstate.Op{zkstate.Sync(root), zkstate.Children(root)})
	if err != nil {
		return nil, err
	}
	listed := results[1]
	if listed.Err != nil && !errors.Is(listed.Err, zkstate.ErrNoNode) {
		return nil, listed.Err
	}
	return IDs(listed.Children), nil
}

func (s Store) read(ctx context.Context, root string) (map[int32]zkstate.Result, error) {
	ids, err := s.list(ctx, root)
	if err != nil {
		return nil, err
	}
	var reads []zkstate.Op
	for _, id := range ids {
		reads = append(reads, zkstate.Get(path(root, id)))
	}
	results, err := s.ZK.Do(ctx, reads)
	if err != nil {
		return nil, err
	}
	found := map[int32]zkstate.Result{}
	for i, r := range results {
		if r.Err == nil {
			found[ids[i]] = r
		} else if !errors.Is(r.Err, zkstate.ErrNoNode) {
			return nil, r.Err
		}
	}
	return found, nil
}

// RememberRacks stores the rack of each registered broker, since Kafka does not store
// their own. It writes only what has changed.
func (s Store) RememberRacks(ctx context.Context) error {
	for {
		err := s.storeRacks(ctx)
		conflict := errors.Is(err, zkstate.ErrBadVersion) || errors.Is(err, zkstate.ErrConnectionLoss)
		if !conflict || ctx.Err() != nil {
			return err
		}
	}
}

// storeRacks reads the stored racks before the registrations. So its conditional write cannot replace
// the rack that a later registration has stored.
func (s Store) storeRacks(ctx context.Context) error {
	stored, err := s.read(ctx, RacksRoot)
	if err != nil {
		return err
	}
	live, err := s.ZK.LiveBrokers(ctx)
	if err != nil {
		return err
	}
	for _, b := range live {
		rack := rackOf(b)
		data := encode(rackZnode{Version: znodeVersion, Rack: &rack})
		old, exists := stored[b.ID]
		oldRack := decodeRack(old.Data)
		switch {
		case !exists:
			err = s.ZK.CreateRecursive(ctx, path(RacksRoot, b.ID), data)
		case isOfLaterRelease(old.Data): // overwriting it would drop fields that this release does not know
		case oldRack == nil || *oldRack != rack:
			_, err = s.ZK.One(ctx, zkstate.Set(path(RacksRoot, b.ID), data, old.Stat.Version))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// List returns the brokers that are registered, have a stored rack or are drained, by id.
func (s Store) List(ctx context.Context) ([]extension.KnownBroker, error) {
	racks, err := s.read(ctx, RacksRoot)
	if err != nil {
		return nil, err
	}
	marks, err := s.read(ctx, DrainedRoot)
	if err != nil {
		return nil, err
	}
	live, err := s.ZK.LiveBrokers(ctx)
	if err != nil {
		return nil, err
	}
	known := map[int32]extension.KnownBroker{}
	for id, r := range racks {
		known[id] = extension.KnownBroker{ID: id, Rack: decodeRack(r.Data)}
	}
	for _, b := range live {
		known[b.ID] = extension.KnownBroker{ID: b.ID, Rack: new(rackOf(b))}
	}
	for id, r := range marks {
		known[id] = extension.KnownBroker{ID: id, Rack: known[id].Rack, Drained: true, DrainedSince: decodeSince(r.Data)}
	}
	list := []extension.KnownBroker{}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		list = append(list, known[id])
	}
	return list, nil
}

// SetDrained sets or clears a broker's mark. A mark that exists keeps its time.
func (s Store) SetDrained(ctx context.Context, broker int32, drained bool) error {
	at := path(DrainedRoot, broker)
	if drained {
		return s.ZK.CreateRecursive(ctx, at, encode(drainedZnode{Version: znodeVersion, Since: time.Now().UnixMilli()}))
	}
	for {
		_, err := s.ZK.One(ctx, zkstate.Delete(at, zkstate.AnyVersion))
		switch {
		case err == nil, errors.Is(err, zkstate.ErrNoNode):
			return nil
		case !errors.Is(err, zkstate.ErrConnectionLoss) || ctx.Err() != nil:
			return fmt.Errorf("deleting %s: %w", at, err)
		}
	}
}
