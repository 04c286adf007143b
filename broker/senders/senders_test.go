package senders

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// on is a request on a connection that was accepted at second conn.
func on(t *Table, s Sender, stream Stream, conn uint64) *Request {
	return &Request{Table: t, Sender: s, Stream: stream, Conn: conn, Accepted: time.Unix(int64(conn), 0), Refused: new(atomic.Bool)}
}

func TestOnlyTheSameSenderAndStreamMakeARequestLate(t *testing.T) {
	table, p := NewTable(64), Producer("id", 7, 1)
	require.False(t, on(table, p, Transaction, 5).Late())
	late := on(table, p, Transaction, 4)
	assert.True(t, late.Late())
	assert.True(t, late.Refused.Load())
	assert.False(t, on(table, p, Transaction, 5).Late())
	assert.False(t, on(table, p, Records, 4).Late())
	for _, other := range []Sender{Producer("id", 7, 0), Producer("id", 8, 1), Producer("other", 7, 1), Coordinator(7, 1)} {
		assert.False(t, on(table, other, Transaction, 4).Late())
	}
	assert.NotEqual(t, Member("ab", "c"), Member("a", "bc"))
}

func TestAConnectionThatOneStreamLeftIsLateForAll(t *testing.T) {
	table, p := NewTable(64), Producer("id", 7, 1)
	require.False(t, on(table, p, Transaction, 2).Late())
	require.False(t, on(table, p, Transaction, 3).Late())
	assert.True(t, on(table, p, Records, 2).Late())
	assert.False(t, on(table, p, Records, 1).Late(), "a connection for Produce alone")
}

func TestAConnectionFromBeforeTheLeadershipIsLate(t *testing.T) {
	table, since := NewTable(64), time.Unix(5, 1)
	assert.True(t, on(table, 1, Markers, 5).LateAt(since))
	assert.False(t, on(table, 1, Markers, 6).LateAt(since))
}

func TestAFullTableKeepsActiveSendersAndRefusesNoNewOne(t *testing.T) {
	table, active := NewTable(64), Producer("active", 1, 0)
	for i := range 10_000 {
		require.False(t, on(table, active, Transaction, 9).Late())
		require.False(t, on(table, Producer(fmt.Sprint(i), int64(i), 0), Transaction, uint64(20_000-i)).Late())
		require.True(t, on(table, active, Transaction, 8).Late())
	}
}

func TestAQuarterFullTableForgetsAlmostNoSender(t *testing.T) {
	const producers = 1 << 14
	table, forgotten := NewTable(4*producers), 0
	for id := range int64(producers) {
		on(table, Coordinator(id, 0), Markers, 2).Late()
	}
	for id := range int64(producers) {
		if table.get(Coordinator(id, 0).key(Markers)) == 0 {
			forgotten++
		}
	}
	assert.Less(t, forgotten, producers/1000)
}

func TestACommitOnAnOlderConnectionIsLateIfItUndoesANewerOne(t *testing.T) {
	var origin *Origin
	var since time.Time
	accepted := func(s Sender, conn uint64, change int) bool {
		r := on(nil, s, Commits, conn)
		r.LeaderSince = func() time.Time { return since }
		if r.LateCommit(origin, change) {
			return false
		}
		origin = r.Committed(origin, change)
		return true
	}
	require.True(t, accepted(1, 5, 1))
	assert.True(t, accepted(1, 4, 1), "a pool of connections")
	assert.False(t, accepted(1, 4, -1))
	assert.True(t, accepted(1, 5, -1), "a rewind")
	assert.True(t, accepted(1, 5, 1))
	assert.False(t, accepted(1, 4, 1), "from before the rewind")
	assert.True(t, accepted(1, 4, 0))
	assert.True(t, accepted(2, 3, -1), "another member")

	origin, since = nil, time.Unix(7, 1)
	assert.True(t, accepted(1, 7, -1), "a connection from before the leadership")
	assert.True(t, accepted(1, 8, 1))
	assert.False(t, accepted(1, 7, -1))
}
