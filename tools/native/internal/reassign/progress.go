package reassign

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

	"barnabas/config/textfile"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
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

	copying       bool              // at least one of them has copied something lately
	writes, limit int64             // see cluster.Pace.Outrun
	connection    health.Connection // for the command that raises the throttle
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

	NoLeader bool    `json:"no_leader"`
	Offline  []int32 `json:"offline_replicas"` // of the target, like the next
	Behind   []int32 `json:"replicas_catching_up"`
}

func (l progressLine) name() string { return plan.Partition{Topic: l.Topic, ID: l.Partition}.String() }

func (l progressLine) state() string {
	switch {
	case l.NoLeader:
		return "waits for a leader"
	case len(l.Offline) > 0:
		return "waits for " + plan.BrokerList(l.Offline)
	case l.Stalled:
		return "stalled"
	}
	return "moving"
}

type throttleLine struct {
	Broker  int32  `json:"broker"`
	Setting string `json:"setting"`
	Rate    string `json:"bytes_per_second"`
}

func progressOf(left []cluster.Left, total int64, interval *cluster.Pace, throttles map[int32][]cluster.Setting) *progressDocument {
	d := &progressDocument{Version: documents.Version, Moves: []progressLine{}, Left: documents.Known(total), Throttles: []throttleLine{}}
	d.Rate, d.ETA = speed(interval)
	d.copying = d.ETA != nil || total >= 0 && !interval.Stalled()
	if total > 0 {
		d.writes, d.limit = interval.Outrun()
	}
	for _, l := range left {
		line := progressLine{Topic: l.Partition.Topic, Partition: l.Partition.ID, Replicas: documents.List(l.Replicas),
			Adding: documents.List(l.Adding), Removing: documents.List(l.Removing), Left: documents.Known(l.Bytes), Stalled: l.Pace.Stalled(),
			NoLeader: l.Leaderless, Offline: documents.List(l.Offline), Behind: documents.List(l.Behind)}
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

func (d *progressDocument) Show(w io.Writer) {
	if len(d.Moves) == 0 {
		fmt.Fprintln(w, "No reassignment is running.")
	} else {
		fmt.Fprintln(w, d.line())
		rows := [][]string{{"PARTITION", "REPLICAS", "ADDING", "REMOVING", "LEFT", "RATE", "ETA", "STATE"}}
		for _, m := range d.Moves {
			rows = append(rows, []string{m.name(), output.IDs(m.Replicas),
				output.IDs(m.Adding), output.IDs(m.Removing), output.Size(m.Left), output.PerSecond(m.Rate), output.Seconds(m.ETA), m.state()})
		}
		output.Columns(w, rows)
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
	parts := []string{phrase.Count(len(d.Moves), "partition") + " moving"}
	if d.Left != nil {
		parts = append(parts, output.Size(d.Left)+" left")
	}
	if d.ETA != nil {
		parts = append(parts, output.PerSecond(d.Rate), "about "+output.Seconds(d.ETA)+" to go")
	}
	waiting := 0
	for _, m := range d.Moves {
		if m.Stalled {
			waiting++
		}
	}
	switch {
	case d.writes > 0: // obstacles names the cause
	case waiting > 0 && d.copying: // under a throttle, partitions take turns
		parts = append(parts, phrase.Count(waiting, "partition")+" waiting")
	case waiting > 0:
		parts = append(parts, "stalled")
	}
	return strings.Join(append([]string{strings.Join(parts, ", ")}, d.obstacles()...), "; ")
}

// obstacles names what the reassignments wait for, other than the copying of data.
func (d *progressDocument) obstacles() (texts []string) {
	var leaderless []string
	var offline, behind []int32
	for _, m := range d.Moves {
		if m.NoLeader {
			leaderless = append(leaderless, m.name())
		}
		offline = append(offline, m.Offline...)
		behind = append(behind, m.Behind...)
	}
	if len(leaderless) > 0 {
		texts = append(texts, "waiting for a leader of "+textfile.List(leaderless, ", "))
	}
	if len(offline) > 0 {
		texts = append(texts, "waiting for offline replicas on "+plan.BrokerList(offline)+" (start or repair a broker, or drain it if it is lost)")
	}
	if len(texts) == 0 && d.writes > 0 {
		texts = append(texts, d.outrunText())
	}
	nothingToCopy := d.Left == nil || *d.Left == 0
	if len(texts) == 0 && len(behind) > 0 && (nothingToCopy || d.Stalled && !d.copying) {
		texts = append(texts, "waiting for replicas on "+plan.BrokerList(behind)+" to join the ISR")
	}
	return texts
}

// outrunText suggests four times the writes: the leader's throttle also counts what the in-sync
// followers fetch, usually two, and the new replica must fetch more than is written.
func (d *progressDocument) outrunText() string {
	const megabyte = 1_000_000
	rate := fmt.Sprintf("%dMB/s", (max(4*d.writes, 2*d.limit)+megabyte-1)/megabyte)
	cause := "outrun the throttle of " + output.PerSecond(&d.limit)
	if d.limit == 0 {
		cause = "outrun the copying, which is throttled"
	}
	return fmt.Sprintf("the remainder grows, because writes of %s %s; raise the throttle with: %s",
		output.PerSecond(&d.writes), cause, d.connection.Command("reassign throttle", nil, rate))
}

// follow polls the reassignments of some partitions, or of all, until none is left, and reports the
// progress periodically. It returns the partitions that it has seen.
func follow(c *command.Call, only []plan.Partition, interval time.Duration, report func(*progressDocument) error) (seen cluster.Moves, _ error) {
	progress := c.Cluster.Follow(only)
	tick := time.NewTicker(command.ProgressPause)
	defer tick.Stop()
	var printed time.Time
	var awaited []string // as of the last poll
	interrupted := func() error {
		const remains = "the reassignment remains active, with any throttle; repeat the command, or let 'barnabas reassign watch' wait and remove the throttle"
		return &command.InterruptedError{What: strings.Join(append(awaited, remains), "; ")}
	}
	seen = cluster.Moves{}
	for {
		left, total, overall, err := progress.Look(c.Ctx)
		due := time.Since(printed) >= interval
		switch {
		case errors.Is(c.Ctx.Err(), context.Canceled):
			return nil, interrupted()
		case err != nil && !reassignment.LacksOnlyController(c.Ctx, c.Cluster, err):
			return nil, err
		case err != nil:
			awaited = []string{"waiting for a controller"}
			if due {
				printed = time.Now()
				c.Note("Waiting for a controller: %v", err)
			}
		case len(left) == 0:
			return seen, nil
		default:
			for _, l := range left {
				seen[l.Partition] = l.Move
			}
			d := progressOf(left, total, overall, nil)
			d.connection = c.Connection()
			awaited = d.obstacles()
			if due {
				printed = time.Now()
				if err := report(d); err != nil {
					return nil, err
				}
			}
		}
		select {
		case <-c.Ctx.Done():
			return nil, interrupted()
		case <-tick.C:
		}
	}
}
