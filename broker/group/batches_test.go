package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/storage/record"
)

const defaultMaxMessageBytes = 1048588

// limitedHarness has a log that refuses batches above max.message.bytes.
type limitedHarness struct {
	*harness
	limit int
	group string
}

// newLimitedHarness uses a long group name, so that a few members are enough to make large batches.
func newLimitedHarness(t *testing.T, limit int) *limitedHarness {
	d := newMigratingHarness(t)
	d.core.cfg.Consumer.MaxSize, d.core.cfg.MaxSize, d.hold = 1<<30, 1<<30, true
	return &limitedHarness{d, limit, strings.Repeat("g", 2000)}
}

// flush completes all held appends with err. Appends over the size limit fail as too large.
func (d *limitedHarness) flush(err error) {
	for d.runEffects(); len(d.held) > 0; d.runEffects() {
		a, b := d.held[0], record.NewBuilder(record.BuilderOptions{})
		d.held = d.held[1:]
		for _, r := range a.Records {
			b.Append(d.nowMs, r.Key, r.Value)
		}
		if batch, _ := b.Build(); len(batch) > d.limit {
			d.acknowledge(a, kerr.MessageTooLarge)
		} else {
			d.acknowledge(a, err)
		}
	}
}

func (d *limitedHarness) run(ms int64) {
	for end := d.nowMs + ms; d.nowMs < end; d.flush(nil) {
		d.advanceClock(100)
	}
}

// joinTogether sends all joins before any write ends.
func (d *limitedHarness) joinTogether(prefix string, members int, topics ...string) (all []*futureResponse[consumergroup.Response]) {
	for i := range members {
		var l futureResponse[consumergroup.Response]
		d.core.consumerHeartbeat(d.nowMs, &consumergroup.Request{
			Group: d.group, MemberID: fmt.Sprint(prefix, i), RebalanceTimeoutMs: 1000, Topics: append([]string{"t"}, topics...), Owned: []consumergroup.Partition{},
		}, l.take)
		all = append(all, &l)
	}
	return all
}

func (d *limitedHarness) mustJoin(prefix string, members int, topics ...string) *consumergroup.Response {
	all := d.joinTogether(prefix, members, topics...)
	d.flush(nil)
	for _, l := range all {
		require.NoError(d.t, l.value.Err)
	}
	return all[0].value
}

func (d *limitedHarness) members() int { return len(d.core.Describe(d.group).Members) }

func manyTopics(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%0200d", i))
	}
	return names
}

func TestMembersJoinAndExpireTogetherWithinMaxMessageBytes(t *testing.T) {
	for _, c := range []struct{ limit, members, topics int }{
		{defaultMaxMessageBytes, 40, 200}, {defaultMaxMessageBytes, 200, 0}, {20_000, 20, 0},
	} {
		d := newLimitedHarness(t, c.limit)
		d.mustJoin("m", c.members, manyTopics(c.topics)...)
		d.restart()
		require.Equal(t, c.members, d.members(), c)
		d.run(48_000)
		require.Zero(t, d.members(), c)
		require.Len(t, d.mustJoin("new", 1).Assignment, 2, c)
		d.restart()
		require.Equal(t, 1, d.members(), c)
	}
}

func TestAMemberThatIsTooLargeFailsAlone(t *testing.T) {
	d := newLimitedHarness(t, 50_000)
	others := d.joinTogether("before", 3)
	large := d.joinTogether("large", 1, manyTopics(300)...)[0]
	others = append(others, d.joinTogether("after", 3)...)
	d.flush(nil)
	require.ErrorIs(t, large.value.Err, kerr.UnknownServerError)
	for _, l := range others {
		require.NoError(t, l.value.Err)
	}
}

func TestFailedWritesDoNotAddUpToOneThatIsTooLarge(t *testing.T) {
	d := newLimitedHarness(t, defaultMaxMessageBytes)
	d.mustJoin("large", 40, manyTopics(200)...)
	refused := d.joinTogether("refused", 300)
	d.flush(kerr.RequestTimedOut)
	for _, l := range refused {
		require.ErrorIs(t, l.value.Err, kerr.CoordinatorNotAvailable)
	}
	d.mustJoin("m", 1)

	d.advanceClock(45_000) // the removal of the large members fails, and their records have to be restored
	d.flush(kerr.RequestTimedOut)
	d.mustJoin("new", 1)
	d.run(10_000)
	d.restart()
	require.Equal(t, 1, d.members())
}

func TestOneLeaveGroupRemovesManyMembers(t *testing.T) {
	d := newLimitedHarness(t, defaultMaxMessageBytes)
	d.mustJoin("m", 200)
	req := &LeaveRequest{Group: d.group}
	for i := range 200 {
		req.Members = append(req.Members, LeavingMember{MemberID: fmt.Sprint("m", i)})
	}
	var l futureResponse[LeaveResult]
	d.core.Leave(d.nowMs, req, l.take)
	d.flush(nil)
	require.Equal(t, LeaveResult{Members: make([]error, 200)}, *l.value)
	d.restart()
	require.Zero(t, d.members())
}

func TestTheOffsetsOfADeletedGroupAreRemovedInSeveralBatches(t *testing.T) {
	d := newLimitedHarness(t, defaultMaxMessageBytes)
	for i := range 600 {
		d.commit(commitOne(d.group, NoGeneration, "", fmt.Sprint("t", i), 7))
	}
	d.flush(nil)
	var deleted futureResponse[error]
	d.core.DeleteGroup(d.nowMs, d.group, deleted.take)
	d.flush(nil)
	require.NoError(t, *deleted.value)
	d.restart()
	require.Empty(t, d.core.List())
}

func TestALargeGroupIsDowngradedAndUpgradedAgain(t *testing.T) {
	d := newLimitedHarness(t, defaultMaxMessageBytes)
	d.mustJoin("m", 1)
	joinAll := func(ids []string) {
		for i, id := range ids {
			j := d.join(joinRequest(d.group, id, "t"))
			if d.flush(nil); j.value != nil {
				ids[i] = j.value.MemberID
			}
		}
	}
	ids := make([]string, 200)
	joinAll(ids)
	d.core.consumerHeartbeat(d.nowMs, &consumergroup.Request{Group: d.group, MemberID: "m0", Epoch: -1}, func(consumergroup.Response) {})
	for range 2 {
		if d.core.List()[0].Consumer {
			joinAll(ids)
		}
	}
	require.False(t, d.core.List()[0].Consumer)
	loaded := &harness{t: t, core: d.core, nowMs: d.nowMs, log: d.log}
	loaded.restart()
	require.False(t, loaded.core.List()[0].Consumer)
	require.Len(t, loaded.log, len(d.log), "no record of the consumer group is left to remove")

	for _, id := range ids {
		require.NoError(t, d.leave(d.group, id))
	}
	first := d.joinTogether("new", 1)[0]
	d.flush(nil)
	require.ErrorIs(t, first.value.Err, kerr.CoordinatorLoadInProgress)
	require.Len(t, d.mustJoin("new", 1).Assignment, 2)
}
