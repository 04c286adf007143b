// Package impact says what a reassignment, or the stop of brokers, would do to a cluster. The
// commands and the console show the same results.
package impact

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// ReadTopics reads the configs that OfPlan needs, which are none without racks. A plan must not
// require the right to describe configs, so it returns nil after an error.
func ReadTopics(ctx context.Context, c *cluster.Cluster, w *cluster.World) (topics []cluster.Topic) {
	if !w.Placement().Racks().InUse() {
		return nil
	}
	const atOnce, timeout = 1000, 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var names []string
	for _, p := range w.Partitions {
		names = append(names, p.Topic)
	}
	for some := range slices.Chunk(slices.Compact(names), atOnce) {
		described, err := c.Topics(ctx, some)
		if err != nil {
			return nil
		}
		topics = append(topics, described...)
	}
	return topics
}

// SizeKnown reports whether a broker has reported the partition's size.
func SizeKnown(w *cluster.World, p plan.Placed) bool {
	return p.Bytes > 0 || slices.ContainsFunc(w.Alive, func(b cluster.Broker) bool {
		return slices.Contains(p.Replicas, b.ID) && !slices.Contains(w.Unsized, b.ID)
	})
}

// Plan is the measure of a cluster before and after a plan, with the plan's cost. What is unknown is nil.
type Plan struct {
	Before   Measure `json:"before"`
	After    Measure `json:"after"`
	Bytes    *int64  `json:"bytes_copied"`
	Rate     int64   `json:"rate_bytes_per_second"`
	Seconds  *int64  `json:"seconds_at_rate"`
	Overfull []int32 `json:"overfull_brokers"`

	// BetweenDirs describes what is copied between the log directories of a broker, if anything is.
	BetweenDirs string `json:"-"`

	racks, throttled bool
}

// Measure is a plan.Measure. The ranges are the smallest and largest value of the brokers.
type Measure struct {
	RackLoss         *int      `json:"below_min_isr_after_rack_loss"`
	Crowded          int       `json:"crowded_in_racks"`
	Unjudged         int       `json:"unknown_racks"` // partitions that Crowded leaves out
	Replicas         [2]int64  `json:"replicas"`
	Bytes            *[2]int64 `json:"bytes"`
	Leaders          [2]int64  `json:"preferred_leaders"`
	LeadersAfterStop int64     `json:"most_leaders_after_a_stop"`
}

// exampleRate gives the time of a plan that has no throttle.
const exampleRate = 50_000_000

// OfPlan measures an assignment. topics supply min.insync.replicas. A throttle below 1 is none.
func OfPlan(w *cluster.World, topics []cluster.Topic, to plan.Assignment, throttle int64) Plan {
	c := w.Placement()
	c.MinISR = map[string]int{}
	for _, t := range topics {
		c.MinISR[t.Name] = t.MinISR
	}
	allSized, copiesSized := true, true
	for _, p := range w.Partitions {
		if !SizeKnown(w, p) {
			allSized, copiesSized = false, copiesSized && len(plan.Without(to[p.Partition], p.Replicas)) == 0
		}
	}
	transfer := c.Transfer(to)
	p := Plan{Before: measureOf(c, allSized), After: measureOf(c.After(to), allSized), Rate: exampleRate,
		Overfull: append([]int32{}, transfer.Overfull...), racks: c.Racks().InUse(), throttled: throttle > 0}
	if p.throttled {
		p.Rate = throttle
	}
	if copiesSized {
		p.Bytes, p.Seconds = &transfer.Bytes, new(int64(math.Ceil(float64(transfer.Busiest)/float64(p.Rate))))
	}
	return p
}

func measureOf(c plan.Cluster, sized bool) Measure {
	m, pair := c.Measure(), func(r plan.Range) [2]int64 { return [2]int64{r.Min, r.Max} }
	out := Measure{m.RackLoss, m.Crowded, m.Unjudged, pair(m.Replicas), nil, pair(m.Leaders), m.LeadersAfterStop}
	if sized {
		out.Bytes = new(pair(m.Bytes))
	}
	return out
}

// Row is one part of the measure, as text.
type Row struct{ Name, Before, After string }

// Rows lists the parts of the measure, the most important first.
func (p Plan) Rows() (rows []Row) {
	add := func(name string, text func(Measure) string) {
		rows = append(rows, Row{name, text(p.Before), text(p.After)})
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	if p.racks {
		add("Partitions below min ISR if a rack is lost", func(m Measure) string {
			if m.RackLoss == nil {
				return "unknown"
			}
			return strconv.Itoa(*m.RackLoss)
		})
		add("Partitions with too many replicas in a rack", func(m Measure) string {
			if m.Unjudged > 0 {
				return fmt.Sprintf("%d to %d", m.Crowded, m.Crowded+m.Unjudged)
			}
			return strconv.Itoa(m.Crowded)
		})
	}
	add("Replicas per broker", func(m Measure) string { return rangeText(&m.Replicas, number) })
	add("Data per broker", func(m Measure) string { return rangeText(m.Bytes, cluster.ByteCount) })
	add("Preferred leaders per broker", func(m Measure) string { return rangeText(&m.Leaders, number) })
	add("Most leaders on a broker if another stops", func(m Measure) string { return number(m.LeadersAfterStop) })
	return rows
}

func rangeText(r *[2]int64, text func(int64) string) string {
	switch {
	case r == nil:
		return "unknown"
	case text(r[0]) == text(r[1]):
		return text(r[0])
	}
	return text(r[0]) + " to " + text(r[1])
}

// Text is the table of Rows and the cost, without a final newline.
func (p Plan) Text() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range append([]Row{{"WHOLE CLUSTER", "BEFORE", "AFTER"}}, p.Rows()...) {
		fmt.Fprintf(table, "%s\t%s\t%s\n", row.Name, row.Before, row.After)
	}
	_ = table.Flush() // a strings.Builder does not fail
	if p.BetweenDirs == "" {
		fmt.Fprintf(&text, "To copy: %s.", p.cost())
	} else {
		fmt.Fprintf(&text, "To copy: %s between log directories. Between brokers: %s.", p.BetweenDirs, p.cost())
	}
	for _, id := range p.Overfull {
		fmt.Fprintf(&text, " Broker %d lacks the disk space.", id)
	}
	return text.String()
}

func (p Plan) cost() string {
	switch {
	case p.Bytes == nil:
		return "unknown, since the partitions' sizes are not available"
	case *p.Bytes == 0:
		return "nothing"
	}
	duration := "more than a year"
	if year := int64(365 * 24 * 3600); *p.Seconds <= year {
		duration = "about " + phrase.Duration(time.Duration(*p.Seconds)*time.Second)
	}
	format := "%s, which would take %s at a throttle of %s/s"
	if p.throttled {
		format = "%s, which takes %s at the throttle of %s/s"
	}
	return fmt.Sprintf(format, cluster.ByteCount(*p.Bytes), duration, cluster.ByteCount(p.Rate))
}
