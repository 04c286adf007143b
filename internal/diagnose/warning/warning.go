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
)

// Warning is one consequence of a change.
type Warning struct {
	Rule  string `json:"rule"`
	Level Level  `json:"level"`
	Text  string `json:"text"`
}

// List has the warnings of one change.
type List []Warning

// Has reports whether a warning has the level.
func (l List) Has(level Level) bool {
	return slices.ContainsFunc(l, func(w Warning) bool { return w.Level == level })
}

// Texts returns the sentences of the warnings.
func (l List) Texts() (texts []string) {
	for _, w := range l {
		texts = append(texts, w.Text)
	}
	return texts
}

type rule struct {
	name   string
	level  Level
	format string
}

func (r rule) with(values ...any) Warning {
	return Warning{r.name, r.level, fmt.Sprintf(r.format, values...)}
}
