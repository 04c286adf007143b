package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/documents"
)

var failedOverAt = time.Date(2020, 3, 1, 12, 0, 0, 0, time.UTC)

func promotedAfter(topic string, delay time.Duration, planned bool) mirrorstate.TopicStatus {
	return mirrorstate.TopicStatus{Topic: topic, State: mirrorstate.Promoted,
		Report: &mirrorstate.Report{Time: failedOverAt.Add(delay).UnixMilli(), Planned: planned, Offsets: []int64{5}, SourceEnds: []int64{8}}}
}

func TestAStoredReportBeginsWithItsTime(t *testing.T) {
	const dated = `Failed over at 2020-03-01T12:00:00.000Z \(\d+d\w* ago\): t The report .* does not show later changes\. .*t-0 promoted 5 8`
	topic := promotedAfter("t", 0, false)
	repeated := &mirrorstate.Result{Done: true, Topics: []mirrorstate.TopicResult{{TopicStatus: topic}}}
	assert.Regexp(t, "^"+dated, textOf(promotionOf(mirrorstate.Command{Verb: mirrorstate.Failover}, repeated)))

	all := documents.MirrorsOf([]mirrorstate.Status{{State: mirrorstate.Finished, Copies: []mirrorstate.TopicStatus{topic}}})
	assert.Regexp(t, dated, textOf(&mirrorStatusDocument{Mirrors: all, allPartitions: true}))
	assert.NotContains(t, textOf(&mirrorStatusDocument{Mirrors: all}), "The report", "no offset is shown")
}

func TestEachFailoverOrPromotionHasItsOwnTime(t *testing.T) {
	show := func(topics ...mirrorstate.TopicStatus) string {
		var text strings.Builder
		showReportAge(&text, documents.MirrorsOf([]mirrorstate.Status{{Copies: topics}}).Mirrors[0].Topics, failedOverAt.Add(48*time.Hour))
		return text.String()
	}
	following, drill := mirrorstate.TopicStatus{Topic: "f", State: mirrorstate.Following}, promotedAfter("drill", 0, false)
	drill.State, drill.Drill = mirrorstate.Promoting, true
	assert.Empty(t, show(following, drill))
	assert.Equal(t, `Failed over at 2020-03-01T12:00:00.000Z (2d ago): b, c
Promoted at 2020-03-01T12:00:30.000Z (1d23h ago): d
Promoted at 2020-03-03T12:01:00.000Z (0s ago): a
The report on these topics was stored at that time, and does not show later changes.

`, show(promotedAfter("a", 48*time.Hour+time.Minute, true), promotedAfter("b", 0, false), promotedAfter("c", time.Second, false),
		promotedAfter("d", 30*time.Second, true), following))
}
