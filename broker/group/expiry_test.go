package group

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
)

const dayMs = 24 * 3600 * 1000

func newExtendingHarness(t *testing.T) *harness {
	cfg := harnessConfig()
	cfg.OffsetsRetentionMs, cfg.ExtendsRetention = 7*dayMs, true
	return newHarness(t, cfg)
}

// expire runs a check for expired offsets as the shell does.
func (d *harness) expire(retentions map[string]int64) {
	d.core.Expire(d.nowMs)
	if len(d.core.takeRetentionsWanted()) > 0 {
		d.core.expireByTopics(d.nowMs, retentions)
	}
	d.runEffects()
}

func TestOffsetsStayAsLongAsTheirTopicKeepsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		retentions map[string]int64
		configured bool
		days       int64
	}{
		"compacted or deleted":             {retentions: map[string]int64{"t": 0}, days: 7},
		"a short retention":                {retentions: map[string]int64{"t": dayMs}, days: 7},
		"30 days":                          {retentions: map[string]int64{"t": 30 * dayMs}, days: 30},
		"a year":                           {retentions: map[string]int64{"t": 365 * dayMs}, days: 90},
		"no limit":                         {retentions: map[string]int64{"t": -1}, days: 90},
		"the config cannot be read":        {days: 90},
		"offsets.retention.minutes is set": {retentions: map[string]int64{"t": -1}, configured: true, days: 7},
	} {
		d := newExtendingHarness(t)
		d.core.cfg.ExtendsRetention = !c.configured
		d.makeStoppedGroup("g", "t")
		d.nowMs += c.days*dayMs - 1
		d.restart()
		d.expire(c.retentions)
		require.EqualValues(t, 7, d.fetch("g", "t", false).Offset, name)
		d.nowMs++
		d.expire(c.retentions)
		d.restart()
		require.Empty(t, d.core.names(), name)
	}
}

func TestARetentionThatACommitAsksForIsNotExtended(t *testing.T) {
	d := newExtendingHarness(t)
	req := commitOne("g", NoGeneration, "", "t", 7)
	req.Offsets[0].RetentionMs = dayMs
	d.commit(req)
	d.nowMs += dayMs
	d.expire(map[string]int64{"t": -1})
	require.Empty(t, d.core.names())
}

func TestOnlyTheNewestGroupsGetTheExtraTime(t *testing.T) {
	d := newExtendingHarness(t)
	commit := func(group, topic string) {
		d.commit(commitOne(group, NoGeneration, "", topic, 7))
		d.nowMs++
	}
	commit("oldest", "long")
	for i := range maxExtendedGroups {
		commit(fmt.Sprint("g", i), "long")
	}
	commit("needs no extra time", "short")
	d.nowMs += 8 * dayMs
	commit("is not due", "long")
	d.expire(map[string]int64{"long": 30 * dayMs, "short": dayMs})
	require.Len(t, d.core.names(), maxExtendedGroups+1)
	require.NotContains(t, d.core.names(), "oldest")
	require.NotContains(t, d.core.names(), "needs no extra time")
}

func TestTheShellReadsTheRetentionsThatDecideAnExpiry(t *testing.T) {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	cfg := harnessConfig()
	cfg.ExtendsRetention = true
	c := New(Config{
		Core: cfg, ExpiryCheck: time.Millisecond, Partitions: func() (int32, bool) { return 1, true }, Now: time.Now, Log: logrus.NewEntry(quiet),
		RecordRetentions: func(context.Context, []string) map[string]int64 { return map[string]int64{"t": -1, "short": 0} },
	}, newHeldLog())
	defer c.Close()
	c.Lead(0, 1)
	req := commitOne("g", NoGeneration, "", "t", 7)
	req.Offsets[0].TimeMs = time.Now().UnixMilli() - dayMs
	req.Offsets = append(req.Offsets, req.Offsets[0])
	req.Offsets[1].Topic = "short"
	committed := make(chan CommitResult, 1)
	c.Tell(0, func(core *Core, nowMs int64) { core.Commit(nowMs, req, func(r CommitResult) { committed <- r }) })
	require.Equal(t, []error{nil, nil}, (<-committed).Errs)

	fetched := make(chan FetchOffsetsResult, 1)
	var left []FetchedOffset
	require.Eventually(t, func() bool {
		c.FetchOffsets(&FetchOffsetsRequest{Group: "g", All: true}, func(r FetchOffsetsResult) { fetched <- r })
		left = (<-fetched).Offsets
		return len(left) == 1
	}, time.Minute, time.Millisecond)
	require.Equal(t, topicref.TopicPartition{Topic: "t"}, left[0].TopicPartition)
}
