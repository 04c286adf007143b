package mirror

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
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
		topic := &mirrorstate.Topic{ResolvesStops: !c.ofEarlierRelease}
		s := mirrorstate.PartitionStatus{End: 100, KeepsCopy: !c.cannotKeep, Stop: &mirrorstate.Stop{Realignment: &mirrorstate.Realignment{Epoch: 7}}}
		if c.empty {
			s.Start = s.End
		}
		if c.ownRecords {
			topic.FailbackEpoch = mirrorstate.PromotionMargin
		}
		assert.Equal(t, c.want, decideSkip(topic, s, c.loss), name)
	}
}

func TestWhenACopyMayBeReplaced(t *testing.T) {
	type facts struct {
		topic   mirrorstate.Topic
		source  SourceTopic
		reports []mirrorstate.PartitionStatus
	}
	for name, edit := range map[string]func(*facts){
		"replaced":                  func(*facts) {},
		"left by 1.1.0":             func(f *facts) { f.topic.ResolvesStops = false },
		"undeleted":                 func(f *facts) { f.topic.Replaced = true },
		"the same id":               func(f *facts) { f.source.ID = "old" },
		"the source has no ids":     func(f *facts) { f.source.ID = "" },
		"the copy has no id":        func(f *facts) { f.topic.SourceID = "" },
		"a leader was truncated":    func(f *facts) { f.reports[0].Stop.Cause = mirrorstate.SourceTruncated },
		"the source has an error":   func(f *facts) { f.source.Err = errors.New("denied") },
		"a leader has not reported": func(f *facts) { f.reports = nil },
		"a leader still copies":     func(f *facts) { f.reports[0].Stop = nil },
		"it would not be kept":      func(f *facts) { f.reports[0].NoSpaceToKeep = true },
	} {
		f := facts{mirrorstate.Topic{SourceID: "old", ResolvesStops: true}, SourceTopic{ID: "new"},
			[]mirrorstate.PartitionStatus{{Stop: &mirrorstate.Stop{Cause: mirrorstate.SourceRecreated}}}}
		edit(&f)
		assert.Equal(t, name == "replaced", mayReplace(&f.topic, f.source, f.reports, 1), name)
	}
}

func TestOnlyAFetchShowsThatAPartitionCopies(t *testing.T) {
	for name, reports := range map[string][]mirrorstate.PartitionStatus{
		"copying":      {{}},
		"not reported": nil,
		"just started": {{SourceEnd: -1}},
		"failing":      {{Error: "refused"}},
		"stopped":      {{Stop: &mirrorstate.Stop{}}},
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
		"by size 0":  {policy: "delete", ms: "-1", bytes: "0", want: unknown},
		"no size":    {policy: "delete", ms: "100000", want: 960_000},
		"none kept":  {policy: "delete", ms: "0", bytes: "-1", want: 1_060_000},
	} {
		since, known := retainedSince(map[string]string{"cleanup.policy": c.policy, "retention.ms": c.ms, "retention.bytes": c.bytes}, time.Unix(1000, 0))
		if !known {
			since = unknown
		}
		assert.Equal(t, c.want, since, name)
	}
}

func stopFor(cause mirrorstate.StopCause, epoch int32) *mirrorstate.Stop {
	return &mirrorstate.Stop{Cause: cause, Realignment: &mirrorstate.Realignment{Epoch: epoch}}
}

func TestWhichStopsEndWithoutAnOperator(t *testing.T) {
	ordinary := mirrorstate.Topic{ResolvesStops: true, SourceID: "id"}
	failedBack := mirrorstate.Topic{ResolvesStops: true, FailbackEpoch: 100}
	routine, loss := verdict{judged: true}, verdict{judged: true, loss: "unread"}
	for name, c := range map[string]struct {
		topic    mirrorstate.Topic
		stop     *mirrorstate.Stop
		verdict  verdict
		accepted bool
		want     *mirrorstate.Realignment
		expected bool // by the leader, to be resolved
	}{
		"a routine deletion":      {topic: ordinary, stop: stopFor(mirrorstate.SourceDeletedRecords, 7), verdict: routine, want: &mirrorstate.Realignment{Epoch: 7, Discard: true}, expected: true},
		"a gap":                   {topic: ordinary, stop: stopFor(mirrorstate.SourceDeletedRecords, 7), verdict: loss, want: &mirrorstate.Realignment{Epoch: 7}, expected: true},
		"a deletion, not judged":  {topic: ordinary, stop: stopFor(mirrorstate.SourceDeletedRecords, 7), expected: true},
		"an accepted deletion":    {topic: ordinary, stop: stopFor(mirrorstate.SourceDeletedRecords, 7), accepted: true, want: &mirrorstate.Realignment{Epoch: 7}, expected: true},
		"a truncation":            {topic: ordinary, stop: stopFor(mirrorstate.SourceTruncated, -1)},
		"a truncation and a skip": {topic: ordinary, stop: stopFor(mirrorstate.SourceTruncated, 7), verdict: routine},
		"an accepted truncation":  {topic: ordinary, stop: stopFor(mirrorstate.SourceTruncated, 7), accepted: true, want: &mirrorstate.Realignment{Epoch: 7}},
		"before a failback":       {topic: failedBack, stop: stopFor(mirrorstate.SourceTruncated, 99), want: &mirrorstate.Realignment{Epoch: 99}, expected: true},
		"after a failback":        {topic: failedBack, stop: stopFor(mirrorstate.SourceTruncated, 100)},
		"a recreation":            {topic: ordinary, stop: &mirrorstate.Stop{Cause: mirrorstate.SourceRecreated}, accepted: true, expected: true},
		"one without topic ids":   {stop: &mirrorstate.Stop{Cause: mirrorstate.SourceRecreated}},
	} {
		s := mirrorstate.PartitionStatus{End: 100, KeepsCopy: true, Stop: c.stop}
		assert.Equal(t, c.want, decideRealignment(&c.topic, s, c.verdict, c.accepted), name)
		assert.Equal(t, c.expected, coordinatorMayResolve(&c.topic, c.stop), name)
	}
}

func TestWhichGapIsRecorded(t *testing.T) {
	gap := func(from, to int64) *mirrorstate.Gap {
		return &mirrorstate.Gap{Partition: 1, From: from, To: to, Time: 5, Reason: "unread"}
	}
	for name, c := range map[string]struct {
		loss      string
		old, want *mirrorstate.Gap
	}{
		"no loss":              {},
		"the first":            {loss: "unread", want: gap(20, 30)},
		"recorded already":     {loss: "unread", old: gap(20, 30)},
		"it adjoins the last":  {loss: "unread", old: gap(10, 20), want: gap(10, 30)},
		"records were between": {loss: "unread", old: gap(10, 19), want: gap(20, 30)},
	} {
		s := mirrorstate.PartitionStatus{Partition: 1, Missed: &mirrorstate.Missed{From: 20, To: 30}}
		assert.Equal(t, c.want, decideGap(s, verdict{judged: true, loss: c.loss}, c.old, time.UnixMilli(5)), name)
	}
}

func TestWhichRealignmentsStayInTheZnode(t *testing.T) {
	carriedOut := mirrorstate.Realignment{Partition: 0, End: 100, To: 80}
	pending := mirrorstate.Realignment{Partition: 1, End: 100, To: 80}
	unreported := mirrorstate.Realignment{Partition: 2, End: 100, To: 80}
	replaced := mirrorstate.Realignment{Partition: 3, End: 100, To: 80}
	added := mirrorstate.Realignment{Partition: 3, End: 100, To: 70}
	reports := []mirrorstate.PartitionStatus{{Partition: 0, End: 80}, {Partition: 1, End: 100}, {Partition: 3, End: 100}}
	got := mergeRealignments([]mirrorstate.Realignment{carriedOut, pending, unreported, replaced}, []mirrorstate.Realignment{added}, reports)
	assert.Equal(t, []mirrorstate.Realignment{pending, unreported, added}, got)
}
