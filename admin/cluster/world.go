package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"barnabas/admin/plan"
	"barnabas/internal/diagnose/placement"
)

// World is the cluster's brokers, partitions and sizes, as input for the reassignment planner. A
// partition that is being reassigned appears with its target replicas.
type World struct {
	plan.World
	Alive  []Broker
	InSync map[plan.Partition]int
	Free   map[int32]int64 // free bytes on each broker's volumes (Kafka 3.3 and later)
	Moving Moves
	Notes  []string // what could not be read or taken into account

	Tiers          Tiers   // the sizes in Partitions are only the local parts of these
	WithoutTiering []int32 // the Barnabas brokers whose tiered storage is off
}

// World reads the planner's input. If a broker does not report its replica sizes, they are unknown;
// that is not an error.
func (c *Cluster) World(ctx context.Context) (*World, error) {
	resp, err := c.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	moves, err := c.Moves(ctx)
	if err != nil {
		return nil, err
	}
	w := &World{Alive: brokersOf(resp), InSync: map[plan.Partition]int{}, Free: map[int32]int64{}, Moving: moves}
	topics := topicsOf(resp)
	sizes := c.sizes(ctx, w, topics)
	for _, t := range topics {
		for _, p := range t.Partitions {
			key := plan.Partition{Topic: t.Name, ID: p.ID}
			replicas := p.Replicas
			if m, moving := moves[key]; moving {
				replicas = plan.Without(m.Replicas, m.Removing)
			}
			if len(replicas) == 0 {
				continue
			}
			w.InSync[key] = len(p.ISR)
			w.Partitions = append(w.Partitions, plan.Placed{Partition: key, Replicas: replicas, Bytes: sizes[key]})
		}
	}
	racked := 0
	for _, b := range w.Alive {
		w.Brokers = append(w.Brokers, plan.Broker{ID: b.ID, Rack: b.Rack})
		if b.Rack != "" {
			racked++
		}
	}
	if racked != 0 && racked != len(w.Brokers) {
		w.Notes = append(w.Notes, "only some brokers have broker.rack, so racks are ignored")
		for i := range w.Brokers {
			w.Brokers[i].Rack = ""
		}
	}
	return w, nil
}

// sizes returns the size of each partition's largest replica, and sets w.Free and the fields of
// tiered storage. Directories with equal total and usable bytes are taken to share a volume.
func (c *Cluster) sizes(ctx context.Context, w *World, topics []Topic) map[plan.Partition]int64 {
	stored, failures := c.readStorage(ctx, w.Alive)
	w.Tiers = c.tiersIn(ctx, stored)
	for _, b := range w.Alive {
		if status := stored.statuses[b.ID]; status != nil && status.Tiering == nil {
			w.WithoutTiering = append(w.WithoutTiering, b.ID)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		w.Notes = append(w.Notes, fmt.Sprintf("the replica sizes on broker %d are unknown: %v", id, failures[id]))
	}
	if c.hidesTopics(ctx, topics, stored.dirs, failures) {
		w.Notes = append(w.Notes, placement.HiddenTopics)
	}
	sizes := map[plan.Partition]int64{}
	for id, dirs := range stored.dirs {
		type volume struct{ total, usable int64 }
		volumes := map[volume]bool{}
		for _, d := range dirs {
			if d.Err == nil && d.Total >= 0 && d.Usable >= 0 {
				volumes[volume{d.Total, d.Usable}] = true
			}
			for _, r := range d.Replicas {
				if !r.Future {
					sizes[r.Partition] = max(sizes[r.Partition], r.Size)
				}
			}
		}
		for v := range volumes {
			w.Free[id] += v.usable
		}
	}
	return sizes
}

// Factor plans a new replication factor for the selected partitions. It fails for a partition that
// is being reassigned. It also fails to shrink an under-replicated partition, since that could
// remove its last ISR member.
func (w *World) Factor(n int) (plan.Assignment, error) {
	for _, p := range w.Partitions {
		if w.World.Moves != nil && !w.World.Moves(p.Partition) || len(p.Replicas) == n {
			continue
		}
		if _, moving := w.Moving[p.Partition]; moving {
			return nil, fmt.Errorf("partition %v is being reassigned; wait for the reassignment to complete", p.Partition)
		}
		if n < len(p.Replicas) && w.InSync[p.Partition] < len(p.Replicas) {
			return nil, fmt.Errorf("partition %v is under-replicated; replicas are removed only when all are in the ISR", p.Partition)
		}
	}
	return placement.Cluster{Partitions: w.Partitions, Brokers: w.Brokers, Selected: w.Moves, Free: w.Free}.Factor(n)
}
