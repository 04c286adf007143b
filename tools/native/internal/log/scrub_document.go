package log

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

type scrubDocument struct {
	Version int           `json:"version"`
	Sound   *bool         `json:"sound"`
	Brokers []scrubbedRow `json:"brokers"`
	Damage  []damageLine  `json:"damage"`
}

// scrubbedRow has null counts for a broker that reported none.
type scrubbedRow struct {
	ID         int32    `json:"id"`
	Replicas   *int64   `json:"replicas"`
	BytesRead  *int64   `json:"bytes_read"`
	Found      *int64   `json:"found"`
	Repaired   *int64   `json:"repaired"`
	Rebuilt    *int64   `json:"rebuilt_files"`
	Unrepaired *int64   `json:"unrepaired"`
	Errors     []string `json:"errors"`
}

const damageFields = "broker, topic, partition, first_offset, last_offset, file, cause, since (milliseconds), no_good_copy"

type damageLine struct {
	Broker    int32  `json:"broker"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
	File      string `json:"file"`
	Cause     string `json:"cause"`
	Since     int64  `json:"since"`
	NoCopy    bool   `json:"no_good_copy"`
}

func damageLines(statuses map[int32]*extension.StorageStatus) []damageLine {
	lines := []damageLine{}
	for _, id := range slices.Sorted(maps.Keys(statuses)) {
		for _, r := range statuses[id].Ranges {
			lines = append(lines, damageLine{id, r.Topic, r.Partition, r.From, r.To - 1, r.File, r.Cause, r.Since, r.NoCopy})
		}
	}
	return lines
}

func scrubDocumentOf(statuses map[int32]*extension.StorageStatus, failed map[int32]error) *scrubDocument {
	d := &scrubDocument{Version: documents.Version, Brokers: []scrubbedRow{}, Damage: damageLines(statuses)}
	brokers := slices.Concat(slices.Collect(maps.Keys(statuses)), slices.Collect(maps.Keys(failed)))
	slices.Sort(brokers)
	complete := true
	for _, id := range slices.Compact(brokers) {
		row := scrubbedRow{ID: id, Errors: []string{}}
		if s := statuses[id]; s != nil {
			j := s.Job
			row.Replicas, row.BytesRead, row.Unrepaired = documents.Known(int64(j.ReplicasDone)), documents.Known(j.BytesRead), documents.Known(int64(s.Unrepaired))
			row.Found = documents.Known(s.Found + s.RemoteFound - j.Before.Found - j.Before.RemoteFound)
			row.Repaired, row.Rebuilt = documents.Known(s.Repaired-j.Before.Repaired), documents.Known(s.Rebuilt-j.Before.Rebuilt)
			row.Errors = append(row.Errors, j.Failures...)
			if j.Failed > len(j.Failures) {
				row.Errors = append(row.Errors, fmt.Sprintf("and %d more", j.Failed-len(j.Failures)))
			}
			if s.Suspect > 0 {
				row.Errors = append(row.Errors, phrase.Count(s.Suspect, "replica")+" with a finding that is not settled yet; see the broker's log")
			}
		}
		if err := failed[id]; err != nil {
			row.Errors = append(row.Errors, cluster.Explain(err))
		}
		complete = complete && len(row.Errors) == 0
		d.Brokers = append(d.Brokers, row)
	}
	if len(d.Damage) > 0 || complete {
		d.Sound = new(len(d.Damage) == 0)
	}
	return d
}

func (d *scrubDocument) exit() error {
	switch {
	case d.Sound == nil:
		return command.Incomplete
	case !*d.Sound:
		return command.Unhealthy
	}
	return nil
}

func (d *scrubDocument) Show(w io.Writer) {
	rows := [][]string{{"BROKER", "REPLICAS", "READ", "FOUND", "REPAIRED", "REBUILT-FILES", "LEFT"}}
	for _, b := range d.Brokers {
		rows = append(rows, []string{fmt.Sprint(b.ID), output.NumberOrDash(b.Replicas), output.Size(b.BytesRead),
			output.NumberOrDash(b.Found), output.NumberOrDash(b.Repaired), output.NumberOrDash(b.Rebuilt), output.NumberOrDash(b.Unrepaired)})
	}
	output.Columns(w, rows)
	for _, b := range d.Brokers {
		for _, err := range b.Errors {
			fmt.Fprintf(w, "Not checked on broker %d: %s\n", b.ID, strings.Map(output.Visible, err))
		}
	}
	if len(d.Damage) == 0 {
		return
	}
	rows = [][]string{{"BROKER", "PARTITION", "OFFSETS", "STATE", "FILE", "CAUSE"}}
	for _, l := range d.Damage {
		state := "being repaired"
		if l.NoCopy {
			state = "no good copy"
		}
		rows = append(rows, []string{fmt.Sprint(l.Broker), plan.Partition{Topic: l.Topic, ID: l.Partition}.String(),
			fmt.Sprintf("%d-%d", l.First, l.Last), state, l.File, l.Cause})
	}
	fmt.Fprintln(w)
	output.Columns(w, rows)
	fmt.Fprintln(w, "\n'barnabas doctor' says what to do about the damage that is left.")
}
