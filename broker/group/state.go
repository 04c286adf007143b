package group

import "slices"

import "fmt"

// State is a group's state.
type State int8

// The states; doc.go says what each means.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
	Dead
	Assigning   // consumer protocol: the target assignment is out of date
	Reconciling // consumer protocol: members are converging to the target assignment
)

var stateNames = [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Assigning", "Reconciling"}

// String is the state's name as ListGroups and DescribeGroups give it.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return "Unknown"
	}
	return stateNames[s]
}

// validPreviousStates lists, for each state, the states from which a group may enter it.
var validPreviousStates = [...][]State{
	Empty:               {PreparingRebalance},
	PreparingRebalance:  {Stable, CompletingRebalance, Empty},
	CompletingRebalance: {PreparingRebalance},
	Stable:              {CompletingRebalance},
	Dead:                {Stable, PreparingRebalance, CompletingRebalance, Empty, Dead},
}

func isValidTransition(from, to State) bool {
	return slices.Contains(validPreviousStates[to], from)
}

// enter changes the state. It panics on a transition that is not in the table, which would be a bug
// in this package.
func (g *group) enter(to State, nowMs int64) {
	if !isValidTransition(g.state, to) {
		panic(fmt.Sprintf("group %q cannot go from %s to %s", g.name, g.state, to))
	}
	g.state = to
	g.stateMs = nowMs
}
