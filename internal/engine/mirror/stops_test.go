package mirror

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/mirrors"
)

func TestHowACopySkipsDeletedRecords(t *testing.T) {
	for name, c := range map[string]struct {
		loss, empty, ownRecords, ofEarlierRelease, cannotKeep bool
		want                                                  skipping
	}{
		"routine":                      {want: discard},
		"routine, tiered":              {cannotKeep: true, want: discard},
		"a gap":                        {loss: true, want: setAside},
		"a gap, tiered":                {loss: true, cannotKeep: true, want: awaitOperator},
		"a gap, nothing to keep":       {loss: true, empty: true, cannotKeep: true, ownRecords: true, want: setAside},
		"routine, nothing to keep":     {empty: true, ofEarlierRelease: true, want: discard},
		"left by 1.1.0":                {ofEarlierRelease: true, want: setAside},
		"left by 1.1.0, tiered":        {ofEarlierRelease: true, cannotKeep: true, want: awaitOperator},
		"routine, before the failback": {ownRecords: true, want: setAside},
		"a gap, before the failback":   {loss: true, ownRecords: true, want: awaitOperator},
	} {
		topic := &mirrors.Topic{ResolvesStops: !c.ofEarlierRelease}
		s := mirrors.PartitionStatus{End: 100, KeepsCopy: !c.cannotKeep, Stop: &mirrors.Stop{Realignment: &mirrors.Realignment{Epoch: 7}}}
		if c.empty {
			s.Start = s.End
		}
		if c.ownRecords {
			topic.FailbackEpoch = mirrors.PromotionMargin
		}
		assert.Equal(t, c.want, decideSkip(topic, s, c.loss), name)
	}
}

func TestWhenACopyMayBeReplaced(t *testing.T) {
	type facts struct {
		topic   mirrors.Topic
		source  SourceTopic
		reports []mirrors.PartitionStatus
	}
	for name, edit := range map[string]func(*facts){
		"replaced":                  func(*facts) {},
		"left by 1.1.0":             func(f *facts) { f.topic.ResolvesStops = false },
		"undeleted":                 func(f *facts) { f.topic.Replaced = true },
		"the same id":               func(f *facts) { f.source.ID = "old" },
		"the source has no ids":     func(f *facts) { f.source.ID = "" },
		"the source has an error":   func(f *facts) { f.source.Err = errors.New("denied") },
		"a leader has not reported": func(f *facts) { f.reports = nil },
		"a leader still copies":     func(f *facts) { f.reports[0].Stop = nil },
		"it would not be kept":      func(f *facts) { f.reports[0].NoSpaceToKeep = true },
	} {
		f := facts{mirrors.Topic{SourceID: "old", ResolvesStops: true}, SourceTopic{ID: "new"},
			[]mirrors.PartitionStatus{{Stop: &mirrors.Stop{Cause: mirrors.SourceRecreated}}}}
		edit(&f)
		assert.Equal(t, name == "replaced", mayReplace(&f.topic, f.source, f.reports, 1), name)
	}
}

func TestOnlyAFetchShowsThatAPartitionCopies(t *testing.T) {
	for name, reports := range map[string][]mirrors.PartitionStatus{
		"copying":      {{}},
		"not reported": nil,
		"just started": {{SourceEnd: -1}},
		"failing":      {{Error: "refused"}},
		"stopped":      {{Stop: &mirrors.Stop{}}},
	} {
		assert.Equal(t, name == "copying", allPartitionsCopy(reports, 1), name)
	}
}

func TestFromWhenATopicRetainsRecords(t *testing.T) {
	const unknown = -1
	for name, c := range map[string]struct {
		policy, ms, bytes string
		want              int64
	}{
		"by time":    {policy: "delete", ms: "100000", bytes: "-1", want: 960_000},
		"unlimited":  {policy: "delete", ms: "-1", bytes: "-1", want: 0},
		"compacted":  {policy: "compact", ms: "5", bytes: "5", want: 0},
		"by size":    {policy: "delete", ms: "-1", bytes: "5", want: unknown},
		"no configs": {want: unknown},
	} {
		since, known := retainedSince(map[string]string{"cleanup.policy": c.policy, "retention.ms": c.ms, "retention.bytes": c.bytes}, time.Unix(1000, 0))
		if !known {
			since = unknown
		}
		assert.Equal(t, c.want, since, name)
	}
}
