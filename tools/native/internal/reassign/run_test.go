package reassign

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/diagnose/impact"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/reassignment"
)

func TestRunMovesOnlyThePlannedPartitionsAndCanBeRolledBack(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 2})
	c.CreateAssigned("orders", "1 1")
	c.CreateAssigned("pair", "1,2")
	c.CreateAssigned("orders2", "1")
	c.Produce("orders", 0, 2)
	file, back := planFile(t, "orders 0 2", "pair 0 2,1"), filepath.Join(t.TempDir(), "back.json")

	c.Must(command.NotFound, "reassign run", planFile(t, "orders 0 2", "orders 9 2"))
	c.Must(command.NotFound, "reassign run", planFile(t, "orders 0 2", "order 0 2"))
	c.Must(command.WrongUsage, "reassign run --throttle fast --rollback", back, file)
	assert.NoFileExists(t, back)
	c.Must(command.Failed, "reassign run --rollback", file, file)
	for _, verb := range []string{"reassign run", "reassign verify", "reassign cancel", "plan show"} {
		assert.Contains(t, c.Must(command.Failed, verb, back).Stderr, back, "the file does not exist")
	}
	assert.Equal(t, []string{"orders-0 start moving replicas 1 2: not done", "pair-0 start moving replicas 1,2 2,1: not done"},
		c.Must(0, "reassign run --dry-run -o json", file).Changes())
	assert.Equal(t, []string{"orders-0 2 1 different", "pair-0 2,1 1,2 different"}, c.Must(command.Failed, "reassign verify", file).Rows())

	assert.Equal(t, []string{"orders-0 move replicas 1 2: done", "pair-0 move replicas 1,2 2,1: done"},
		c.Must(0, "reassign run --throttle 100MB/s -o json --rollback", back, file).Changes())
	c.AwaitReplicas("orders", "2 1")
	c.AwaitLeaders("pair", "2")
	c.AwaitReplicas("orders2", "1")
	c.AwaitBrokerOverrides(1)
	c.AwaitBrokerOverrides(2)
	assert.Empty(t, c.Overrides("orders"))
	c.Must(0, "reassign verify", file)
	assert.Equal(t, "No reassignment is running.\n", c.Must(0, "reassign list").Stdout)
	assert.Equal(t, []string{"orders-0 2 2 complete", "orders-9 1 - missing"}, c.Must(command.Failed, "reassign verify", planFile(t, "orders 0 2", "orders 9 1")).Rows())
	assert.Contains(t, c.Must(0, "reassign run --rollback", back, file).Stderr, "exists, and is left as it is")

	c.Must(0, "reassign run", back)
	c.AwaitReplicas("orders", "1 1")
	c.AwaitReplicas("pair", "1,2")
}

func TestRunFailsIfItsReassignmentIsCancelledMeanwhile(t *testing.T) {
	t.Parallel()
	c := startStalling(t)
	running := beginWaiting(c, "reassign run --throttle 1MB/s", planFile(t, "orders 0 2,3"))
	var cancellation kadm.AlterPartitionAssignmentsReq
	cancellation.CancelAssign("orders", 0)
	_, err := c.Admin().AlterPartitionAssignments(c.Context(), cancellation)
	require.NoError(t, err)

	assert.Contains(t, running.Wait().Must(command.Failed).Stderr, "another client cancelled or replaced its reassignment")
	c.AwaitBrokerOverrides(2)
	assert.Empty(t, c.Overrides("orders"))
}

func TestARefusedRunLeavesNoThrottle(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 2})
	c.CreateAssigned("orders", "1 1")
	file := planFile(t, "orders 0 2", "orders 1 2")
	held := c.Hold(commandtest.Requests{API: "AlterPartitionReassignments"})
	running := c.Begin("reassign run -o json", file)
	held.Await()
	c.StopBroker(2)
	held.Remove()
	assert.Equal(t, []string{"failed", "failed"}, running.Wait().Must(command.Failed).Outcomes())
	c.StartBroker(2)

	c.Fail(commandtest.Requests{API: "AlterPartitionReassignments"}, "CLUSTER_AUTHORIZATION_FAILED")
	c.Must(command.Failed, "reassign run --throttle 1MB/s", file)
	c.AwaitBrokerOverrides(1)
	assert.Empty(t, c.Overrides("orders"))
}

func TestAPlanBesideOthersNeedsAdditional(t *testing.T) {
	t.Parallel()
	c := startStalling(t)
	first, second := planFile(t, "orders 0 2,3"), planFile(t, "orders 1 2,3")
	c.Must(0, "reassign run", first)
	c.AwaitReplicas("orders", "2,3,1 1,3")

	assert.Contains(t, c.Must(command.Failed, "reassign run", second).Stderr, "use --additional")
	c.Must(0, "reassign run --dry-run", second)
	c.AwaitReassigning("orders-0")
	c.Must(0, "reassign run --additional", second)
	c.AwaitReplicas("orders", "2,3,1 2,3,1")
	assert.Contains(t, c.Must(0, "reassign run", first).Stderr, "Already being reassigned: 1 partition.")
	c.Must(command.Failed, "reassign run --throttle 1MB/s", first)
	c.Await(`2 partitions moving.* orders-0 2,3,1 2 1 .* waits for broker 3 orders-1 `, "reassign list")
}

func TestAPlanThatOverfillsABrokerNeedsYes(t *testing.T) {
	t.Parallel()
	w := smallWorld()
	to, err := w.Placement().Vacate([]int32{1}, nil)
	require.NoError(t, err)
	admit := command.Spec{Name: "admit", Alters: true, Risky: true, Run: func(c *command.Call) (output.Document, error) {
		return nil, Admit(c, PlanOf("drain 1", w, to, impact.Plan{}), reassignment.Work{Start: to})
	}}
	shell := commandtest.Of(admit.Build).At(t, planned.Use(t).Bootstrap)

	assert.Contains(t, shell.Must(command.Failed, "admit").Stderr, "has only 1.5 kB free; use --yes")
	shell.Must(0, "admit --dry-run")
	shell.Must(0, "admit --yes")
}

func TestCancelEndsOnlyTheReassignmentsOfItsFile(t *testing.T) {
	t.Parallel()
	c, file := startInterrupted(t)
	c.Reassign("orders", 1, "2,3")
	c.Reassign("orders2", 0, "2,3")

	c.Must(command.WrongUsage, "reassign cancel")
	c.Must(command.WrongUsage, "reassign cancel --all", file)
	assert.Equal(t, []string{"not done", "not done", "not done"}, c.Must(0, "reassign cancel --all --dry-run -o json").Outcomes())
	refusal := c.Fail(commandtest.Requests{API: "AlterPartitionReassignments"}, "CLUSTER_AUTHORIZATION_FAILED")
	c.Must(command.Failed, "reassign cancel --all")
	refusal.Remove()
	c.AwaitReassigning("orders-0", "orders-1", "orders2-0")
	assert.NotEmpty(t, c.Overrides("orders"))

	assert.Equal(t, []string{"orders-0 cancel reassignment 2,3,1 3,1: done"}, c.Must(0, "reassign cancel -o json", file).Changes())
	c.AwaitReassigning("orders-1", "orders2-0")

	// One of the two is no longer running when the request arrives.
	held := c.Hold(commandtest.Requests{API: "AlterPartitionReassignments", Count: 1})
	running := c.Begin("reassign cancel --all -o json")
	held.Await()
	c.Reassign("orders", 1, "1")
	c.AwaitReassigning("orders2-0")
	held.Remove()
	assert.Equal(t, []string{"failed", "done"}, running.Wait().Must(command.Failed).Outcomes())
	c.AwaitReassigning()
	c.AwaitBrokerOverrides(2)
	assert.Empty(t, c.Overrides("orders"))
}

func TestThrottleChangesAndRemovesOnlyThrottles(t *testing.T) {
	t.Parallel()
	c, _ := startInterrupted(t)
	_, err := c.Admin().AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "flush.ms", Value: new("5")}}, "orders")
	require.NoError(t, err)

	c.Must(command.WrongUsage, "reassign throttle fast")
	c.Must(0, "reassign throttle 9MB/s --dry-run")
	assert.NotContains(t, c.Must(0, "reassign throttle off --dry-run -o json").Outcomes(), "done")
	refusal := c.Fail(commandtest.Requests{API: "IncrementalAlterConfigs"}, "CLUSTER_AUTHORIZATION_FAILED")
	assert.NotContains(t, c.Must(command.Failed, "reassign throttle 9MB/s -o json").Outcomes(), "done")
	assert.NotContains(t, c.Must(command.Failed, "reassign throttle off -o json").Outcomes(), "done")
	refusal.Remove()

	assert.Equal(t, []string{"1 set throttle 1.0 MB/s 2.0 MB/s: done", "2 set throttle 1.0 MB/s 2.0 MB/s: done", "3 set throttle - 2.0 MB/s: failed"},
		c.Must(0, "reassign throttle 2MB/s -o json").Changes())
	c.AwaitBrokerOverrides(2, rates("2000000")...)
	assert.Contains(t, c.Must(0, "reassign list").Stdout, "Broker 2: follower.replication.throttled.rate 2.0 MB/s")
	assert.Empty(t, c.Overrides("orders2"))

	c.Must(0, "reassign throttle off")
	c.AwaitBrokerOverrides(1)
	c.AwaitBrokerOverrides(2)
	assert.Equal(t, map[string]string{"flush.ms": "5"}, c.Overrides("orders"))
	c.AwaitReassigning("orders-0")

	c.Must(0, "reassign cancel --all")
	assert.Contains(t, c.Must(command.Failed, "reassign throttle 2MB/s").Stderr, "no reassignment is running")
}

func TestWatchVerifyAndRunRemoveTheThrottleOnlyAfterTheEnd(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"reassign watch", "reassign verify FILE", "reassign run FILE --wait"} {
		t.Run(strings.Fields(line)[1], func(t *testing.T) {
			t.Parallel()
			c, file := startInterrupted(t)
			line = strings.Replace(line, "FILE", file, 1)
			assert.Equal(t, []string{"orders-0 2,3 2,3,1 moving"}, c.Must(command.Failed, "reassign verify", file).Rows())
			if !strings.HasPrefix(line, "reassign verify") {
				assert.NotZero(t, beginWaiting(c, line).Interrupt().Code)
			}
			assert.NotEmpty(t, c.Overrides("orders"))

			c.StartBroker(3)
			c.AwaitReplicas("orders", "2,3 1,3")
			c.AwaitReassigning()
			c.Must(0, line+" --dry-run")
			if !strings.HasPrefix(line, "reassign run") {
				c.Must(0, line+" --keep-throttles")
			}
			assert.NotEmpty(t, c.Overrides("orders"))

			refusal := c.Fail(commandtest.Requests{API: "IncrementalAlterConfigs"}, "POLICY_VIOLATION")
			if !strings.HasPrefix(line, "reassign run") {
				c.Must(command.Failed, line)
			}
			refusal.Remove()
			c.Must(0, line)
			c.AwaitBrokerOverrides(2)
			assert.Empty(t, c.Overrides("orders"))
		})
	}
}

func TestARunThatIsPartlyRefusedWaitsForTheRestAndFails(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 3})
	c.CreateAssigned("orders", "1 1 1")
	held := c.Hold(commandtest.Requests{API: "AlterPartitionReassignments"})
	running := c.Begin("reassign run --wait -o json", planFile(t, "orders 0 2", "orders 1 3", "orders 2 2"))
	held.Await()
	c.StopBroker(3)
	held.Remove()

	assert.Equal(t, []string{"done", "failed", "done"}, running.Wait().Must(command.Failed).Outcomes())
	c.AwaitReplicas("orders", "2 1 2")
}

func TestThrottlesOfOtherMeansAreNamedAndOnlyOffRemovesThem(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	c.CreateTopic("orders", 1, "leader.replication.throttled.replicas=*")
	_, err := c.Admin().AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Name: "leader.replication.throttled.rate", Value: new("5000")}}, 1)
	require.NoError(t, err)
	c.AwaitBrokerOverrides(1, "leader.replication.throttled.rate=5000")

	for _, line := range []string{"reassign watch", "reassign cancel --all"} {
		assert.Contains(t, c.Must(0, line).Stderr, "set by other means remain on broker 1", line)
	}
	assert.Equal(t, []string{"1 remove leader.replication.throttled.rate 5000 -: done", "orders remove throttled replicas - -: done"},
		c.Must(0, "reassign throttle off -o json").Changes())
	c.AwaitBrokerOverrides(1)
	c.Eventually(func(t *assert.CollectT) { assert.Empty(t, c.Overrides("orders")) })
}

func TestWatchReportsAtItsIntervalAndRemovesTheThrottleOfAnotherTool(t *testing.T) {
	t.Parallel()
	c := startStalling(t)
	throttled := []kadm.AlterConfig{
		{Name: "leader.replication.throttled.replicas", Value: new("0:1,0:3")}, {Name: "follower.replication.throttled.replicas", Value: new("0:2")},
	}
	_, err := c.Admin().AlterTopicConfigs(c.Context(), throttled, "orders")
	require.NoError(t, err)
	c.Reassign("orders", 0, "2,3")
	c.AwaitReassigning("orders-0")
	thirdPoll := c.Count(commandtest.Requests{API: "ListPartitionReassignments", After: 2})
	running := c.Begin("reassign watch --interval 1ms")
	thirdPoll.Await()
	c.StartBroker(3)

	got := running.Wait().Must(0)
	assert.GreaterOrEqual(t, strings.Count(got.Stdout, "1 partition moving"), 2)
	assert.Contains(t, got.Stdout, "No reassignment is running.")
	c.Eventually(func(t *assert.CollectT) { assert.Empty(t, c.Overrides("orders")) })
}

func TestCancelLetsTheDeletionOfAReassignedTopicBegin(t *testing.T) {
	t.Parallel()
	c, file := startInterrupted(t)
	admin := c.Admin()
	admin.SetTimeoutMillis(1)
	_, _ = admin.DeleteTopic(c.Context(), "orders") // it times out, since the deletion waits
	assert.Equal(t, []string{"done"}, c.Must(0, "reassign cancel -o json", file).Outcomes())
	c.AwaitReassigning()
	c.AwaitBrokerOverrides(2)
	c.Eventually(func(t *assert.CollectT) { assert.NotContains(t, c.Topics(), "orders") })
}
