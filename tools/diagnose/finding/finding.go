// Package finding has the one type in which health, doctor, the console and migrate check report a
// problem, the table of their rules, and the step that puts effects beneath their cause. It is pure.
package finding

import "slices"

// Severity is how much a finding matters.
type Severity string

// The severities.
const (
	Blocker  Severity = "blocker"  // only in migrate check, whose verdict becomes NO-GO
	Critical Severity = "critical" // clients fail, or the next failure loses records
	Unknown  Severity = "unknown"  // a check could not be made
	Warning  Severity = "warning"
	Note     Severity = "note"
)

var severities = []Severity{Blocker, Critical, Unknown, Warning, Note, ""}

// Finding is a problem or risk that one rule has found.
type Finding struct {
	Rule     string   `json:"rule"`
	Severity Severity `json:"severity"`
	Summary  string   `json:"summary"`
	Subjects []string `json:"subjects"` // for people: partitions, topics, brokers or groups

	// Partitions are the affected partitions. It is set only if Subjects lists something else, such
	// as brokers.
	Partitions []string `json:"partitions,omitempty"`

	Advice   string   `json:"advice,omitempty"`
	Commands []string `json:"commands,omitempty"` // shell commands that together clear the finding
	Inspect  []string `json:"inspect,omitempty"`  // read-only shell commands that show details
	Clients  []Client `json:"clients,omitempty"`  // details of Subjects, if those are clients

	About []Subject `json:"about,omitempty"` // what is affected
	Cause []Subject `json:"cause,omitempty"` // what is at fault, if that is not among About

	Listener string `json:"-"` // the listener of the broker in About, if the finding is about only one

	// Summary may begin with one of these, which a page omits if it shows the same facts elsewhere.
	CauseText string `json:"-"` // names Cause
	LagText   string `json:"-"` // has a group's lag and rates

	ID       string    `json:"id,omitempty"`        // unique in a list; see Join
	CausedBy string    `json:"caused_by,omitempty"` // the ID of the finding that explains this one
	Effects  []Finding `json:"-"`                   // see Roots
}

// Client is a client that a finding is about.
type Client struct {
	ID        string `json:"client_id"`
	Principal string `json:"principal"` // "" before authentication
	Host      string `json:"host"`
	Name      string `json:"-"` // for display
	Problem   string `json:"problem"`
}

// Add records something that is affected, as text and typed.
func (f *Finding) Add(text string, about ...Subject) {
	f.Subjects, f.About = append(f.Subjects, text), append(f.About, about...)
}

// BrokerIDs returns the brokers that are affected, or whose log directories are, in ascending order.
func (f Finding) BrokerIDs() (ids []int32) {
	for _, s := range f.About {
		if s.Kind == KindBroker || s.Kind == KindDirectory {
			ids = append(ids, s.Broker)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// PartOfRestart reports whether every restart of a broker causes such a finding. It is only a warning
// if the broker was stopped on purpose, but the cluster is unhealthy either way: rolling restarts wait
// for health before they stop the next broker.
func (f Finding) PartOfRestart() bool {
	return f.Rule == "broker_missing" || f.Rule == "broker_not_answering" || f.Rule == "under_replicated_partitions"
}

// NeedsOperator reports whether such a finding lasts until someone acts, even with all brokers up.
func (f Finding) NeedsOperator() bool {
	return slices.Contains([]string{
		"data_loss", "possible_data_loss", "damaged_records_no_copy", "remote_segments_no_copy", "hanging_transactions", "topic_id_mismatch",
		"certificate_expired", "mirror_stopped", "mirror_source_recreated", "mirror_unreadable",
	}, f.Rule)
}

// Only reports whether the finding affects nothing outside these subjects.
func (f Finding) Only(subjects ...Subject) bool {
	return !slices.ContainsFunc(f.About, func(a Subject) bool {
		return !slices.ContainsFunc(subjects, func(s Subject) bool { return s.Contains(a) })
	})
}

// Worst returns the highest severity of the findings and their effects, or "" if there are none.
func Worst(list []Finding) Severity {
	worst := len(severities) - 1
	for _, f := range list {
		worst = min(worst, slices.Index(severities, f.Severity))
		if f.Effects != nil {
			worst = min(worst, slices.Index(severities, Worst(f.Effects)))
		}
	}
	return severities[max(worst, 0)]
}
