package group

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestDeleteLeavesOtherGroupsAlone(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	withGroups(c, "a", "a2", "b")
	a, b := c.Name("a"), c.Name("b")

	c.Must(command.WrongUsage, "group delete", a)
	assert.Equal(t, []string{"not done", "not done"}, c.Must(0, "group delete --dry-run -o json", a, b).Outcomes())
	assert.Equal(t, []string{"a", "a2", "b"}, c.Groups())

	assert.Equal(t, []string{"done", "done"}, c.Must(0, "group delete --yes -o json", a, b, a).Outcomes())
	assert.Equal(t, []string{"a2"}, c.Groups())
}

func TestDeleteChangesNothingIfOneGroupIsActiveOrMissing(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders := withGroups(c, "a", "busy")
	c.Join(c.Name("busy"), orders)

	assert.Equal(t, []string{"not done", "failed"}, c.Must(command.Failed, "group delete --yes -o json", c.Name("a"), c.Name("busy")).Outcomes())
	assert.Equal(t, []string{"not done", "failed"}, c.Must(command.NotFound, "group delete --yes -o json", c.Name("a"), c.Name("typo")).Outcomes())
	assert.Equal(t, []string{"a", "busy"}, c.Groups())
}

func TestDeleteFailsIfOneDeletionFails(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	orders := withGroups(c, "a", "b", "c")
	held := c.Hold(commandtest.Requests{API: "DeleteGroups"})
	deletion := c.Begin("group delete a b c --yes -o json")
	held.Await()
	c.Join("b", orders)
	held.Remove()

	assert.Equal(t, []string{"done", "failed", "done"}, deletion.Wait().Must(command.Failed).Outcomes())
	assert.Equal(t, []string{"b"}, c.Groups())
}

func TestResetAndDeleteRefuseAnActiveGroupAndNameItsMembers(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, billing := withGroups(c), c.Name("billing")
	c.Commit(billing, orders, 2)
	c.Join(billing, orders, kgo.ClientID("till"))

	for _, line := range []string{"group reset --all-topics --to-earliest", "group delete --yes"} {
		text := c.Must(command.Failed, line, billing).Text()
		assert.Contains(t, text, "stop its members first: ", line)
		assert.Contains(t, text, "(till, /127.0.0.1)", line)
		assert.Equal(t, map[string]int64{orders + "-0": 2}, c.Committed(billing), line)
	}
	described := c.Must(0, "group describe", billing).Text()
	assert.Contains(t, described, orders+" 0 2 5 3 till-", "the earlier commit counts, and the member has the partition")
	assert.Contains(t, described, orders+" 1 - 5 - (no_commit) till-")
}
