package znodeaudit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

const configPath = "/config/topics/t"

var (
	get     = zkstate.Get(configPath)
	missing = zkstate.Result{Err: zkstate.ErrNoNode}
	someDay = time.Unix(1e9, 0)
)

// send begins a request, and returns the function that ends it.
func (l *ledger) send(op zkstate.Op) func(zkstate.Result) []change {
	r := l.begin([]zkstate.Op{op})
	return func(result zkstate.Result) []change { return l.end(r, []zkstate.Result{result}, someDay) }
}

func stored(retention string, czxid, mzxid int64) zkstate.Result {
	return zkstate.Result{
		Data: zkstate.EntityConfig{"retention.ms": retention}.Encode(), Stat: zkstate.Stat{Czxid: czxid, Mzxid: mzxid, Version: int32(mzxid - czxid)},
	}
}

func changesOf(t *testing.T, found []change) []string {
	require.Len(t, found, 1)
	return describe(found[0], nil)[0].Changes
}

func TestEachVersionIsOneChange(t *testing.T) {
	l := newLedger()
	lateMissing, lateOld := l.send(get), l.send(get)
	assert.Equal(t, []string{"retention.ms: (unknown) -> 1"}, changesOf(t, l.send(get)(stored("1", 1, 2))))
	assert.Equal(t, []string{"retention.ms: 1 -> 2"}, changesOf(t, l.send(get)(stored("2", 1, 3))))
	assert.Empty(t, lateOld(stored("1", 1, 2)))
	assert.Empty(t, lateMissing(missing))
	assert.Empty(t, l.send(get)(stored("2", 1, 4)))
	assert.Equal(t, []string{"retention.ms: (none) -> 2"}, changesOf(t, l.send(get)(stored("2", 5, 5))), "another topic of the same name")
}

func TestOwnWritesAreNoChangesWhateverTheOrderOfResponses(t *testing.T) {
	l := newLedger()
	late := l.send(get)
	created := l.send(zkstate.Create(configPath, stored("1", 1, 1).Data))
	assert.Empty(t, l.send(get)(stored("1", 1, 1)))
	created(zkstate.Result{})
	assert.Empty(t, late(missing))
	assert.Empty(t, l.send(get)(stored("1", 1, 1)))

	l.send(zkstate.Set(configPath, stored("2", 1, 2).Data, 0))(zkstate.Result{Err: zkstate.ErrConnectionLoss})
	assert.Empty(t, l.send(get)(stored("2", 1, 2)))
	assert.Equal(t, []string{"retention.ms: 2 -> 3"}, changesOf(t, l.send(get)(stored("3", 1, 3))))

	late = l.send(get)
	l.send(zkstate.Delete(configPath, 2))(zkstate.Result{})
	assert.Empty(t, late(stored("3", 1, 3)))
	assert.Empty(t, l.send(get)(missing))
	assert.Len(t, l.send(get)(stored("1", 9, 9)), 1, "the own creation does not stand for this one")
}

func TestABrokerClaimsOnlyItsOwnWrites(t *testing.T) {
	l := newLedger()
	claims := func(zxid int64) bool { return l.claim(extension.ZnodeWrite{Path: configPath, Zxid: zxid}, false) }
	l.send(zkstate.Create(configPath, nil))(zkstate.Result{Err: zkstate.ErrNodeExists})
	assert.False(t, claims(extension.ZnodeCreated))
	l.send(zkstate.Set(configPath, nil, 0))(stored("", 1, 5))
	assert.False(t, claims(6))
	assert.True(t, claims(5))
	end := l.send(zkstate.Set(configPath, nil, 0))
	assert.True(t, claims(7), "the controller may ask before the response has arrived")
	end(stored("", 1, 7))

	l.forget(someDay, 0, func(string) bool { return false })
	assert.Len(t, l.writes[configPath], 2)
	assert.Len(t, l.known, 1)
	l.forget(someDay.Add(time.Second), l.tick, func(string) bool { return false })
	assert.Empty(t, l.writes)
	assert.Empty(t, l.known)
}
