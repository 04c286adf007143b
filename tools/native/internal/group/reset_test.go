package group

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/plan"
)

func TestOffsetsMayBeSavedByASpreadsheet(t *testing.T) {
	path := filepath.Join(t.TempDir(), "offsets.csv")
	require.NoError(t, os.WriteFile(path, []byte("\ufeffbilling,orders,0,5\r\nbilling,orders,1,7\r\n"), 0o600))
	given, err := resetFile(path, "billing")
	require.NoError(t, err)
	require.Equal(t, map[plan.Partition]int64{{Topic: "orders", ID: 0}: 5, {Topic: "orders", ID: 1}: 7}, given.Offsets)
}

func TestAResetShowsWhatItChanges(t *testing.T) {
	p, q := plan.Partition{Topic: "t", ID: 0}, plan.Partition{Topic: "t", ID: 1}
	d := resetOf("g", true, map[plan.Partition]int64{p: 10, q: 0}, map[plan.Partition]int64{p: 25}, []cluster.Clamped{{Partition: p, Asked: 99, Set: 10}})
	var out strings.Builder
	d.Show(&out)
	assert.Equal(t, "TOPIC  PARTITION  OLD  NEW  DIFFERENCE  NOTE\nt      0          25   10   -15         offset 99 is out of range\nt      1          -    0    -           -\n\nNothing was changed (--dry-run).\n", out.String())
}

func TestAResetLeavesOtherPartitionsTopicsAndGroupsAlone(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, archive, billing := withGroups(c, "billing", "audit"), c.Name("orders-archive"), c.Name("billing")
	c.CreateTopic(archive, 1)
	c.Produce(archive, 0, 5)
	c.Commit(billing, archive, 1)
	file := tooltest.TempFile(t, orders+",1,4\n")
	for _, step := range []struct {
		flags string
		want  [3]int64 // orders-0, orders-1 and orders-archive-0
	}{
		{"--all-topics --to-latest --dry-run", [3]int64{2, 3, 1}},
		{"--topic " + orders + ":1 --shift-by -2", [3]int64{2, 1, 1}},
		{"--match " + orders + " --to-latest", [3]int64{5, 5, 1}},
		{"--topic " + orders + " --to-earliest", [3]int64{0, 0, 1}},
		{"--from-file " + file, [3]int64{0, 4, 1}},
		{"--topic " + archive + " --to-offset 99", [3]int64{0, 4, 5}},
		{"--all-topics --to-offset 3", [3]int64{3, 3, 3}},
		{"--topic " + archive + " --by-duration 1h", [3]int64{3, 3, 0}},
		{"--topic " + orders + ":0 --to-datetime 2001-01-01T00:00Z", [3]int64{0, 3, 0}},
	} {
		c.Must(0, "group reset "+step.flags, billing)
		want := map[string]int64{orders + "-0": step.want[0], orders + "-1": step.want[1], archive + "-0": step.want[2]}
		require.Equal(t, want, c.Committed(billing), step.flags)
	}
	assert.Equal(t, map[string]int64{orders + "-0": 2, orders + "-1": 3}, c.Committed(c.Name("audit")))
}

func TestARefusedResetChangesNothing(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, billing := withGroups(c, "billing"), c.Name("billing")

	c.Must(command.NotFound, "group reset --all-topics --to-latest", c.Name("typo"))
	c.Must(command.NotFound, "group reset --to-latest --topic", orders, "--topic", c.Name("typo"), billing)
	assert.Contains(t, c.Must(command.Failed, "group reset --share --to-latest --topic", orders, billing).Stderr, "is not a share group")
	assert.Equal(t, []string{"billing"}, c.Groups())
	assert.Equal(t, map[string]int64{orders + "-0": 2, orders + "-1": 3}, c.Committed(billing))
}

func TestAResetFailsIfOneTopicsOffsetsAreNotCommitted(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, payments, billing := withGroups(c, "billing"), c.Name("payments"), c.Name("billing")
	c.CreateTopic(payments, 1)
	c.Commit(billing, payments, 7)
	c.Fail(commandtest.Requests{API: "OffsetCommit", Topic: payments}, "TOPIC_AUTHORIZATION_FAILED")

	assert.Empty(t, c.Must(command.Failed, "group reset --all-topics --to-earliest", billing).Stdout)
	assert.Equal(t, map[string]int64{orders + "-0": 0, orders + "-1": 0, payments + "-0": 7}, c.Committed(billing))
}

func TestAResetNamesThePartitionWithoutALeaderAndItsBroker(t *testing.T) {
	server := tooltest.ScriptedBroker(t, commandtest.TopicT(-1, 4), commandtest.EmptyGroup)
	for _, mode := range []string{"--to-earliest", "--to-offset 3", "--by-duration 1h"} {
		got := program.At(t, server).Run("group reset g --topic t --dry-run " + mode)
		assert.Equal(t, command.Failed, got.Code, mode)
		assert.Contains(t, got.Stderr, "partition t-0 has no leader, so its offsets are unknown: broker 4 is down", mode)
	}
	got := program.At(t, server).Run("group reset g --topic t:7 --dry-run --to-earliest")
	assert.Equal(t, command.NotFound, got.Code, got.Stderr)
}

func TestAResetOfAllTopicsSaysThatACLsMayHideSome(t *testing.T) {
	denied := tooltest.ScriptedBroker(t, commandtest.TopicT(0, 0), func(req kmsg.Request) kmsg.Response {
		if _, ok := req.(*kmsg.DescribeLogDirsRequest); ok {
			return &kmsg.DescribeLogDirsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
		}
		return commandtest.EmptyGroup(req)
	})
	got := program.At(t, denied).Run("group reset g --all-topics --to-latest")
	assert.Zero(t, got.Code, got.Stderr)
	assert.Contains(t, got.Stderr, "ACLs may hide topics from this user")

	got = program.At(t, tooltest.ScriptedBroker(t, commandtest.TopicT(0, 0), commandtest.EmptyGroup)).Run("group reset g --all-topics --to-latest")
	assert.Zero(t, got.Code)
	assert.Empty(t, got.Stderr)
}
