package controller

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// All replicas have lost power, and the targets 1 and 2 are back. The election keeps both in the
// ISR, so no AlterPartition request follows it.
func TestAnElectionCompletesTheReassignmentThatWaitedForIt(t *testing.T) {
	const waiting = `broker 1; broker 2; broker 3; topic t 3,2,1; session; expire; delete /controller; lost 2; lost 3; bounce 1
		log 1 t-0 0 20 0 unverified; log 2 t-0 0 20 0 unverified; log 3 t-0 0 20 0 unverified
		session; broker 2; ask reassign t-0 to=1,2`
	for cause, commands := range map[string]string{
		"the last broker starts":          "broker 3",
		"the wait ends":                   "wait 300",
		"an unclean election is enabled":  "unclean t",
		"an unclean election is demanded": "ask elect t-0 type=1",
		"a log directory is back online": `faulty 3 t-0 56; broker 3; faulty 3 t-0 0
			create /log_dir_event_notification/log_dir_event_0000000000 {"version":1,"broker":3,"event":1}`,
	} {
		t.Run(cause, func(t *testing.T) {
			s := newHarness(t)
			defer s.core.Stop(s.now)
			run := func(commands string) *partition {
				for _, command := range strings.FieldsFunc(commands, func(r rune) bool { return r == ';' || r == '\n' }) {
					s.command(strings.Fields(command))
				}
				return s.core.cluster.partition(TopicPartition{"t", 0})
			}
			require.True(t, run(waiting).reassigning)
			p := run(commands)
			assert.False(t, p.reassigning)
			assert.Equal(t, []int32{1, 2}, p.assignment.replicas)
			assert.ElementsMatch(t, []int32{1, 2}, p.leadership.isr)
		})
	}
}
