package pages

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/health"
	"barnabas/tools/console/internal/core"
)

// healthSummary is the cluster's health with its findings, as the overview and Doctor show it.
type healthSummary struct {
	Status    health.Status
	Tone      string // good, warn, bad or unknown
	Sentence  string
	Findings  []findingRow
	NotJudged []string
	Checked   time.Time // when groups, transactions and clients were checked; zero if that was just now
}

// findingRow is a finding with links to the pages of its subjects.
type findingRow struct {
	health.Finding
	ID    string
	Links []subjectLink
	More  int // subjects and partitions that Links leaves out
}

// subjectLink has no Address if the subject has no page.
type subjectLink struct{ Text, Address string }

func healthSummaryOf(d core.Diagnosis, events []core.Event, linksShown int) healthSummary {
	v := healthSummary{Status: d.Status, Tone: "good", Sentence: sentence(d, events), NotJudged: d.Snapshot.Optional}
	switch {
	case d.Status == health.StatusUnhealthy:
		v.Tone = "bad"
	case d.Status == health.StatusUnknown:
		v.Tone = "unknown"
	case len(d.Findings) > 0 && d.Findings[0].Severity == health.Warning:
		v.Tone = "warn"
	}
	if all := d.Snapshot.Clients; all != nil && all.Incomplete() != "" {
		v.NotJudged = append(slices.Clip(v.NotJudged), "clients of "+all.Incomplete())
	}
	if time.Since(d.Checked) > 2*core.ChecksInterval {
		v.Checked = d.Checked
	}
	l, seen := linker{d.Snapshot}, map[string]int{}
	for _, f := range d.Findings {
		seen[f.Rule]++
		row := findingRow{Finding: f, ID: fmt.Sprintf("finding-%s-%d", f.Rule, seen[f.Rule])}
		subjects := slices.Concat(f.Subjects, f.Partitions)
		if f.Clients == nil {
			subjects = health.InternalLast(subjects)
		}
		row.More = max(0, len(subjects)-linksShown)
		for _, link := range l.links(f, subjects[:len(subjects)-row.More]) {
			if !slices.Contains(row.Links, link) {
				row.Links = append(row.Links, link)
			}
		}
		v.Findings = append(v.Findings, row)
	}
	return v
}

// linker finds the pages of subjects, which findings name in the words of the doctor command.
type linker struct{ s *cluster.Snapshot }

var (
	brokerSubject = regexp.MustCompile(`^broker (\d+)(?::(.+?))?(?: \(.*\))?$`)
	brokerMention = regexp.MustCompile(`\bbrokers? (\d+(?:, \d+\b)*)`)
)

// links are those of a finding, for the first of its subjects.
func (l linker) links(f health.Finding, subjects []string) (links []subjectLink) {
	if f.Clients == nil {
		return slices.Concat(l.causes(f), l.all(f.Rule, subjects))
	}
	for _, c := range f.Clients[:len(subjects)] {
		links = append(links, subjectLink{c.Name, core.ClientAddress(c.ID, c.Principal, c.Host)})
	}
	return links
}

// causes are the brokers that a summary names. If a broker is a subject, the others only report on
// it.
func (l linker) causes(f health.Finding) (links []subjectLink) {
	if slices.ContainsFunc(f.Subjects, brokerSubject.MatchString) {
		return nil
	}
	for _, found := range brokerMention.FindAllStringSubmatch(f.Summary, -1) {
		for id := range strings.SplitSeq(found[1], ", ") {
			links = append(links, subjectLink{"broker " + id, core.Link("/broker", "id", id)})
		}
	}
	return links
}

func (l linker) all(rule string, subjects []string) (links []subjectLink) {
	for _, subject := range subjects {
		links = append(links, l.of(rule, subject)...)
	}
	return links
}

func (l linker) of(rule, subject string) []subjectLink {
	if strings.HasPrefix(rule, "zookeeper_") && !brokerSubject.MatchString(subject) {
		return []subjectLink{{subject, "/zookeeper"}}
	}
	if aboutGroups(rule) {
		if links := l.group(rule, subject); links != nil {
			return links
		}
	}
	if m := brokerSubject.FindStringSubmatch(subject); m != nil {
		address := core.Link("/broker", "id", m[1])
		if m[2] != "" {
			address += "#dirs"
		}
		return []subjectLink{{subject, address}}
	}
	name, _, _ := strings.Cut(subject, " ")
	address := l.partition(name)
	if _, isTopic := l.topic(name); isTopic && (address == "" || aboutTopics[rule]) {
		address = core.Link("/topic", "name", name)
	}
	return []subjectLink{{subject, address}}
}

// aboutTopics are the rules whose subjects are topics, which may be named like another's partition.
var aboutTopics = map[string]bool{
	"internal_topic_not_compacted": true, "leftover_throttles": true, "single_replica": true, "min_isr_leaves_no_room": true,
	"one_rack": true, "retention_below_segment": true, "retention_very_short": true, "unclean_elections": true,
	"local_retention_not_set": true, "remote_metadata_expires": true, "remote_metadata_few_replicas": true,
	"internal_topic_tiered": true,
}

func aboutGroups(rule string) bool {
	return strings.Contains(rule, "group") || strings.HasPrefix(rule, "offsets_") || rule == "lag_unknown"
}

// group links a subject that is a group's name, followed by nothing, a partition or a remark.
func (l linker) group(rule, subject string) []subjectLink {
	for name := subject; ; {
		if _, known := l.s.Groups[name]; known {
			address, rest := core.Link("/group", "name", name), strings.TrimPrefix(subject[len(name):], " ")
			if partition := l.partition(rest); partition != "" {
				if rule == "group_blocked" {
					return []subjectLink{{name, address}, {"transactions in " + rest, transactionsAddress(rest[:strings.LastIndex(rest, "-")])}}
				}
				return []subjectLink{{name, address}, {rest, partition}}
			}
			return []subjectLink{{subject, address}}
		}
		at := strings.LastIndex(name, " ")
		if at < 0 {
			return nil
		}
		name = name[:at]
	}
}

// transactionsAddress is that of a topic's open transactions.
func transactionsAddress(topic string) string {
	return core.Link("/topic/clients", "name", topic) + "#transactions"
}

// partition is the address of a partition's row, or "".
func (l linker) partition(name string) string {
	at := strings.LastIndex(name, "-")
	if at < 0 {
		return ""
	}
	id, err := strconv.Atoi(name[at+1:])
	t, known := l.topic(name[:at])
	if err != nil || !known || id >= len(t.Partitions) {
		return ""
	}
	values := []any{"name", t.Name}
	if id >= core.RowsPerPage {
		values = append(values, "page", id/core.RowsPerPage+1)
	}
	return fmt.Sprintf("%s#p-%d", core.Link("/topic", values...), id)
}

func (l linker) topic(name string) (cluster.Topic, bool) {
	at, found := slices.BinarySearchFunc(l.s.Topics, name, func(t cluster.Topic, name string) int { return strings.Compare(t.Name, name) })
	if !found {
		return cluster.Topic{}, false
	}
	return l.s.Topics[at], true
}

// sentence summarises the cluster's health.
func sentence(d core.Diagnosis, events []core.Event) string {
	switch {
	case d.Waiting != "":
		return "Unknown: " + d.Waiting + "."
	case d.Status == health.StatusUnknown:
		return "Unknown: " + d.Findings[0].Summary + "."
	case d.Status == health.StatusUnhealthy:
		return degraded(d, events)
	case len(d.Findings) > 0 && (d.Findings[0].Severity == health.Warning || d.Findings[0].Rule == "reassignments"):
		return "Working: " + headline(d.Findings, health.Warning) + "."
	}
	return fmt.Sprintf("Healthy: %s responding, %s, %s, and every replica in sync.",
		core.Plural(len(d.Snapshot.Views), "broker"), core.Plural(d.Counts.Topics, "topic"), core.Plural(d.Counts.Partitions, "partition"))
}

// headline is the first finding, and the number of the others of a severity.
func headline(findings []health.Finding, severity health.Severity) string {
	text, more := findings[0].Summary, 0
	for _, f := range findings[1:] {
		if f.Severity == severity {
			more++
		}
	}
	if more > 0 {
		text += fmt.Sprintf(" (and %s)", core.Plural(more, "more finding"))
	}
	return text
}

func degraded(d core.Diagnosis, events []core.Event) string {
	text := "Degraded: " + headline(d.Findings, health.Critical)
	at := slices.IndexFunc(events, func(e core.Event) bool { return e.Kind == "broker" && e.Bad })
	if at >= 0 && slices.ContainsFunc(d.Snapshot.BrokerStatuses(), func(b cluster.BrokerStatus) bool { return b.State != cluster.BrokerUp }) {
		text += fmt.Sprintf(". At %s: %s", core.When(events[at].At), events[at].Text)
	}
	return text + "."
}
