package plans

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/plan"
)

func ReassignmentsPage() core.Page {
	return core.Page{Path: "/moves", Title: "Reassignments", File: "moves.html", Under: "/moves", Entry: true, Pace: 2 * time.Second, Live: []string{"moves"}, Data: reassignments}
}

// reassignmentsData has the reassignments in progress.
type reassignmentsData struct {
	Known         bool
	Left          int64 // bytes left to copy, according to the log directories' sizes
	Rate          int64 // bytes per second; 0: unknown
	Remaining     string
	Stalled       bool
	Unsized       []int32 // target brokers that are down or reported no sizes
	Throttles     []throttleRow
	Reassignments core.PageOf[reassignmentRow]
	Events        []core.Event
	Plans         []planSummary
	Damaged       error
}

type throttleRow struct {
	Broker  int32
	Configs []cluster.Setting
}

type reassignmentRow struct {
	Partition        plan.Partition
	Replicas         []int32
	Adding, Removing []int32
	Done, Full       int64 // current and final bytes of the added replicas; Full 0: unknown
}

func reassignments(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	s, err := c.Snapshot(ctx, 2*time.Second)
	if err != nil {
		return nil, err
	}
	stored := s.Stored()
	left := cluster.BytesLeft(stored, s.Moves)
	d := &reassignmentsData{Known: s.Moves != nil, Damaged: planRegistryOf(c).damaged}
	for _, p := range planRegistryOf(c).all() {
		d.Plans = append(d.Plans, summarizePlan(p))
	}
	full := map[plan.Partition]int64{}
	for _, r := range stored {
		if !r.Future && !slices.Contains(s.Moves[r.Partition].Adding, r.Broker) {
			full[r.Partition] = max(full[r.Partition], r.Size)
		}
	}
	var rows []reassignmentRow
	for _, p := range slices.SortedFunc(maps.Keys(s.Moves), core.ComparePartitions) {
		m := s.Moves[p]
		row := reassignmentRow{Partition: p, Replicas: m.Replicas, Adding: m.Adding, Removing: m.Removing, Full: full[p] * int64(len(m.Adding))}
		row.Done = row.Full - left[p]
		rows = append(rows, row)
		d.Left += left[p]
		for _, id := range plan.Without(m.Replicas, m.Removing) {
			if s.Dirs[id] == nil && !slices.Contains(d.Unsized, id) {
				d.Unsized = append(d.Unsized, id)
			}
		}
	}
	d.Reassignments = core.Paged(rows, req)
	for _, id := range slices.Sorted(maps.Keys(s.Throttles)) {
		if len(s.Throttles[id]) > 0 {
			d.Throttles = append(d.Throttles, throttleRow{id, s.Throttles[id]})
		}
	}
	d.Rate, d.Remaining, d.Stalled = c.Tracker.Progress()
	for _, e := range c.Tracker.Recent(core.MaxEvents) {
		if e.Kind == "move" {
			d.Events = append(d.Events, e)
		}
	}
	return d, nil
}
