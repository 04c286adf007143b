package pages

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
)

// healthSummary is the cluster's health with its findings, as the overview and Doctor show it.
type healthSummary struct {
	Status    health.Status
	Tone      string // good, warn, bad or unknown
	Sentence  string
	Findings  []findingRow
	Headlined bool // Sentence has the first finding's summary, and is shown in its place
	NotJudged []string
	Checked   time.Time // see oldCheck
}

func healthSummaryOf(d core.Diagnosis, events []core.Event, linksShown int) healthSummary {
	v := healthSummary{Status: d.Status, Tone: toneOf(d), Sentence: sentence(d, events), Findings: findingRows(d.Findings, linksShown),
		NotJudged: d.Snapshot.Unread.Optional().Texts(), Checked: oldCheck(d)}
	v.Headlined = len(v.Findings) > 0 && strings.Contains(v.Sentence, v.Findings[0].Summary)
	if all := d.Snapshot.Clients; all != nil && all.Incomplete() != "" && !allDown(d.Snapshot, all.Missing) {
		v.NotJudged = append(slices.Clip(v.NotJudged), "clients of "+all.Incomplete())
	}
	if older := extension.WithoutClientState(d.Snapshot.Liveness); older != "" {
		v.NotJudged = append(slices.Clip(v.NotJudged), "memory and connection limits of "+older)
	}
	if err := d.Snapshot.MetadataRefusalsErr; err != nil {
		v.NotJudged = append(slices.Clip(v.NotJudged), "whether the brokers accept UpdateMetadata: "+core.Fault(err))
	}
	if err := d.Snapshot.DeletionsErr; err != nil {
		v.NotJudged = append(slices.Clip(v.NotJudged), "topics that are marked for deletion: "+core.Fault(err))
	}
	return v
}

// allDown reports whether these brokers are all down. Such a broker has no clients, and has a finding.
func allDown(s *cluster.Snapshot, brokers map[int32]error) bool {
	down := 0
	for _, b := range s.BrokerStatuses() {
		if b.State == cluster.BrokerDown && brokers[b.ID] != nil {
			down++
		}
	}
	return down == len(brokers)
}

func toneOf(d core.Diagnosis) string {
	switch {
	case d.Status == health.StatusUnhealthy && finding.Worst(d.Findings) != finding.Warning:
		return "bad"
	case d.Status == health.StatusUnknown:
		return "unknown"
	case finding.Worst(d.Findings) == finding.Warning:
		return "warn"
	}
	return "good"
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
	case toneOf(d) == "warn" || len(d.Findings) > 0 && d.Findings[0].Rule == "reassignments":
		return "Working: " + headline(d.Findings, finding.Warning) + "."
	}
	return fmt.Sprintf("Healthy: %s responding, %s, %s, and every replica in sync.",
		core.Plural(len(d.Snapshot.Views), "broker"), core.Plural(d.Counts.Topics, "topic"), core.Plural(d.Counts.Partitions, "partition"))
}

// headline is the most urgent fault, and the number of the other faults of a severity.
func headline(findings []finding.Finding, severity finding.Severity) string {
	roots := finding.Roots(findings)
	text, more := roots[0].Summary, 0
	for i := 1; i < len(roots); i++ {
		if finding.Worst(roots[i:i+1]) == severity {
			more++
		}
	}
	if more > 0 {
		text += fmt.Sprintf(" (and %s)", core.Plural(more, "more finding"))
	}
	return text
}

func degraded(d core.Diagnosis, events []core.Event) string {
	text := "Degraded: " + headline(d.Findings, finding.Critical) + "."
	for _, b := range d.Snapshot.BrokerStatuses() {
		if b.State == cluster.BrokerUp || !slices.Contains(d.Findings[0].BrokerIDs(), b.ID) {
			continue
		}
		at := slices.IndexFunc(events, func(e core.Event) bool { return core.IsAboutBroker(e, b.ID) })
		if at >= 0 && events[at].Bad {
			return fmt.Sprintf("%s Noticed at %s.", text, core.When(events[at].At))
		}
	}
	return text
}
