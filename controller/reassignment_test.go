package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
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
			require.True(t, s.partitionAfter(waiting).reassigning)
			p := s.partitionAfter(commands)
			assert.False(t, p.reassigning)
			assert.Equal(t, []int32{1, 2}, p.assignment.replicas)
			assert.ElementsMatch(t, []int32{1, 2}, p.leadership.isr)
		})
	}
}

// partitionAfter runs commands that are separated by semicolons or lines, and returns t-0.
func (s *harness) partitionAfter(commands string) *partition {
	for _, command := range strings.FieldsFunc(commands, func(r rune) bool { return r == ';' || r == '\n' }) {
		s.command(strings.Fields(command))
	}
	return s.core.cluster.partition(topicref.TopicPartition{Topic: "t", Partition: 0})
}

// Below protocol version 2.7 a leader writes the ISR itself, also between the controller's read of
// the state and its write.
func TestAReassignmentKeepsItsReplicasIfTheLeaderShrinksTheISRMeanwhile(t *testing.T) {
	const state = "/brokers/topics/t/partitions/0/state"
	write := func(leader, epoch int, isr string) string {
		return fmt.Sprintf(`set %s {"controller_epoch":1,"leader":%d,"version":1,"leader_epoch":%d,"isr":[%s]};`, state, leader, epoch, isr)
	}
	const notify = `create /isr_change_notification/isr_change_0000000000 {"version":1,"partitions":[{"topic":"t","partition":0}]};`
	for name, commands := range map[string]string{
		"at its completion": "topic t 1,2; session; ask reassign t-0 to=1,3;" +
			"before set " + state + " " + write(1, 1, "1,2") + write(1, 1, "1,2,3") + notify,
		"at its cancellation": "topic t 1; session; ask reassign t-0 to=2,3;" + write(2, 2, "1,2") + notify +
			"before set " + state + " " + write(2, 2, "2") + "ask reassign t-0",
	} {
		t.Run(name, func(t *testing.T) {
			s := newHarness(t)
			p := s.partitionAfter("ibp 2.4; broker 1; broker 2; broker 3;" + commands)
			defer s.core.Stop(s.now)
			require.Empty(t, s.races)
			assert.True(t, p.reassigning)
			assert.ElementsMatch(t, []int32{1, 2, 3}, p.assignment.replicas)
			assert.NotContains(t, s.printed.String(), "delete true")
		})
	}
}
