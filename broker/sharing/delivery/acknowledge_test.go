package delivery

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
)

func acknowledgement(first, last int64, types ...int8) Acknowledgement {
	return Acknowledgement{First: first, Last: last, Types: types}
}

type acks = []Acknowledgement

func TestValidate(t *testing.T) {
	for name, c := range map[string]struct {
		acks    acks
		renews  bool
		problem string
	}{
		"one type for all": {acks: acks{acknowledgement(0, 9, Accept)}},
		"a type for each":  {acks: acks{acknowledgement(5, 6, Gap, Reject)}},
		"single offsets":   {acks: acks{acknowledgement(0, 0, Accept), acknowledgement(1, 1, Release)}},
		"a renewal":        {acks: acks{acknowledgement(0, 9, Renew)}, renews: true},
		"a shared offset, which Acknowledge refuses": {acks: acks{acknowledgement(0, 5, Accept), acknowledgement(5, 9, Accept)}},
		"a reversed range":                           {acks: acks{acknowledgement(5, 4, Accept)}, problem: "do not ascend"},
		"overlapping ranges":                         {acks: acks{acknowledgement(0, 5, Accept), acknowledgement(4, 9, Accept)}, problem: "do not ascend"},
		"no type":                                    {acks: acks{acknowledgement(0, 0)}, problem: "needs one type"},
		"too few types":                              {acks: acks{acknowledgement(0, 2, Accept, Accept)}, problem: "needs one type"},
		"too many types":                             {acks: acks{acknowledgement(0, 0, Accept, Accept)}, problem: "needs one type"},
		"a negative type":                            {acks: acks{acknowledgement(0, 1, Accept, -1)}, problem: "unknown type"},
		"a type after Renew":                         {acks: acks{acknowledgement(0, 1, Accept, 5)}, problem: "unknown type"},
		"an unannounced renewal":                     {acks: acks{acknowledgement(0, 1, Accept, Renew)}, problem: "needs IsRenewAck"},
	} {
		err := Validate(c.acks, c.renews)
		if c.problem == "" {
			assert.NoError(t, err, name)
			continue
		}
		assert.ErrorIs(t, err, kerr.InvalidRequest, name)
		assert.ErrorContains(t, err, c.problem, name)
	}
}

func TestEachTypeOfAcknowledgementHasItsState(t *testing.T) {
	f := newFixture(t)
	f.rules.DeadLetters = true
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 1, 8, Gap, Accept, Accept, Release, Reject, Reject, Renew, Accept)
	assert.Equal(t, "start 0: 0-0 acquired, 1-1 archived, 2-3 acknowledged, 4-4 available, 5-6 archiving, "+
		"7-7 acquired, 8-8 acknowledged, 9-9 acquired", f.describe())
	assert.EqualValues(t, 2, f.startWrite().Dead, "a gap is not a dead record")
}

func TestEqualTypesInARowKeepTheirOffsetsInOneSpan(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 3, Release, Release, Release, Release)
	assert.Len(t, f.spans, 2)
}

func TestARefusedRequestChangesNothing(t *testing.T) {
	const before = "start 0: 0-4 acquired, 5-5 acknowledged, 6-6 available, 7-19 acquired"
	valid := acknowledgement(0, 1, Accept)
	for name, c := range map[string]struct {
		member string
		acks   acks
		want   error
	}{
		"another member's records":         {"b", acks{valid}, ErrNotOwner},
		"one record of another member":     {"a", acks{valid, acknowledgement(9, 10, Accept)}, ErrNotOwner},
		"a finished record":                {"a", acks{valid, acknowledgement(5, 9, Release)}, ErrNotOwner},
		"a released record":                {"a", acks{valid, acknowledgement(6, 6, Accept)}, ErrNotOwner},
		"a released record, without an id": {"", acks{acknowledgement(6, 6, Accept)}, ErrNotOwner},
		"the first undelivered offset":     {"b", acks{acknowledgement(10, 20, Accept)}, kerr.InvalidRequest},
		"the highest offset":               {"b", acks{acknowledgement(10, math.MaxInt64, Accept)}, kerr.InvalidRequest},
		"an offset twice":                  {"a", acks{valid, acknowledgement(1, 2, Reject)}, kerr.InvalidRecordState},
		"the start offset twice":           {"a", acks{acknowledgement(0, 0, Accept), acknowledgement(0, 2, Reject)}, kerr.InvalidRecordState},
		"a renewal that the group forbids": {"a", acks{valid, acknowledgement(2, 3, Accept, Renew)}, kerr.InvalidRecordState},
	} {
		f := newFixture(t)
		f.rules.MayRenew = false
		f.fetch("a", 10, "0-9×1")
		f.fetch("b", 10, "10-19×1")
		f.ack("a", 5, 6, Accept, Release)
		f.store()
		assert.ErrorIs(t, f.Acknowledge(0, c.member, c.acks, f.rules), c.want, name)
		assert.Equal(t, before, f.describe(), name)
		assert.Equal(t, f.Stored(), f.Version(), name)
	}
}

func TestNothingCanBeAcknowledgedBeforeADelivery(t *testing.T) {
	assert.ErrorIs(t, newFixture(t).try("a", 0, 0, Accept), kerr.InvalidRecordState)
}

func TestOffsetsBelowTheStartOffsetAreIgnored(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 0, 4, Accept)
	assert.NoError(t, f.Acknowledge(0, "a", acks{acknowledgement(0, 2, Release), acknowledgement(2, 5, Accept), acknowledgement(6, 6, Accept)}, f.rules))
	assert.Equal(t, "start 7: 7-9 acquired", f.describe())
	assert.ErrorIs(t, f.try("b", 0, 7, Accept), ErrNotOwner, "the start offset itself is checked")

	f.ack("a", 7, 9, Accept)
	f.ack("b", 0, 9, Release)
	assert.Equal(t, "start 10:", f.describe())
}

// KAFKA-19476.
func TestLocksBelowANewLogStartDoNotReturn(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 20, "0-19×1")
	f.ack("a", 0, 2, Release)
	f.startWrite()
	f.SetLogStart(15)
	f.Written(false)
	f.ack("a", 10, 15, Accept)
	assert.EqualValues(t, 4, f.Expire(100, f.rules))
	f.store()
	f.fetch("b", 1, "16-19×2")
	assert.EqualValues(t, 16, f.state.Start)
}

func TestARecordDiesExactlyAtTheDeliveryLimit(t *testing.T) {
	for name, giveUp := range map[string]func(*fixture){
		"released":         func(f *fixture) { f.ack("a", 0, 9, Release) },
		"its lock expires": func(f *fixture) { f.Expire(100, f.rules) },
		"its session ends": func(f *fixture) { f.ReleaseAll("a", f.rules) },
	} {
		f := newFixture(t)
		f.rules.DeliveryLimit = 2
		f.fetch("a", 10, "0-9×1")
		giveUp(f)
		f.store()
		f.fetch("a", 10, "0-9×2")
		giveUp(f)
		f.store()
		assert.Equal(t, "start 10:", f.describe(), name)
		assert.EqualValues(t, 10, f.state.Dead, name)
	}
}

func TestTheEndOfASessionReleasesOnlyItsMembersUnfinishedRecords(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.fetch("b", 10, "10-19×1")
	f.ack("a", 5, 9, Accept)
	f.ReleaseAll("a", f.rules)
	assert.Equal(t, "start 0: 0-4 available, 5-9 acknowledged, 10-19 acquired", f.describe())
}

func TestALockExpiresUnlessItIsRenewed(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.nowMs = 60
	f.ack("a", 0, 3, Renew)
	assert.Zero(t, f.Expire(99, f.rules))
	assert.EqualValues(t, 6, f.Expire(100, f.rules))
	f.store()
	f.fetch("b", 1, "4-9×2")
	assert.ErrorIs(t, f.try("a", 4, 4, Accept), kerr.InvalidRecordState)
}

func TestAFinishedRecordDoesNotExpire(t *testing.T) {
	f := newFixture(t)
	f.fetch("a", 10, "0-9×1")
	f.ack("a", 5, 9, Accept)
	assert.EqualValues(t, 5, f.Expire(100, f.rules))
	assert.Equal(t, "start 0: 0-4 available, 5-9 acknowledged", f.describe())
}

func TestTheNextExpiryIsThatOfTheEarliestLock(t *testing.T) {
	f := newFixture(t)
	expiresAt := func(want int64) {
		t.Helper()
		atMs, ok := f.NextExpiry()
		assert.True(t, ok)
		assert.Equal(t, want, atMs)
	}
	f.fetch("a", 10, "0-9×1")
	f.nowMs = 30
	f.fetch("b", 10, "10-19×1")
	f.nowMs = 40
	f.fetch("c", 10, "20-29×1")
	f.ack("c", 20, 29, Renew)
	expiresAt(100)
	f.Expire(100, f.rules)
	expiresAt(130)

	f.nowMs = 100
	f.rules.LockMs = 10 // the group's config is lowered
	f.ack("c", 20, 29, Renew)
	expiresAt(110)
	f.Expire(130, f.rules)
	_, ok := f.NextExpiry()
	assert.False(t, ok)
}
