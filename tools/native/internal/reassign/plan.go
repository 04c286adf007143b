package reassign

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// PlanDocument is a plan with its effects. It is also valid input for kafka-reassign-partitions,
// which ignores unknown fields.
type PlanDocument struct {
	Version    int                   `json:"version"`
	Goal       string                `json:"goal"`
	Partitions []plan.FilePartition  `json:"partitions"`
	Moves      []plannedReassignment `json:"moves"`
	Brokers    []plannedShare        `json:"brokers"`
	Moved      int                   `json:"replicas_moved"`
	MovedBytes int64                 `json:"bytes_moved"`
	Leaders    int                   `json:"preferred_leaders_changed"`
	Crowded    [2]int                `json:"partitions_crowded_in_racks"` // before and after
	ISR        *int64                `json:"smallest_isr"`
	ISRAt      *string               `json:"smallest_isr_partition"`
	Measure    impact.Plan           `json:"measure"`
	Warnings   []string              `json:"warnings"`
	Notes      []string              `json:"notes"`
	Rollback   plan.File             `json:"rollback"`
}

type plannedReassignment struct {
	Topic      string  `json:"topic"`
	Partition  int32   `json:"partition"`
	From       []int32 `json:"from"`
	To         []int32 `json:"to"`
	Bytes      int64   `json:"bytes"`
	LeaderFrom int32   `json:"preferred_leader_from"`
	LeaderTo   int32   `json:"preferred_leader_to"`
}

type plannedShare struct {
	Broker   int32    `json:"broker"`
	Rack     *string  `json:"rack"`
	Replicas [2]int   `json:"replicas"` // before and after, as in what follows
	Leaders  [2]int   `json:"preferred_leaders"`
	Bytes    [2]int64 `json:"bytes"`
	In       int64    `json:"bytes_in"`
	Out      int64    `json:"bytes_out"`
	Free     *int64   `json:"free_bytes"`
	FreeThen *int64   `json:"free_bytes_after"`
}

// Measure compares the cluster before and after an assignment.
func Measure(c *command.Call, w *cluster.World, to plan.Assignment) impact.Plan {
	rate, _ := input.Rate(c) // the command has checked it
	return impact.OfPlan(w, impact.ReadTopics(c.Ctx, c.Cluster, w), to, rate)
}

// NoteMeasure shows the measure of a plan that is about to run. With -o json or yaml, standard error
// is left to documents.
func NoteMeasure(c *command.Call, measure impact.Plan) {
	if c.String("output") == "table" {
		c.Note("%s", measure.Text())
	}
}

// PlanOf computes the effects of an assignment on a cluster.
func PlanOf(goal string, w *cluster.World, to plan.Assignment, measure impact.Plan) *PlanDocument {
	preview := w.Preview(to)
	d := &PlanDocument{Version: documents.Version, Goal: goal, Partitions: to.File().Partitions,
		Moves: []plannedReassignment{}, Brokers: []plannedShare{}, Moved: preview.Moved, MovedBytes: preview.MovedBytes,
		Leaders: preview.LeadersChanged, Crowded: [2]int{preview.Crowded, preview.CrowdedAfter}, Notes: w.Caveats(), Measure: measure}
	notes, warnings := w.TieringRemarks(preview.Changes)
	d.Notes, d.Warnings = documents.List(slices.Concat(d.Notes, notes)), documents.List(warnings)
	for _, c := range preview.Changes {
		d.Moves = append(d.Moves, plannedReassignment{c.Topic, c.ID, c.From, c.To, c.Bytes, c.From[0], c.To[0]})
	}
	d.Rollback = reassignment.Origin(w, to).File()
	d.ISR = documents.Known(int64(preview.SmallestISR))
	if d.ISR != nil {
		d.ISRAt = output.Textf("%v", preview.SmallestISRAt)
	}
	for _, s := range preview.Shares {
		line := plannedShare{Broker: s.ID, Replicas: [2]int{s.Replicas, s.ReplicasAfter},
			Leaders: [2]int{s.Leaders, s.LeadersAfter}, Bytes: [2]int64{s.Bytes, s.BytesAfter}, In: s.In, Out: s.Out}
		if s.Rack != "" {
			line.Rack = &s.Rack
		}
		if free, reported := w.Free[s.ID]; reported {
			then := free - s.In + s.Out
			line.Free, line.FreeThen = &free, &then
		}
		if err := reassignment.CheckSpace(w, s); err != nil {
			d.Warnings = append(d.Warnings, err.Error())
		}
		d.Brokers = append(d.Brokers, line)
	}
	if preview.SmallestISR == 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf("partition %v has no in-sync replica for the new replicas to copy from", preview.SmallestISRAt))
	}
	return d
}

func (d *PlanDocument) Show(w io.Writer) {
	if len(d.Moves) == 0 {
		if d.Measure.BetweenDirs == "" {
			fmt.Fprintf(w, "%s: no reassignment is needed.\n", d.Goal)
		} else {
			fmt.Fprintf(w, "%s: %s copied between log directories.\n", d.Goal, d.Measure.BetweenDirs)
		}
		d.showWords(w)
		return
	}
	fmt.Fprintf(w, "%s: %s, %s and %s copied, %s.\n\n", d.Goal, phrase.Count(len(d.Moves), "partition"),
		phrase.Count(d.Moved, "replica"), cluster.ByteCount(d.MovedBytes), phrase.Count(d.Leaders, "new preferred leader"))
	rows := [][]string{{"PARTITION", "REPLICAS", "TO", "COPIES", "LEADER"}}
	for _, m := range d.Moves {
		leader := "-"
		if m.LeaderFrom != m.LeaderTo {
			leader = fmt.Sprintf("%d to %d", m.LeaderFrom, m.LeaderTo)
		}
		rows = append(rows, []string{plan.Partition{Topic: m.Topic, ID: m.Partition}.String(), output.IDs(m.From), output.IDs(m.To), cluster.ByteCount(m.Bytes), leader})
	}
	output.Columns(w, rows)
	fmt.Fprintln(w)
	rows = [][]string{{"BROKER", "RACK", "REPLICAS", "AFTER", "LEADERS", "AFTER", "IN", "OUT", "FREE", "AFTER"}}
	for _, b := range d.Brokers {
		free := output.Size(b.FreeThen)
		if b.FreeThen != nil && *b.FreeThen < 0 {
			free = "-" + cluster.ByteCount(-*b.FreeThen)
		}
		rows = append(rows, []string{strconv.Itoa(int(b.Broker)), output.TextOrDash(b.Rack), strconv.Itoa(b.Replicas[0]),
			strconv.Itoa(b.Replicas[1]), strconv.Itoa(b.Leaders[0]), strconv.Itoa(b.Leaders[1]),
			cluster.ByteCount(b.In), cluster.ByteCount(b.Out), output.Size(b.Free), free})
	}
	output.Columns(w, rows)
	fmt.Fprintf(w, "\n%s\n", d.Measure.Text())
	if d.ISR != nil {
		fmt.Fprintf(w, "\nSmallest ISR during the reassignment: %d, for %s.\n", *d.ISR, *d.ISRAt)
	}
	d.showWords(w)
}

func (d *PlanDocument) showWords(w io.Writer) {
	for _, text := range d.Warnings {
		fmt.Fprintf(w, "Warning: %s.\n", text)
	}
	for _, text := range d.Notes {
		fmt.Fprintf(w, "Note: %s.\n", text)
	}
}

// save writes a document to a new file. An existing file is kept: it may be another plan's
// rollback.
func save(path string, d any) error {
	if path == "" {
		return nil
	}
	text, err := output.AsJSON(d, false)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if closed := f.Close(); err == nil {
		err = closed
	}
	return err
}

// saveOnce is save, except that a repeated command, which starts nothing new, accepts the file of
// its first run.
func saveOnce(c *command.Call, path string, d any, repeated bool) error {
	err := save(path, d)
	if repeated && errors.Is(err, os.ErrExist) {
		c.Note("%s exists, and is left as it is.", path)
		return nil
	}
	return err
}

// Files writes the files that the plan's flags name.
func (d *PlanDocument) Files(c *command.Call, repeated bool) error {
	if err := saveOnce(c, c.String("save"), d, repeated); err != nil {
		return err
	}
	return saveOnce(c, c.String("rollback"), d.Rollback, repeated)
}
