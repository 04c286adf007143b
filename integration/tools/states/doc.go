// Package states runs the commands on clusters that are not whole: each command that plans or changes
// something in each state, and each command that a finding advises in the state of that finding. The
// clusters run inside the test, and the commands as processes.
package states
