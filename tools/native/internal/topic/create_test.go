package topic

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestCreateGivesEachTopicItsOptions(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 2})
	const line = "topic create a b --partitions 3 --replication-factor 1 --config retention.ms=1d --config cleanup.policy=compact -o json"

	assert.Equal(t, []string{"not done", "not done"}, c.Must(0, line+" --dry-run").Outcomes())
	assert.Contains(t, c.Must(0, "topic create a --config retention.ms=1 --dry-run").Stderr, "retention.ms")
	assert.Equal(t, []string{"a create partitions 3, replication factor 1 - -: done", "b create partitions 3, replication factor 1 - -: done"},
		c.Must(0, line).Changes())
	assert.Equal(t, []string{"c create default partitions, default replication factor - -: done"}, c.Must(0, "topic create c -o json").Changes())
	c.AwaitISRs("c", "1,2")
	c.Await("a 3 1 0 0 - b 3 1 0 0 - c 1 2 0 0 -", "topic list")
	assert.Equal(t, map[string]string{"retention.ms": "86400000", "cleanup.policy": "compact"}, c.Overrides("b"))
	assert.Empty(t, c.Overrides("c"))
}

func TestCreateMakesNoTopicIfOneExistsUnlessThatIsAllowed(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	withRecords(c, "old")
	old, fresh := c.Name("old"), c.Name("fresh")

	assert.Equal(t, []string{"not done", "failed"}, c.Must(command.Failed, "topic create -o json", fresh, old).Outcomes())
	c.Must(command.Failed, "topic create --if-not-exists --replication-factor 2", fresh)
	assert.Equal(t, []string{"old"}, c.Topics())

	assert.Equal(t, []string{old + " leave already exists - -: done", fresh + " create partitions 3, default replication factor - -: done"},
		c.Must(0, "topic create --if-not-exists --partitions 3 -o json", old, fresh).Changes())
	c.AwaitReplicas(fresh, "1 1 1")
	c.AwaitReplicas(old, "1 1")
}

func TestCreateFailsIfOneCreationFails(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	c.Fail(commandtest.Requests{API: "CreateTopics", Topic: c.Name("b"), After: 1}, "POLICY_VIOLATION")

	got := c.Must(command.Failed, "topic create -o json", c.Name("a"), c.Name("b"), c.Name("c"))
	assert.Equal(t, []string{"done", "failed", "done"}, got.Outcomes())
	awaitTopics(c, "a", "c")
}

func TestCreateSendsSeveralTopicsInARequest(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	line := "topic create --if-not-exists -o json t0"
	for i := range topicsAtOnce + 1 {
		line += fmt.Sprint(" t", i)
	}
	requests := c.Count(commandtest.Requests{API: "CreateTopics"})
	assert.Equal(t, slices.Repeat([]string{"done"}, topicsAtOnce+1), c.Must(0, line).Outcomes())
	assert.Equal(t, 4, requests.Hits(), "two validate, and two create")
}

func TestWrongArgumentsAreUsageErrors(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	a := c.Name("a")
	for _, line := range []string{
		"create @ @", "create @.b @_b --if-not-exists", "create @ --partitions 0", "create @ --replication-factor 32768", "create @ --config x",
		"alter @", "alter @ --partitions 0", "alter @ --replication-factor 0", "alter @ --partitions 2 --wait", "alter @ --config x",
		"rf @ 0", "rf @ two", "rf @ 1 --throttle fast", "list --match (", "unused --for 59s", "undelete @ --as=", "undelete @ --id=",
		"undelete @ --open-transactions maybe", "purge @ --id= --yes", "purge @", "delete @", "delete-records @ --all",
		"delete-records @ --yes", "delete-records @ --yes --all --before-offset 1", "delete-records @ --yes --before-offset -1",
		"delete-records @ --yes --before-time soon",
	} {
		c.Must(command.WrongUsage, "topic "+strings.ReplaceAll(line, "@", a))
	}
	for _, line := range []string{"describe @", "alter @ --partitions 2", "rf @ 1", "delete-records @ --all --yes", "undelete @", "purge @ --yes"} {
		c.Must(command.NotFound, "topic "+strings.ReplaceAll(line, "@", a))
	}
	assert.Empty(t, c.Topics())
}
