package native

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/documents"
)

// progressDocument is the progress of reassignments.
type progressDocument struct {
	Version   int            `json:"version"`
	Moves     []progressLine `json:"moves"`
	Left      *int64         `json:"bytes_left"`
	Rate      *int64         `json:"rate_bytes_per_second"` // null until it can be estimated
	ETA       *int64         `json:"eta_seconds"`
	Stalled   bool           `json:"stalled"` // one of them has copied nothing for a while
	Throttles []throttleLine `json:"throttles"`
}

type progressLine struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding_replicas"`
	Removing  []int32 `json:"removing_replicas"`
	Left      *int64  `json:"bytes_left"`
	Rate      *int64  `json:"rate_bytes_per_second"`
	ETA       *int64  `json:"eta_seconds"`
	Stalled   bool    `json:"stalled"`
}

type throttleLine struct {
	Broker  int32  `json:"broker"`
	Setting string `json:"setting"`
	Rate    string `json:"bytes_per_second"`
}

func progressOf(left []cluster.Left, total int64, interval *cluster.Pace, throttles map[int32][]cluster.Setting) *progressDocument {
	d := &progressDocument{Version: documents.Version, Moves: []progressLine{}, Left: documents.Known(total), Throttles: []throttleLine{}}
	d.Rate, d.ETA = speed(interval)
	for _, l := range left {
		line := progressLine{Topic: l.Partition.Topic, Partition: l.Partition.ID, Replicas: documents.List(l.Replicas),
			Adding: documents.List(l.Adding), Removing: documents.List(l.Removing), Left: documents.Known(l.Bytes), Stalled: l.Pace.Stalled()}
		line.Rate, line.ETA = speed(l.Pace)
		d.Stalled = d.Stalled || line.Stalled
		d.Moves = append(d.Moves, line)
	}
	for _, id := range slices.Sorted(maps.Keys(throttles)) {
		for _, s := range throttles[id] {
			d.Throttles = append(d.Throttles, throttleLine{id, s.Name, s.Value})
		}
	}
	return d
}

func speed(interval *cluster.Pace) (rate, eta *int64) {
	left, can := interval.Remaining()
	if !can {
		return nil, nil
	}
	return documents.Known(int64(interval.Rate())), documents.Known(int64(left / time.Second))
}

func (d *progressDocument) show(w io.Writer) {
	if len(d.Moves) == 0 {
		fmt.Fprintln(w, "No reassignment is running.")
	} else {
		fmt.Fprintln(w, d.line())
		rows := [][]string{{"PARTITION", "REPLICAS", "ADDING", "REMOVING", "LEFT", "RATE", "ETA", "STATE"}}
		for _, m := range d.Moves {
			state := "moving"
			if m.Stalled {
				state = "stalled"
			}
			rows = append(rows, []string{plan.Partition{Topic: m.Topic, ID: m.Partition}.String(), ids(m.Replicas),
				ids(m.Adding), ids(m.Removing), size(m.Left), perSecond(m.Rate), seconds(m.ETA), state})
		}
		columns(w, rows)
	}
	for _, t := range d.Throttles {
		if rate, err := strconv.ParseInt(t.Rate, 10, 64); err == nil {
			fmt.Fprintf(w, "Broker %d: %s %s/s\n", t.Broker, t.Setting, cluster.ByteCount(rate))
		} else {
			fmt.Fprintf(w, "Broker %d: %s is set, but the broker does not report its value\n", t.Broker, t.Setting)
		}
	}
}

// line summarizes the progress in one line.
func (d *progressDocument) line() string {
	parts := []string{count(len(d.Moves), "partition") + " moving"}
	if d.Left != nil {
		parts = append(parts, size(d.Left)+" left")
	}
	if d.ETA != nil {
		parts = append(parts, perSecond(d.Rate), "about "+seconds(d.ETA)+" to go")
	}
	waiting := 0
	for _, m := range d.Moves {
		if m.Stalled {
			waiting++
		}
	}
	switch {
	case waiting > 0 && d.ETA != nil: // under a throttle, partitions take turns
		parts = append(parts, count(waiting, "partition")+" waiting")
	case waiting > 0:
		parts = append(parts, "stalled")
	}
	return strings.Join(parts, ", ")
}

func perSecond(rate *int64) string {
	if rate == nil {
		return "-"
	}
	return cluster.ByteCount(*rate) + "/s"
}

func seconds(n *int64) string {
	if n == nil {
		return "-"
	}
	return cluster.FormatDuration(time.Duration(*n) * time.Second)
}

const (
	progressPause = 500 * time.Millisecond // between polls
	progressEvery = 2 * time.Second        // between two lines
)

// errInterrupted means that the user stopped waiting before the cluster had finished.
type errInterrupted struct{ what string }

func (e *errInterrupted) Error() string { return "interrupted: " + e.what }

// follow polls the reassignments of some partitions, or of all, until none is left, and reports the
// progress periodically. It returns the partitions that it has seen.
func (c *call) follow(only []plan.Partition, interval time.Duration, report func(*progressDocument) error) (seen cluster.Moves, _ error) {
	progress := c.cluster.Follow(only)
	tick := time.NewTicker(progressPause)
	defer tick.Stop()
	interrupted := &errInterrupted{"the reassignment and its throttle remain active; 'barnabas reassign watch' waits for it and removes the throttle"}
	var printed time.Time
	seen = cluster.Moves{}
	for {
		left, total, overall, err := progress.Look(c.ctx)
		switch {
		case errors.Is(c.ctx.Err(), context.Canceled):
			return nil, interrupted
		case err != nil:
			return nil, err
		case len(left) == 0:
			return seen, nil
		}
		for _, l := range left {
			seen[l.Partition] = l.Move
		}
		if now := time.Now(); now.Sub(printed) >= interval {
			printed = now
			if err := report(progressOf(left, total, overall, nil)); err != nil {
				return nil, err
			}
		}
		select {
		case <-c.ctx.Done():
			return nil, interrupted
		case <-tick.C:
		}
	}
}
