package pages

import (
	"context"
	"slices"
	"strings"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/diagnose/finding"
)

// findingRow is a finding with links to the pages of its subjects. A fault's row has its effects.
type findingRow struct {
	finding.Finding
	Worst   finding.Severity // of the finding and its effects
	Effects []findingRow
	Links   []subjectLink
	More    int  // subjects that Links leaves out
	Counted bool // the summary counts those, so the links do not
}

// Electable reports whether a preferred leader election would clear the finding now.
func (f findingRow) Electable() bool { return f.Rule == "leaders_not_preferred" && len(f.Commands) > 0 }

// findingRows has a row for each fault of a joined list. Links begin with the subjects in first.
func findingRows(list []finding.Finding, most int, first ...finding.Subject) (rows []findingRow) {
	rowOf := func(f finding.Finding) findingRow {
		row := findingRow{Finding: f, Worst: finding.Worst([]finding.Finding{f})}
		row.Links, row.More = linksOf(f, most, first)
		row.dropNamedLinks(most <= linksShown, first)
		return row
	}
	for _, root := range finding.Roots(list) {
		row := rowOf(root)
		for _, effect := range root.Effects {
			below := rowOf(effect)
			below.dropCause(row)
			row.Effects = append(row.Effects, below)
		}
		rows = append(rows, row)
	}
	return rows
}

// Findings are those that a page shows above its own content.
type Findings struct {
	Rows      []findingRow
	Attention bool // one is more than a note, so nothing on the page may be green
	Checked   time.Time
	Missing   string // why some findings may be missing

	diagnosis core.Diagnosis
}

// diagnosisFor starts the thorough checks, but does not delay a page for them.
func diagnosisFor(ctx context.Context, c *core.Console, s *cluster.Snapshot) Findings {
	d := c.DiagnoseBriefly(ctx, s)
	return Findings{Checked: oldCheck(d), Missing: d.Unchecked, diagnosis: d}
}

// currentDiagnosis is diagnosisFor for a page that has no snapshot.
func currentDiagnosis(ctx context.Context, c *core.Console) Findings {
	s, err := c.Snapshot(ctx, 5*time.Second)
	if err != nil {
		return Findings{Missing: core.Fault(err)}
	}
	return diagnosisFor(ctx, c, s)
}

// oldCheck is the time of the thorough checks, or zero if they are recent or missing.
func oldCheck(d core.Diagnosis) time.Time {
	if time.Since(d.Checked) > 2*core.ChecksInterval {
		return d.Checked
	}
	return time.Time{}
}

// about selects the findings of one subject.
func (p Findings) about(subject finding.Subject) Findings {
	list := p.diagnosis.Of(subject)
	p.Rows, p.Attention = findingRows(list, linksShown, subject), needsAttention(finding.Worst(list))
	return p
}

// aboutAny selects the acute faults of a list's subjects, which may be on another page of the list.
// Standing risks appear only in the rows.
func (p Findings) aboutAny(kinds ...finding.Kind) Findings {
	ofKind := func(s finding.Subject) bool { return slices.Contains(kinds, s.Kind) }
	shown := map[string]bool{}
	for _, f := range p.diagnosis.Findings {
		if !needsAttention(f.Severity) || !slices.ContainsFunc(f.About, ofKind) && !slices.ContainsFunc(f.Cause, ofKind) {
			continue
		}
		p.Attention = true
		if f.Severity != finding.Warning || finding.RuleOf(f.Rule).Urgency != finding.Standing {
			shown[f.ID], shown[f.CausedBy] = true, true
		}
	}
	p.Rows = findingRows(slices.DeleteFunc(slices.Clone(p.diagnosis.Findings), func(f finding.Finding) bool { return !shown[f.ID] }), linksShown)
	return p
}

func needsAttention(s finding.Severity) bool { return s != "" && s != finding.Note }

// findingTag names the most urgent fault of a table row's subject.
type findingTag struct {
	Text  string
	Worst finding.Severity
	More  int // other faults
}

// tag returns nil if the subject has only notes, or only faults of the rules that its row shows
// in another way.
func (p Findings) tag(subject finding.Subject, shown ...string) (tag *findingTag) {
	for _, root := range finding.Roots(p.diagnosis.Of(subject)) {
		switch worst := finding.Worst([]finding.Finding{root}); {
		case !needsAttention(worst) || slices.Contains(shown, root.Rule):
		case tag == nil:
			tag = &findingTag{Text: strings.ReplaceAll(root.Rule, "_", " "), Worst: worst}
		default:
			tag.More++
		}
	}
	return tag
}

// replicaRules are the rules that the rows of topics and partitions show as counts or replicas.
var replicaRules = []string{"offline_partitions", "under_min_isr_partitions", "under_replicated_partitions"}
