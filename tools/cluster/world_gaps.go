package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/tools/plan"
)

// This file says what a World that is not whole means for a plan.

// IsAlive reports whether a broker is registered.
func (w *World) IsAlive(id int32) bool {
	return slices.ContainsFunc(w.Alive, func(b Broker) bool { return b.ID == id })
}

// Knows reports whether a broker is registered, has replicas or is remembered by the cluster.
func (w *World) Knows(id int32) bool {
	_, remembered := w.Records[id]
	return remembered || w.IsAlive(id) || slices.ContainsFunc(w.Down, func(b Broker) bool { return b.ID == id })
}

// PartitionsOn returns the selected partitions that have a replica on one of the brokers now. That
// includes replicas that a running reassignment adds or removes.
func (w *World) PartitionsOn(brokers ...int32) (list []plan.Partition) {
	named := func(id int32) bool { return slices.Contains(brokers, id) }
	for _, p := range w.Partitions {
		selected := w.Moves == nil || w.Moves(p.Partition)
		if selected && (slices.ContainsFunc(p.Replicas, named) || slices.ContainsFunc(w.Moving[p.Partition].Removing, named)) {
			list = append(list, p.Partition)
		}
	}
	return list
}

// WithoutRack returns the registered brokers that lack a rack although others have one.
func (w *World) WithoutRack() []int32 { return withoutRack(w.Alive) }

// WithoutRack returns the registered brokers that lack a rack although others have one.
func (s *Snapshot) WithoutRack() []int32 { return withoutRack(s.Brokers) }

func withoutRack(brokers []Broker) (ids []int32) {
	for _, b := range brokers {
		if b.Rack == "" {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == len(brokers) {
		return nil
	}
	return ids
}

// IgnoresRacks reports whether some brokers have a rack, but too few to plan by. The planner gives
// a broker without a rack few replicas, so that a minority with racks would get nearly all.
func (w *World) IgnoresRacks() bool {
	lacking := len(w.WithoutRack())
	return lacking > 0 && 2*lacking >= len(w.Alive)
}

// Placement returns the planner's view of the cluster.
func (w *World) Placement() plan.Cluster {
	c := plan.Cluster{Partitions: w.Partitions, Brokers: slices.Clone(w.Brokers), Selected: w.Moves, Free: w.Free}
	if len(w.WithoutRack()) > 0 && !w.IgnoresRacks() {
		c.Brokers = nil
		for _, b := range w.Alive {
			c.Brokers = append(c.Brokers, plan.Broker{ID: b.ID, Rack: b.Rack})
		}
	}
	racked := slices.ContainsFunc(c.Brokers, func(b plan.Broker) bool { return b.Rack != "" })
	for _, b := range w.Down {
		down := plan.Broker{ID: b.ID}
		if racked {
			down.Rack = b.Rack
		}
		c.Brokers = append(c.Brokers, down)
		c.Down = append(c.Down, b.ID)
	}
	for _, b := range c.Brokers {
		c.UnknownRacks = c.UnknownRacks || racked && b.Rack == ""
		if w.Records[b.ID].Drained {
			c.Drained = append(c.Drained, b.ID)
		}
	}
	return c
}

// Preview computes the effect of an assignment, with all the racks that are known.
func (w *World) Preview(to plan.Assignment) plan.Preview {
	c := w.Placement()
	preview := plan.PreviewOf(c, to, w.InSync)
	if c.UnknownRacks {
		preview.Crowded = c.Measure().Crowded
		preview.CrowdedAfter = c.After(to).Measure().Crowded
	}
	return preview
}

// Caveats are the Notes, and the states of the cluster that have shaped a plan.
func (w *World) Caveats() []string {
	notes, c := slices.Clone(w.Notes), w.Placement()
	if len(c.Down) > 0 {
		notes = append(notes, fmt.Sprintf("down: %s. A broker that is down gets no replica, and keeps its own unless it is drained or replaced",
			plan.BrokerList(c.Down)))
	}
	if len(c.Drained) > 0 {
		notes = append(notes, fmt.Sprintf("drained: %s. A drained broker gets no replica unless it is named or needed; 'barnabas broker undrain' ends that",
			plan.BrokerList(c.Drained)))
	}
	if w.recordsErr != nil && !errors.Is(w.recordsErr, ErrNoBrokerStates) {
		notes = append(notes, fmt.Sprintf("it is unknown which brokers are drained: %v", w.recordsErr))
	}
	switch lacking := plan.BrokerList(w.WithoutRack()); {
	case w.IgnoresRacks():
		notes = append(notes, fmt.Sprintf("only some brokers have broker.rack, so racks are ignored; it is missing on %s", lacking))
	case len(w.WithoutRack()) > 0:
		notes = append(notes, fmt.Sprintf("broker.rack is missing on %s. Such a broker gets a replica only if it is named, or if no other would add a rack", lacking))
	}
	if len(w.Moving) > 0 {
		first := slices.MinFunc(slices.Collect(maps.Keys(w.Moving)), plan.Partition.Compare)
		notes = append(notes, fmt.Sprintf("reassignments are still running (%d, such as %v); this plan starts from their targets", len(w.Moving), first))
	}
	return notes
}
