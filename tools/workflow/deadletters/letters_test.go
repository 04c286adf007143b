package deadletters

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/plan"
)

func TestALetterBelowThePositionIsNotShownAsSent(t *testing.T) {
	letters := plan.Partition{Topic: "dlq.jobs"}
	topic := site{}.open()
	assert.Equal(t, "pending", topic.parse(letters, letterFor("0", nil)).RedriveText())
	topic.handled = map[plan.Partition]int64{letters: 1}
	assert.Equal(t, "sent or skipped", topic.parse(letters, letterFor("0", nil)).RedriveText())
}

func TestATallyNamesExactlyTheSkippedLetters(t *testing.T) {
	n := newTally()
	for _, l := range []struct {
		Place
		sent bool
	}{{Place{0, 1}, false}, {Place{0, 2}, false}, {Place{0, 3}, true}, {Place{0, 4}, false}, {Place{1, 5}, false}, {Place{1, 7}, false}} {
		n.add(&Letter{Stored: &kgo.Record{Partition: l.Partition, Offset: l.Offset}}, l.sent)
	}
	assert.Equal(t, "[0:1-2 0:4 1:5 1:7]", fmt.Sprint(n.SkippedLetters))
}

func TestExpiredLettersAreTheOffsetsBetweenThePositionAndTheLogStart(t *testing.T) {
	byPartition := func(offsets []int64) map[plan.Partition]int64 {
		all := map[plan.Partition]int64{}
		for id, offset := range offsets {
			all[plan.Partition{Topic: "dlq.jobs", ID: int32(id)}] = offset
		}
		return all
	}
	for name, c := range map[string]struct {
		starts, positions []int64
		err               error
		want              *int64
	}{
		"no redrive yet":                {starts: []int64{3, 4}, want: new(int64(7))},
		"deleted after the redrive":     {starts: []int64{3, 4}, positions: []int64{3, 10}, want: new(int64(0))},
		"one partition is behind":       {starts: []int64{3, 4}, positions: []int64{9, 1}, want: new(int64(3))},
		"an unreadable position":        {starts: []int64{3, 0}, err: kerr.GroupAuthorizationFailed},
		"the same, and nothing deleted": {starts: []int64{0, 0}, err: kerr.GroupAuthorizationFailed, want: new(int64(0))},
		"a position beyond the end":     {starts: []int64{3, 4}, positions: []int64{11, 4}},
	} {
		topic := &Topic{starts: byPartition(c.starts), ends: byPartition([]int64{10, 10}), handled: byPartition(c.positions), handledErr: c.err}
		assert.Equal(t, c.want, topic.ExpiredAtMost(), name)
	}
}
