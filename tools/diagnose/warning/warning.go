// Package warning says what a change destroys or risks. The console's previews and the native
// commands show the same warnings. A check never fails a change: what it cannot read, it reports as
// unknown.
package warning

import (
	"fmt"
	"slices"
)

// Level says how a user confirms a change.
type Level string

// The levels, from the mildest.
const (
	Note    Level = "note"    // an expected effect, which needs no confirmation
	Harmful Level = "warning" // records, redundancy or access are lost
	Grave   Level = "grave"   // it affects the whole cluster, so the user types a name

	// advisory is shown like Harmful, but puts neither records nor access at stake. A command does
	// not ask for it, since automation with a terminal looks like a user and would wait.
	advisory Level = "advisory"
)

// Warning is one consequence of a change.
type Warning struct {
	Rule  string `json:"rule"`
	Level Level  `json:"level"`
	Text  string `json:"text"`

	advisory bool
	spares   bool // a lower retention was measured, and the topics have no records for it to delete
}

// List has the warnings of one change.
type List []Warning

// Has reports whether a warning has the level.
func (l List) Has(level Level) bool {
	return slices.ContainsFunc(l, func(w Warning) bool { return w.Level == level })
}

// NeedsConfirmation reports whether the change puts records or access at stake.
func (l List) NeedsConfirmation() bool {
	return slices.ContainsFunc(l, func(w Warning) bool { return w.Level != Note && !w.advisory })
}

// DeletesForAMissingUnit reports whether a retention that probably lacks its unit deletes records that
// exist, or may do so.
func (l List) DeletesForAMissingUnit() bool {
	suspected := slices.ContainsFunc(l, func(w Warning) bool { return w.Rule == retentionUnit.name })
	return suspected && slices.ContainsFunc(l, func(w Warning) bool {
		return (w.Rule == retentionTime.name || w.Rule == retentionSize.name) && !w.spares
	})
}

// Texts returns the sentences of the warnings.
func (l List) Texts() (texts []string) {
	for _, w := range l {
		texts = append(texts, w.Text)
	}
	return texts
}

// Effect is a warning with the topics, or other subjects, that it applies to.
type Effect struct {
	Warning
	Subjects []string
}

// Effects gathers the warnings of many changes, each once.
type Effects struct {
	All []Effect
	at  map[Warning]int
}

// Add records the warnings of a subject. The warnings of one subject must be added in a row.
func (e *Effects) Add(subject string, list ...Warning) {
	if e.at == nil {
		e.at = map[Warning]int{}
	}
	for _, w := range list {
		if _, has := e.at[w]; !has {
			e.at[w] = len(e.All)
			e.All = append(e.All, Effect{Warning: w})
		}
		if effect := &e.All[e.at[w]]; len(effect.Subjects) == 0 || effect.Subjects[len(effect.Subjects)-1] != subject {
			effect.Subjects = append(effect.Subjects, subject)
		}
	}
}

type rule struct {
	name   string
	level  Level
	format string
}

func (r rule) with(values ...any) Warning {
	w := Warning{Rule: r.name, Level: r.level, Text: fmt.Sprintf(r.format, values...)}
	if r.level == advisory {
		w.Level = Harmful
		w.advisory = true
	}
	return w
}
