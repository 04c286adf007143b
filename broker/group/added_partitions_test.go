package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/topicref"
)

var addedPartition = topicref.TopicPartition{Topic: "t", Partition: 2}

func (d *harness) addPartition() {
	d.core.PartitionsAdded(d.nowMs, []topicref.TopicPartition{addedPartition})
	d.runEffects()
}

func fetchOfAdded() *FetchOffsetsRequest {
	return &FetchOffsetsRequest{Group: "g", Partitions: []topicref.TopicPartition{addedPartition}}
}

func (d *harness) startFetch(req *FetchOffsetsRequest) *futureResponse[FetchOffsetsResult] {
	var l futureResponse[FetchOffsetsResult]
	d.core.FetchOffsets(d.nowMs, req, l.take)
	d.runEffects()
	return &l
}

func (d *harness) offsetOfAdded() int64 { return d.startFetch(fetchOfAdded()).value.Offsets[0].Offset }

func commitOfAdded(offset int64) *CommitRequest {
	req := commitOne("g", NoGeneration, "", "t", offset)
	req.Offsets[0].TopicPartition = addedPartition
	return req
}

func TestWhichGroupsReadAnAddedPartitionFromItsStart(t *testing.T) {
	running := func(subscribed, committed string) func(*harness) {
		return func(d *harness) {
			member, generation := d.makeStableGroup("g", subscribed)
			d.commit(commitOne("g", generation, member, committed, 7))
		}
	}
	consumerProtocol := func(d *harness) {
		d.commit(commitOne("g", d.consumerBeat("a", 0).value.Epoch, "a", "t", 7))
	}
	for name, c := range map[string]struct {
		prepare func(*harness)
		want    int64
	}{
		"running":           {running("t", "t"), 0},
		"stopped":           {func(d *harness) { d.makeStoppedGroup("g", "t") }, 0},
		"stopped and idle":  {func(d *harness) { d.makeStoppedGroup("g", "t"); d.restart() }, 0},
		"starting again":    {func(d *harness) { d.makeStoppedGroup("g", "t"); d.join(joinRequest("g", "", "t")) }, 0},
		"consumer protocol": {consumerProtocol, 0},
		"consumer protocol, stopped": {func(d *harness) {
			consumerProtocol(d)
			d.consumerBeat("a", -1)
			d.restart()
		}, 0},
		"without an offset in the topic": {running("t", "u"), NoOffset},
		"no longer subscribed":           {running("u", "t"), NoOffset},
		"consumer protocol, no longer subscribed": {func(d *harness) {
			d.makeStoppedGroup("g", "t")
			d.core.consumerHeartbeat(d.nowMs, &consumergroup.Request{Group: "g", MemberID: "a", RebalanceTimeoutMs: 1000, Topics: []string{"u"}},
				func(r consumergroup.Response) { require.NoError(t, r.Err) })
			d.runEffects()
		}, NoOffset},
		"without a protocol type": {func(d *harness) { d.commit(commitOne("g", NoGeneration, "", "t", 7)) }, NoOffset},
		"with an offset there":    {func(d *harness) { d.makeStoppedGroup("g", "t"); d.commit(commitOfAdded(5)) }, 5},
	} {
		d := newConsumerHarness(t)
		c.prepare(d)
		d.addPartition()
		require.Equal(t, c.want, d.offsetOfAdded(), name)
		require.Empty(t, d.core.growth, name)
		require.Equal(t, recount(d.core), d.core.footprint(), name)
		d.restart()
		require.Equal(t, c.want, d.offsetOfAdded(), name)
		older := &FetchOffsetsRequest{Group: "g", Partitions: []topicref.TopicPartition{{Topic: "t", Partition: 1}}}
		require.Equal(t, NoOffset, d.startFetch(older).value.Offsets[0].Offset, name)
	}
}

func TestAFetchWaitsUntilTheStartOfAnAddedPartitionIsCommitted(t *testing.T) {
	d := newHarness(t, harnessConfig())
	d.makeStoppedGroup("g", "t")
	d.hold = true
	d.addPartition()
	named, all := d.startFetch(fetchOfAdded()), d.startFetch(&FetchOffsetsRequest{Group: "g", All: true})
	require.Nil(t, named.value)
	require.Nil(t, all.value)
	require.EqualValues(t, 7, d.fetch("g", "t", true).Offset, "other partitions do not wait")
	d.release(nil)
	require.Equal(t, []FetchedOffset{{TopicPartition: addedPartition, LeaderEpoch: -1}}, named.value.Offsets)
	require.Len(t, all.value.Offsets, 2)
}

func TestTheStartOfAnAddedPartitionIsWrittenAgainAfterAFailure(t *testing.T) {
	d := newHarness(t, harnessConfig())
	d.makeStoppedGroup("g", "t")
	d.fail = kerr.NotEnoughReplicas
	d.addPartition()
	named, all := d.startFetch(fetchOfAdded()), d.startFetch(&FetchOffsetsRequest{Group: "g", All: true})
	d.advanceClock(maxFetchHoldMs)
	require.ErrorIs(t, named.value.Err, kerr.CoordinatorNotAvailable)
	require.Len(t, all.value.Offsets, 1)
	d.fail = nil
	d.advanceClock(startRetryMs)
	require.Zero(t, d.offsetOfAdded())
}

func TestTheStartOfAnAddedPartitionYieldsToCommits(t *testing.T) {
	for name, c := range map[string]struct {
		run  func(*harness)
		want int64
	}{
		"a commit in flight": {func(d *harness) { d.commit(commitOfAdded(5)); d.addPartition(); d.release(nil) }, 5},
		"a later commit":     {func(d *harness) { d.addPartition(); d.commit(commitOfAdded(5)); d.release(nil) }, 5},
		"a commit that fails": {func(d *harness) {
			d.commit(commitOfAdded(5))
			d.addPartition()
			d.release(kerr.NotEnoughReplicas)
		}, 0},
		"a committed transaction": {func(d *harness) { d.addPartitionDuringTransaction(true) }, 5},
		"an aborted transaction":  {func(d *harness) { d.addPartitionDuringTransaction(false) }, 0},
	} {
		d := newHarness(t, harnessConfig())
		d.makeStoppedGroup("g", "t")
		d.hold = true
		c.run(d)
		d.hold = false
		d.advanceClock(startRetryMs)
		require.Equal(t, c.want, d.offsetOfAdded(), name)
		d.restart()
		require.Equal(t, c.want, d.offsetOfAdded(), name)
	}
}

func (d *harness) addPartitionDuringTransaction(commit bool) {
	req := commitOfAdded(5)
	req.Producer = &coordinator.Producer{ID: 5}
	d.commit(req)
	d.release(nil)
	d.addPartition()
	d.advanceClock(3 * startRetryMs)
	require.Empty(d.t, d.held)
	d.marker(5, commit)
	d.core.EndTransaction(5, commit)
}

func TestAFetchWaitsForAPartitionThatOnlyOtherBrokersKnow(t *testing.T) {
	d := newHarness(t, harnessConfig())
	d.makeStoppedGroup("g", "t")
	req := fetchOfAdded()
	req.Unknown = req.Partitions
	absent := d.startFetch(req)
	d.advanceClock(maxFetchHoldMs)
	require.Equal(t, NoOffset, absent.value.Offsets[0].Offset, "the partition does not exist")
	require.Empty(t, d.core.growth)

	early := d.startFetch(req)
	d.addPartition()
	require.Zero(t, early.value.Offsets[0].Offset)
}

func TestTheStartOfAnAddedPartitionDoesNotOutliveItsGroupOrTopic(t *testing.T) {
	for name, remove := range map[string]func(*harness){
		"group": func(d *harness) { require.NoError(t, d.deleteGroup("g")) },
		"topic": func(d *harness) {
			d.core.TopicsDeleted(d.nowMs, []topicref.TopicPartition{{Topic: "t"}, addedPartition})
		},
		"offset": func(d *harness) {
			require.NoError(t, d.deleteOffsets("g", []topicref.TopicPartition{addedPartition}).Err)
		},
	} {
		d := newHarness(t, harnessConfig())
		d.makeStoppedGroup("g", "t", "u")
		d.fail = kerr.NotEnoughReplicas
		d.addPartition()
		d.fail = nil
		held := d.startFetch(fetchOfAdded())
		remove(d)
		d.runEffects()
		d.advanceClock(startRetryMs)
		require.Equal(t, NoOffset, held.value.Offsets[0].Offset, name)
		require.Empty(t, d.core.growth, name)
		d.restart()
		require.Equal(t, NoOffset, d.offsetOfAdded(), name)
	}
}

func TestAHeldFetchIsRefusedWhenTheCoordinatorMoves(t *testing.T) {
	d := newHarness(t, harnessConfig())
	d.makeStoppedGroup("g", "t")
	d.hold = true
	d.addPartition()
	held := d.startFetch(fetchOfAdded())
	d.core.Unload(d.nowMs)
	d.release(kerr.NotLeaderForPartition)
	require.ErrorIs(t, held.value.Err, kerr.NotCoordinator)
	require.Empty(t, d.core.timers.heap)
}

func TestAnAddedPartitionDoesNotMakeAStoppedGroupLookActive(t *testing.T) {
	d := newHarness(t, harnessConfig())
	d.makeStoppedGroup("g", "t")
	d.nowMs += dayMs
	d.restart()
	before := d.core.listWithIdleness(d.nowMs)
	d.addPartition()
	require.Equal(t, before, d.core.listWithIdleness(d.nowMs))
}

func TestACoordinatorThatIsLoadingSeesAnAddedPartition(t *testing.T) {
	l := newHeldLog()
	c := newShell(t, l)
	p := c.PartitionFor("g")
	d := newHarness(t, harnessConfig())
	d.makeStoppedGroup("g", "t")
	l.batches[p], l.next[p], l.reading = d.log, d.next, make(chan struct{})
	c.Lead(p, 1)
	c.PartitionsAdded([]topicref.TopicPartition{addedPartition})
	close(l.reading)

	fetched := make(chan FetchOffsetsResult, 1)
	var first FetchOffsetsResult
	require.Eventually(t, func() bool {
		c.FetchOffsets(fetchOfAdded(), func(r FetchOffsetsResult) { fetched <- r })
		first = <-fetched
		return first.Err == nil
	}, time.Minute, time.Millisecond)
	require.Zero(t, first.Offsets[0].Offset)
}
