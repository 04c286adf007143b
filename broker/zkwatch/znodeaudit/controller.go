package znodeaudit

import (
	"errors"

	"barnabas/zkstate"
)

// controllership finds the deletion of /controller by which an operator forces an election. Only the
// deposed broker can tell that from the end of a session, since it knows that its own has lasted.
type controllership struct {
	session int64  // that owns the znode as far as this broker knows, or 0 for another broker's
	czxid   int64  // of the last znode that this broker has owned
	since   uint64 // the ledger's tick when it learnt that
}

// read takes the result of a read of /controller, and the client's session after it. It reports
// whether the znode of this session has been deleted.
func (c *controllership) read(r zkstate.Result, session int64, began, now uint64) (deposed bool) {
	switch {
	case r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode), session == 0:
		return false
	case r.Err == nil && r.Stat.EphemeralOwner == session:
		if r.Stat.Czxid != c.czxid { // else a late response could undo a deletion
			*c = controllership{session: session, czxid: r.Stat.Czxid, since: now}
		}
		return false
	case began < c.since: // the read may precede the election
		return false
	}
	deposed = c.session == session
	c.session = 0
	return deposed
}

// resign notes that this broker deletes the znode itself.
func (c *controllership) resign() { c.session = 0 }
