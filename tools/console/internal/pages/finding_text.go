package pages

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/base/topicref"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
)

// A finding's summary is written to stand alone, as in JSON. On a page it has links and a cause
// above it, so the page leaves out what it would show twice.

var partitionName = regexp.MustCompile(`([\w.-]+)-(\d+)\b`)

// partitionNamed returns the partition that a whole text names.
func partitionNamed(text string) (s finding.Subject, ok bool) {
	match := partitionName.FindStringSubmatch(text)
	if match == nil || match[0] != text {
		return s, false
	}
	id, err := strconv.ParseInt(match[2], 10, 32)
	return finding.Partition(match[1], int32(id)), err == nil
}

// Linked splits a text into plain parts, and links for the finding's partitions that it names.
func (f findingRow) Linked(text string) (parts []subjectLink) {
	done := 0
	for _, at := range partitionName.FindAllStringIndex(text, -1) {
		if s, ok := partitionNamed(text[at[0]:at[1]]); ok && slices.Contains(f.About, s) {
			parts = append(parts, subjectLink{Text: text[done:at[0]]}, linkOf(s))
			done = at[1]
		}
	}
	return append(parts, subjectLink{Text: text[done:]})
}

// dropNamedLinks removes the links that the summary has itself. A summary that names partitions also
// counts the rest, so a brief row links no others, unless they are the page's own. A full row then
// only counts those of internal topics.
func (f *findingRow) dropNamedLinks(brief bool, own []finding.Subject) {
	named := slices.DeleteFunc(f.Linked(f.Summary), func(l subjectLink) bool { return l.Address == "" })
	isOwn := func(l subjectLink) bool {
		s, ok := partitionNamed(l.Text)
		return ok && slices.ContainsFunc(own, func(o finding.Subject) bool { return o.Contains(s) })
	}
	complete := brief && len(named) > 0 && (slices.ContainsFunc(named, isOwn) || !slices.ContainsFunc(f.Links, isOwn))
	f.Links = slices.DeleteFunc(f.Links, func(l subjectLink) bool { return slices.Contains(named, l) })
	unnamed := len(f.Links)
	f.Links = slices.DeleteFunc(f.Links, func(l subjectLink) bool {
		s, ok := partitionNamed(l.Text)
		return ok && l == linkOf(s) && (complete || !brief && len(named) > 0 && topicref.OfBrokers(s.Topic))
	})
	f.More += unnamed - len(f.Links)
	f.Counted = complete || len(f.Links) < unnamed
}

// dropCause removes from an effect what the row of its fault says: the cause, the same partitions and
// the same links. An effect that blames further brokers keeps its cause.
func (f *findingRow) dropCause(fault findingRow) {
	brokers := finding.Brokers(fault.BrokerIDs()...)
	isOther := func(s finding.Subject) bool { return !slices.Contains(brokers, s) }
	if len(f.Cause) > 0 && !slices.ContainsFunc(f.Cause, isOther) {
		f.Summary, f.CauseText = strings.TrimPrefix(f.Summary, f.CauseText), ""
	}
	partitions := f.Partitions
	if len(partitions) == 0 {
		partitions = f.Subjects
	}
	if names := health.NamesText(partitions); strings.Contains(fault.Summary, names) {
		f.Summary = strings.Replace(f.Summary, names, "", 1)
	}
	f.Links = slices.DeleteFunc(f.Links, func(l subjectLink) bool { return slices.Contains(fault.Links, l) })
	if f.CauseText != "" { // a link after it would read as the sentence's end
		f.Links = slices.DeleteFunc(f.Links, func(l subjectLink) bool {
			return slices.ContainsFunc(f.Cause, func(s finding.Subject) bool { return s.Kind == finding.KindBroker && linkOf(s) == l })
		})
	}
}
