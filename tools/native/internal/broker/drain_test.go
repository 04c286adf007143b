package broker

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/reassignment"
)

func TestDrainMovesOnlyTheBrokersReplicasAndMarksIt(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.CreateAssigned("orders", "3,1 1,2")
	c.CreateAssigned("orders2", "3")
	back := filepath.Join(t.TempDir(), "back.json")

	c.Must(command.NotFound, "broker drain 3 9")
	c.Must(command.WrongUsage, "broker drain three")
	saved := filepath.Join(t.TempDir(), "plan.json")
	assert.Contains(t, c.Must(0, "broker drain 3 --dry-run --save", saved).Stdout, "drain 3: 2 partitions")
	assert.Len(t, c.Must(command.Failed, "reassign verify", saved).Rows(), 2)
	assert.Equal(t, []string{"orders2-0 start moving replicas 3 1: done"}, c.Must(0, "broker drain 3 --topic orders2 --to 1 -o json").Changes())
	c.AwaitReplicas("orders2", "1")
	c.AwaitReplicas("orders", "3,1 1,2")
	c.Must(0, "broker drain 3 --match orders2")
	assert.Contains(t, c.Must(command.Failed, "broker drain 3 --rollback", saved).Stderr, "exists")
	c.Must(command.WrongUsage, "broker drain 3 --throttle fast")
	c.Must(command.NotFound, "broker drain 3 --to 9")
	c.Must(command.NotFound, "broker drain 3 --topic order")
	assert.Empty(t, drained(c), "a drain that is refused, or is of some topics, marks no broker")

	assert.Contains(t, c.Must(0, "broker drain 3 --wait --rollback", back).Stderr, "Broker 3 has no replicas left")
	c.AwaitReplicas("orders", "2,1 1,2")
	c.AwaitLeaders("orders", "2 1")
	awaitDrained(c, 3)
	c.Must(0, "broker drain 3 --wait --rollback", back)
	assert.Equal(t, []string{"orders-0 3,1 2,1 different"}, c.Must(command.Failed, "reassign verify", back).Rows())
}

func TestADrainOfSomeTopicsMarksNoBrokerEvenIfItWaits(t *testing.T) {
	t.Parallel()
	c := start(t, 2)
	c.CreateAssigned("orders", "1") // no reassignment is needed, so the command returns at once
	c.CreateAssigned("orders2", "2")

	for _, flags := range []string{"--topic orders --wait", "--match orders --throttle 1MB/s"} {
		c.Must(0, "broker drain 2 "+flags)
		assert.Empty(t, drained(c), flags)
	}
	c.AwaitReplicas("orders2", "2")
}

func TestUndrainRemovesOnlyTheNamedMarks(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.Must(0, "broker drain 2,3")
	awaitDrained(c, 2, 3)

	c.Must(command.NotFound, "broker undrain 2 9")
	assert.Equal(t, []string{"not done"}, c.Must(0, "broker undrain 2 --dry-run -o json").Outcomes())
	assert.Equal(t, []int32{2, 3}, drained(c))
	assert.Equal(t, []string{"2 set drained true false: done"}, c.Must(0, "broker undrain 1 2 -o json").Changes())
	awaitDrained(c, 3)
	assert.Regexp(t, `answers\n3 .* answers; drained\n`, c.Must(0, "broker list").Stdout)
	c.Must(0, "broker drain 2")
	awaitDrained(c, 2, 3)
	c.Must(command.WrongUsage, "broker undrain 2 three")
	assert.Equal(t, []string{"done", "done"}, c.Must(0, "broker undrain 2 3 -o json").Outcomes())
	awaitDrained(c)
}

func TestAFailedDrainNamesItsMark(t *testing.T) {
	t.Parallel()
	c := start(t, 2)
	c.CreateAssigned("orders", "2")
	c.Fail(commandtest.Requests{API: "AlterPartitionReassignments"}, "CLUSTER_AUTHORIZATION_FAILED")

	assert.Contains(t, c.Must(command.Failed, "broker drain 2 --wait").Stderr, "Still marked as drained: broker 2.")
	awaitDrained(c, 2)
	assert.NotContains(t, c.Must(command.Failed, "broker drain 2 --topic orders").Stderr, "Still marked")
}

// startInterruptedDrain returns a cluster in which the throttled drain of broker 2 runs until broker 3
// starts.
func startInterruptedDrain(t *testing.T) *commandtest.Cluster {
	c := start(t, 3)
	c.CreateAssigned("orders", "2,3")
	c.StopBroker(3)
	c.AwaitISRs("orders", "2")
	running := c.Begin("broker drain 2 --throttle 1MB/s")
	c.AwaitISRs("orders", "1,2")
	running.Interrupt().Must(command.Failed)
	c.AwaitBrokerOverrides(1, "leader.replication.throttled.rate=1000000", "follower.replication.throttled.rate=1000000")
	return c
}

func TestACancelledDrainNamesItsMark(t *testing.T) {
	t.Parallel()
	c := startInterruptedDrain(t)
	assert.Contains(t, c.Must(0, "broker drain 2").Stderr, "do not remove it yet")
	c.CreateAssigned("late", "1")
	assert.Contains(t, c.Must(command.Failed, "broker drain 1 --topic late --to 2").Stderr, "--additional")
	assert.NotContains(t, drained(c), int32(1))
	c.AwaitReassigning("orders-0")
	c.Must(0, "broker drain 1 --topic late --to 2 --additional")
	c.AwaitReplicas("late", "2")
	assert.Contains(t, c.Must(0, "reassign cancel --all").Stderr, "Still marked as drained: broker 2.")
}

func TestADrainThatIsRepeatedAfterItsEndRemovesItsThrottle(t *testing.T) {
	t.Parallel()
	c := startInterruptedDrain(t)
	c.StartBroker(3)
	c.AwaitISRs("orders", "1,3")
	c.AwaitReassigning()
	require.NotEmpty(t, c.Overrides("orders"))

	assert.Contains(t, c.Must(0, "broker drain 2 --throttle 1kB/s").Stderr, "it can be stopped")
	assert.Empty(t, c.Overrides("orders"))
	c.AwaitBrokerOverrides(1)
	c.AwaitBrokerOverrides(2)
}

func TestADrainAlsoMovesATopicThatIsCreatedMeanwhile(t *testing.T) {
	t.Parallel()
	c := start(t, 2)
	c.CreateAssigned("orders", "2")
	held := c.Hold(commandtest.Requests{API: "AlterPartitionReassignments"})
	running := c.Begin("broker drain 2 --wait")
	held.Await()
	c.CreateAssigned("late", "2")
	held.Remove()

	assert.Regexp(t, `added meanwhile.*Broker 2 has no replicas left`, running.Wait().Must(0).Text())
	c.AwaitReplicas("late", "1")
}

func TestLostBrokersAreDrainedTogether(t *testing.T) {
	t.Parallel()
	c := start(t, 5, "a", "b", "c", "b", "c")
	c.CreateAssigned("orders", "1,4,5 1,5,4")
	c.StopBroker(4)
	c.StopBroker(5)
	c.Await(` 4 - b .* down: .* 5 - c .* down: `, "broker list")
	c.Await("down: brokers 4, 5", "plan spread")

	var spread struct{ Moves []struct{ To []int32 } }
	c.Must(0, "plan spread --topic orders -o json").Decode(&spread)
	for _, move := range spread.Moves {
		assert.Subset(t, move.To, []int32{4, 5})
	}

	assert.Contains(t, c.Must(0, "broker drain 4").Stderr, "Down: broker 5. If a broker is lost, drain it too.")
	c.Await("waiting for offline replicas on broker 5", "reassign list")
	assert.Contains(t, c.Must(0, "broker drain 4 5 --wait").Stderr, "Broker 5 has no replicas left")
	c.AwaitISRs("orders", "1,2,3 1,2,3")
	c.Must(0, "broker drain 4 5 --wait")
}

func TestADrainGoesOnWithoutItsMarkButAnUndrainFails(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.Must(0, "broker drain 2")
	awaitDrained(c, 2)
	c.Fail(commandtest.Requests{API: "AlterReplicaLogDirs"}, "CLUSTER_AUTHORIZATION_FAILED") // carries the marks

	c.Must(command.Failed, "broker undrain 2")
	assert.Contains(t, c.Must(0, "broker drain 3").Stderr, "Could not mark broker 3 as drained")
	assert.Equal(t, []int32{2}, drained(c))
}

func TestADrainIsIncompleteIfReplicasMayBeHidden(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	report := command.Spec{Name: "report", Run: func(call *command.Call) (output.Document, error) {
		return nil, reportDrain(call, []reassignment.Verdict{{Unknown: true, Text: "Not known."}, {Left: true, Text: "Some are left."}})
	}}
	got := commandtest.Of(report.Build).At(t, c.Bootstrap).Must(command.Incomplete, "report")
	assert.Equal(t, "Not known. Some are left. Repeat the command with --wait.", got.Text())
}

func TestADrainMovesLeadershipBeforeItMovesReplicas(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.CreateAssigned("orders", "2,1")
	c.AwaitISRs("orders", "1,2")
	// The first request only changes the order of the replicas.
	c.Fail(commandtest.Requests{API: "AlterPartitionReassignments", After: 1}, "CLUSTER_AUTHORIZATION_FAILED")

	c.Must(command.Failed, "broker drain 2")
	c.AwaitReplicas("orders", "1,2")
	c.AwaitLeaders("orders", "1")
}

func TestADrainMovesLeadershipPastAReplicaThatIsDown(t *testing.T) {
	t.Parallel()
	c := start(t, 4)
	c.CreateAssigned("orders", "2,4,1")
	c.StopBroker(4) // keeps the reassignment running
	c.AwaitISRs("orders", "1,2")

	c.Must(0, "broker drain 2")
	c.AwaitLeaders("orders", "1")
	c.AwaitReassigning("orders-0")
}
