package plans

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/tools/console/internal/core"
)

func MovesPage() core.Page {
	return core.Page{Path: "/moves", Title: "Reassignments", File: "moves.html", Under: "/moves", Entry: true, Pace: 2 * time.Second, Live: []string{"moves"}, Data: moves}
}

// movesData has the reassignments in progress.
type movesData struct {
	Known     bool
	Left      int64 // bytes left to copy, according to the log directories' sizes
	Rate      int64 // bytes per second; 0: unknown
	Remaining string
	Stalled   bool
	Unsized   []int32 // target brokers that are down or reported no sizes
	Throttles []throttleRow
	Moves     core.PageOf[moveRow]
	Events    []core.Event
	Plans     []planSummary
	Damaged   error
}

type throttleRow struct {
	Broker   int32
	Settings []cluster.Setting
}

type moveRow struct {
	Partition        plan.Partition
	Replicas         []int32
	Adding, Removing []int32
	Done, Full       int64 // current and final bytes of the added replicas; Full 0: unknown
}

func moves(ctx context.Context, c *core.Console, q core.Question) (any, error) {
	s, err := c.Snapshot(ctx, 2*time.Second)
	if err != nil {
		return nil, err
	}
	stored := s.Stored()
	left := cluster.BytesLeft(stored, s.Moves)
	d := &movesData{Known: s.Moves != nil, Damaged: planBookOf(c).damaged}
	for _, p := range planBookOf(c).all() {
		d.Plans = append(d.Plans, summarizePlan(p))
	}
	full := map[plan.Partition]int64{}
	for _, r := range stored {
		if !r.Future && !slices.Contains(s.Moves[r.Partition].Adding, r.Broker) {
			full[r.Partition] = max(full[r.Partition], r.Size)
		}
	}
	var rows []moveRow
	for _, p := range slices.SortedFunc(maps.Keys(s.Moves), plan.Partition.Compare) {
		m := s.Moves[p]
		row := moveRow{Partition: p, Replicas: m.Replicas, Adding: m.Adding, Removing: m.Removing, Full: full[p] * int64(len(m.Adding))}
		row.Done = row.Full - left[p]
		rows = append(rows, row)
		d.Left += left[p]
		for _, id := range plan.Without(m.Replicas, m.Removing) {
			if s.Dirs[id] == nil && !slices.Contains(d.Unsized, id) {
				d.Unsized = append(d.Unsized, id)
			}
		}
	}
	d.Moves = core.Paged(rows, q)
	for _, id := range slices.Sorted(maps.Keys(s.Throttles)) {
		if len(s.Throttles[id]) > 0 {
			d.Throttles = append(d.Throttles, throttleRow{id, s.Throttles[id]})
		}
	}
	d.Rate, d.Remaining, d.Stalled = c.Keeper.Progress()
	for _, e := range c.Keeper.Recent(core.MostEvents) {
		if e.Kind == "move" {
			d.Events = append(d.Events, e)
		}
	}
	return d, nil
}
