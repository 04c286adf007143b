package apply

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/security"
	"barnabas/tools/workflow/definitions"
)

// report is the document of diff and apply.
type report struct {
	Version           int             `json:"version"`
	DryRun            bool            `json:"dry_run"`
	Changes           []changeEntry   `json:"changes"`
	NeedsConfirmation bool            `json:"needs_confirmation"`
	Warnings          []warningEntry  `json:"warnings"`
	Unlisted          []unlistedEntry `json:"unlisted"`
	Notes             []string        `json:"notes"`
}

// changeEntry has no file if it removes what the files lack.
type changeEntry struct {
	command.Change
	File *string `json:"file"`
	Line *int    `json:"line"`

	config string // the topic config that it sets or removes
}

type warningEntry struct {
	warning.Warning
	Subjects          []string `json:"subjects"`
	NeedsConfirmation bool     `json:"needs_confirmation"`
}

// unlistedEntry is something that the cluster has and the files lack.
type unlistedEntry struct {
	Kind     string  `json:"kind"`
	Name     string  `json:"name"`
	What     string  `json:"what"`
	Value    *string `json:"value"`
	Prunable bool    `json:"prunable"`

	owner string // by which the text sums it up
}

// shown is how many names a line of the text has. JSON has all.
const shown = 5

func (found *comparison) report(dryRun bool, warnings []warning.Effect) *report {
	d := &report{documents.Version, dryRun, []changeEntry{}, false, []warningEntry{}, []unlistedEntry{}, []string{}}
	for _, change := range found.Changes() {
		entry := changeEntry{Change: found.describe(change)}
		entry.Done = change.Done
		if change.Topic != "" {
			entry.config = change.Key
		}
		if change.At.File != "" {
			entry.File, entry.Line = &change.At.File, &change.At.Line
		}
		if change.Err != nil {
			entry.Error = output.Textf("%v", change.Err)
			entry.OutcomeUnknown = !dryRun && cluster.IsOutcomeUnknown(change.Err)
		}
		d.Changes = append(d.Changes, entry)
	}
	for _, e := range warnings {
		confirmed := warning.List{e.Warning}.NeedsConfirmation()
		d.NeedsConfirmation = d.NeedsConfirmation || confirmed
		d.Warnings = append(d.Warnings, warningEntry{e.Warning, slices.Compact(slices.Sorted(slices.Values(e.Subjects))), confirmed})
	}
	for i, removal := range slices.Concat(found.Prunable, found.Unlisted) {
		row := found.describe(removal)
		entry := unlistedEntry{row.Kind, row.Name, row.What, row.From, i < len(found.Prunable), row.Name}
		if removal.Action == definitions.RemoveACL {
			entry.owner = removal.ACL.Principal
		}
		d.Unlisted = append(d.Unlisted, entry)
	}
	note := func(applies bool, text string) {
		if applies {
			d.Notes = append(d.Notes, text)
		}
	}
	note(len(found.Mirrored) > 0, "A mirror's copies are left as they are: "+phrase.FirstFew(found.Mirrored, shown))
	note(found.MirroredACLs > 0, fmt.Sprintf("Pruning leaves %s that a running mirror may have copied", phrase.Count(found.MirroredACLs, "ACL")))
	note(len(found.FactorUnknown) > 0, "Not compared: "+factorUnknown(phrase.FirstFew(found.FactorUnknown, shown)))
	note(len(found.unread) > 0, "This user may not read the "+strings.Join(found.unread, " and ")+", so those that the files lack are unknown")
	return d
}

func (found *comparison) describe(change *definitions.Change) command.Change {
	row := command.Change{Kind: "topic", Name: change.Topic, Action: "set", What: change.Key, From: change.From, To: change.To}
	switch change.Action {
	case definitions.AddACL:
		return security.ACLChange("add", change.ACL)
	case definitions.RemoveACL:
		return security.ACLChange("remove", change.ACL)
	case definitions.CreateTopic:
		spec := found.files.TopicSpec(change.Topic)
		row.Action = "create"
		row.What = fmt.Sprintf("partitions %d, replication factor %d", spec.Partitions, spec.ReplicationFactor)
		for _, s := range spec.Settings {
			row.What += ", " + s.Name + "=" + definitions.ConfigText(s.Name, s.Value)
		}
	case definitions.DeleteTopic:
		row.Action = "delete"
	case definitions.SetPartitions:
		row.What = "partitions"
	case definitions.SetFactor:
		row.What = "replication factor"
	case definitions.SetQuota, definitions.RemoveQuota:
		row.Kind, row.Name = "quota", security.EntityText(change.Entity.Parts())
	}
	if change.Action == definitions.RemoveConfig || change.Action == definitions.RemoveQuota {
		row.Action = "remove"
	}
	return row
}

func (d *report) Show(w io.Writer) {
	d.showChanges(w)
	d.showWarnings(w)
	d.showUnlisted(w)
	for _, note := range d.Notes {
		output.SafeLine(w, "%s.", strings.TrimSuffix(note, "."))
	}
	d.showErrors(w)
}

func (d *report) showChanges(w io.Writer) {
	if len(d.Changes) == 0 {
		fmt.Fprintln(w, "No changes.")
		return
	}
	table := command.Changes{DryRun: d.DryRun}
	for _, entry := range d.Changes {
		if entry.Error != nil {
			entry.Error = new("see below")
		}
		table.Changes = append(table.Changes, entry.Change)
	}
	if d.DryRun {
		table.ShowPlanned(w)
	} else {
		table.Show(w)
	}
}

// showWarnings prints notes only in a preview, and one line for the notes of a rule.
func (d *report) showWarnings(w io.Writer) {
	notes := map[string]int{}
	for _, e := range d.Warnings {
		if e.Level == warning.Note {
			notes[e.Rule]++
		}
	}
	for _, e := range d.Warnings {
		subjects := phrase.FirstFew(e.Subjects, shown)
		switch n := notes[e.Rule]; {
		case e.NeedsConfirmation && d.DryRun:
			output.SafeLine(w, "Warning (needs confirmation): %s: %s", subjects, e.Text)
		case e.Level != warning.Note:
			output.SafeLine(w, "Warning: %s: %s", subjects, e.Text)
		case !d.DryRun || n == 0:
		case n <= shown:
			output.SafeLine(w, "Note: %s: %s", subjects, e.Text)
		default:
			output.SafeLine(w, "Note: %s: %s -o json has %s like this.", subjects, e.Text, phrase.Count(n-1, "more note"))
			notes[e.Rule] = 0
		}
	}
}

// showUnlisted lists what pruning would remove, and sums up the rest, which may belong to other teams.
func (d *report) showUnlisted(w io.Writer) {
	rows := [][]string{{"KIND", "NAME", "WHAT", "VALUE"}}
	owners := map[string][]string{}
	for _, e := range d.Unlisted {
		if e.Prunable {
			rows = append(rows, []string{e.Kind, e.Name, e.What, output.TextOrDash(e.Value)})
		} else {
			owners[e.Kind] = append(owners[e.Kind], e.owner)
		}
	}
	if len(rows) > 1 {
		fmt.Fprintln(w, "\nNot in the files; --prune would remove these:")
		output.Columns(w, rows)
	}
	if len(owners) > 0 {
		fmt.Fprintln(w, "\nNot in the files, and left as they are:")
	}
	for _, kind := range []struct{ name, noun string }{{"topic", "topic"}, {"acl", "ACL"}, {"quota", "quota"}} {
		if names := owners[kind.name]; len(names) > 0 {
			output.SafeLine(w, "  %s: %s", phrase.Count(len(names), kind.noun), phrase.FirstFew(slices.Compact(slices.Sorted(slices.Values(names))), shown))
		}
	}
}

// showErrors prints each error with the line that asks for its change.
func (d *report) showErrors(w io.Writer) {
	const most = 20
	// Brokers refuse all configs of a topic together. An error that names one is shown only at that line.
	type refusal struct{ name, text string }
	namesConfig := func(e changeEntry) bool { return e.config != "" && strings.Contains(*e.Error, e.config) }
	located := map[refusal]bool{}
	for _, e := range d.Changes {
		if e.Error != nil && namesConfig(e) {
			located[refusal{e.Name, *e.Error}] = true
		}
	}
	var lines []string
	changed := false
	for _, e := range d.Changes {
		changed = changed || e.Done || e.OutcomeUnknown
		if e.Error == nil || located[refusal{e.Name, *e.Error}] && !namesConfig(e) {
			continue
		}
		line := fmt.Sprintf("%s %s: %s", e.Kind, e.Name, *e.Error)
		if e.File != nil {
			line = fmt.Sprintf("%s: %s", definitions.Place{File: *e.File, Line: *e.Line}, line)
		}
		lines = append(lines, line)
	}
	if len(lines) == 0 {
		return
	}
	fmt.Fprintln(w)
	output.ShowEach(w, "Error", phrase.Shorten(slices.Compact(lines), most))
	if changed {
		fmt.Fprintln(w, "The next run makes the remaining changes.")
	}
}
