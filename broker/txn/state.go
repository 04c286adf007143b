package txn

import "slices"

import "fmt"

// State is the transaction state of a transactional id. The numbers are those in the log.
type State int8

// The transaction states.
const (
	Empty          State = iota // no transaction since the producer was initialised
	Ongoing                     // the transaction is open and has partitions
	PrepareCommit               // decided, markers are in flight
	PrepareAbort                // decided, markers are in flight
	CompleteCommit              // all markers are written
	CompleteAbort               // all markers are written
	Dead                        // expired; a tombstone is being written
	// PrepareEpochFence is a transient state before PrepareAbort, while the producer is being
	// fenced. It is never written to the log.
	PrepareEpochFence
)

var stateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// String is the name as DescribeTransactions and ListTransactions give it.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return "Unknown"
	}
	return stateNames[s]
}

// ParseState returns the state with the given name.
func ParseState(name string) (State, bool) {
	for s, n := range stateNames {
		if n == name {
			return State(s), true
		}
	}
	return 0, false
}

// validPreviousStates lists, for each state, the states from which a transaction may enter it.
var validPreviousStates = [...][]State{
	Empty:             {Empty, CompleteCommit, CompleteAbort},
	Ongoing:           {Ongoing, Empty, CompleteCommit, CompleteAbort},
	PrepareCommit:     {Ongoing},
	PrepareAbort:      {Ongoing, PrepareEpochFence},
	CompleteCommit:    {PrepareCommit},
	CompleteAbort:     {PrepareAbort},
	Dead:              {Empty, CompleteAbort, CompleteCommit},
	PrepareEpochFence: {Ongoing},
}

func isValidTransition(from, to State) bool {
	return slices.Contains(validPreviousStates[to], from)
}

// mustBeValidTransition panics on a state transition that is not in the table: it is a broken
// invariant.
func mustBeValidTransition(id string, from, to State) {
	if !isValidTransition(from, to) {
		panic(fmt.Sprintf("transactional id %q cannot go from %s to %s", id, from, to))
	}
}

// decided reports whether the commit or abort is decided but its markers are not all written.
func (s State) decided() bool { return s == PrepareCommit || s == PrepareAbort }

// mayExpire reports whether an id in this state is forgotten when it is idle.
func (s State) mayExpire() bool { return s == Empty || s == CompleteCommit || s == CompleteAbort }
