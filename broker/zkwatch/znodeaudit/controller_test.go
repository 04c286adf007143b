package znodeaudit

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

func TestOnlyTheDeletionOfALiveControllersZnodeIsAChange(t *testing.T) {
	look := zkstate.Exists(zkstate.ControllerPath)
	ownedBy := func(session, czxid int64) zkstate.Result {
		return zkstate.Result{Stat: zkstate.Stat{EphemeralOwner: session, Czxid: czxid, Mzxid: czxid}}
	}
	l := newLedger()
	l.session = 7
	assert.Empty(t, l.send(look)(ownedBy(8, 1)))
	assert.Empty(t, l.send(look)(missing), "another broker's znode")

	beforeElection := l.send(look)
	assert.Empty(t, l.send(look)(ownedBy(7, 2)))
	assert.Empty(t, beforeElection(missing))
	beforeDeletion := l.send(look)
	found := l.send(look)(ownedBy(8, 3))
	require.Len(t, found, 1)
	assert.Equal(t, "DeleteController", describe(found[0], nil)[0].Operation)
	assert.Empty(t, beforeDeletion(ownedBy(7, 2)))
	assert.Empty(t, l.send(look)(missing), "it is logged once")

	assert.Empty(t, l.send(look)(ownedBy(7, 4)))
	l.send(zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion))
	assert.Empty(t, l.send(look)(missing), "it has resigned")

	assert.Empty(t, l.send(look)(ownedBy(7, 5)))
	l.session = 9
	assert.Empty(t, l.send(look)(missing), "its session has expired")
}
