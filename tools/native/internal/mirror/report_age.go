package mirror

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/output"
)

// showReportAge says when topics were promoted or failed over. What the brokers return for such a
// topic is the report that was stored then, which would otherwise read as its present state.
func showReportAge(w io.Writer, topics []documents.MirroredTopic, now time.Time) {
	stored := slices.DeleteFunc(slices.Clone(topics), func(t documents.MirroredTopic) bool {
		return t.State != mirrorstate.Promoted || t.PromotedAt == nil
	})
	if len(stored) == 0 {
		return
	}
	slices.SortStableFunc(stored, func(a, b documents.MirroredTopic) int { return cmp.Compare(*a.PromotedAt, *b.PromotedAt) })
	for len(stored) > 0 {
		// The topics of one command have slightly different times, and share a line.
		first, at := stored[0], time.UnixMilli(*stored[0].PromotedAt)
		var names []string
		for len(stored) > 0 && *stored[0].Planned == *first.Planned && time.UnixMilli(*stored[0].PromotedAt).Sub(at) < time.Minute {
			names, stored = append(names, stored[0].Topic), stored[1:]
		}
		event := "Failed over"
		if *first.Planned {
			event = "Promoted"
		}
		output.SafeLine(w, "%s at %s (%s ago): %s", event, output.FormatMillis(*first.PromotedAt), phrase.Span(max(0, now.Sub(at))), output.FirstFew(names))
	}
	fmt.Fprint(w, "The report on these topics was stored at that time, and does not show later changes.\n\n")
}
