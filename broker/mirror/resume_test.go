package mirror_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
)

var (
	startDrill    = mirrorstate.Command{Verb: mirrorstate.StartDrill}
	endDrill      = mirrorstate.Command{Verb: mirrorstate.EndDrill}
	checkFailback = mirrorstate.Command{Verb: mirrorstate.CheckFailback}
)

func (c *fakeCluster) waitsFor(command mirrorstate.Command, reason string) {
	c.t.Helper()
	r := c.must(command)
	require.False(c.t, r.Done)
	require.Empty(c.t, r.Stuck)
	require.Contains(c.t, fmt.Sprint(r.Topics[0].Waiting), reason)
}

func TestPromoteWaitsForAGroupThatLacksItsOffsetsButNotForOneThatHasMoved(t *testing.T) {
	c := following(t)
	c.source.offsets["stopped"] = 10
	c.sync()
	c.source.offsets = map[string]int64{"stopped": 60, "moved": 20}
	c.offsets, c.members = map[string]int64{"stopped": 10, "moved": 90}, map[string]bool{"stopped": true, "moved": true}
	c.waitsFor(promoteAll, `group "stopped" has members here`)
	c.members["stopped"] = false
	r := c.must(promoteAll)
	require.True(t, r.Done)
	assert.Equal(t, map[string]int64{"stopped": 60, "moved": 90}, c.offsets)
	assert.Empty(t, r.Topics[0].Report.Differences.Harmful())
	assert.Contains(t, fmt.Sprint(r.Topics[0].Report.Differences), "group moved has consumed orders-0 from offset 20 to 90")
}

func TestAFailbackWaitsForStoppedMembers(t *testing.T) {
	c, r := failingBack(t, 9, func(o *mirrorstate.Origin) { o.Offsets = &[]int64{80} })
	assert.Equal(t, []int64{80}, r.Topics[0].DivergesAt)
	c.waitsFor(checkFailback, "yet to be taken over")
	c.source.offsets = map[string]int64{"beyond": 80, "ahead": 50}
	c.offsets, c.members = map[string]int64{"beyond": 95, "ahead": 70}, map[string]bool{"beyond": true, "ahead": true}
	c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, Epoch: 9, To: 80})
	assert.Empty(t, c.sync().Errors)
	assert.Empty(t, c.topic("orders").Realignments, "the group would skip offsets 80 to 94")
	c.waitsFor(checkFailback, `group "beyond" has members here`)

	c.members["beyond"] = false
	c.sync()
	assert.Len(t, c.topic("orders").Realignments, 1)
	c.edit = nil
	c.sync()
	c.waitsFor(checkFailback, `group "ahead" has members here`)
	c.waitsFor(promoteAll, `group "ahead" has members here`)
	c.members["ahead"] = false
	c.sync()
	assert.True(t, c.must(checkFailback).Done)
	assert.Equal(t, c.source.offsets, c.offsets)
}

func TestAFailoverComparesAsFarAsTheSourceResponds(t *testing.T) {
	for down, want := range map[bool]comparison.Effect{false: comparison.Repeats, true: comparison.Unknown} {
		c := following(t)
		c.source.offsets["billing"] = 40
		c.sync()
		c.source.offsets["billing"], c.source.down = 50, down
		for range 2 {
			assert.Equal(t, want, c.must(failOverAll).Topics[0].Report.Differences[0].Effect)
		}
		assert.Contains(t, c.must(mirrorstate.Command{Verb: mirrorstate.Resume}).Warnings[0], "copies nothing")
	}
}

func TestPromoteDoesNotWaitInVain(t *testing.T) {
	c := following(t)
	c.stopPartition0(mirrorstate.SourceTruncated, mirrorstate.Realignment{End: 100, Epoch: 7, To: 80})
	assert.Contains(t, c.must(promoteAll).Stuck[0], "topic orders: partition 0 has stopped")

	clear(c.source.topics)
	c.edit = func(s *mirrorstate.PartitionStatus) { s.Absent = true }
	assert.Contains(t, c.must(mirrorstate.Command{Verb: mirrorstate.Promote, Topics: []string{"orders"}}).Stuck[0], "the source has deleted it")
	r := c.must(promoteAll)
	assert.True(t, r.Done)
	assert.Contains(t, r.Warnings[0], "topic orders was deleted at the source")
}

func TestPromoteNamesTheWriteACLsThatItHasRemoved(t *testing.T) {
	write := []acl.Binding{{Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: "orders", Type: kmsg.ACLResourcePatternTypeLiteral},
		Entry: acl.Entry{Principal: "User:shop", Host: "*", Operation: kmsg.ACLOperationWrite, Permission: kmsg.ACLPermissionTypeAllow}}}
	c, d := following(t), definitionOfAll()
	d.ACLs = true
	c.must(mirrorstate.Command{Verb: mirrorstate.Update, Definition: d})
	for _, c.source.acls = range [][]acl.Binding{write, nil, write} {
		c.sync()
	}
	assert.Empty(t, c.must(mirrorstate.Command{Verb: mirrorstate.Promote, DryRun: true}).Warnings)
	c.source.acls = nil
	c.sync()
	c.elect(2)
	assert.Contains(t, c.must(promoteAll).Warnings[0], "removed the ACL that allows User:shop Write on literal topic orders")
}

func TestADrillEndsWithoutTheSourceAndItsController(t *testing.T) {
	c := following(t)
	c.source.offsets["billing"], c.offsets["local"] = 40, 7
	c.sync()
	before := maps.Clone(c.znodes)
	c.must(mirrorstate.Command{Verb: mirrorstate.StartDrill, DryRun: true})
	c.oldBroker = true
	assert.Contains(t, c.do(startDrill).Message, "brokers [2] do not support drills")
	assert.Equal(t, before, c.znodes)

	c.oldBroker = false
	require.True(t, c.must(startDrill).Done)
	c.offsets, c.members["billing"] = map[string]int64{"billing": 90, "local": 120, "test": 110}, true
	c.sync()
	require.True(t, c.topic("orders").InDrill())
	assert.Contains(t, c.do(failOverAll).Message, "mirror drill end dr")

	c.source.down = true
	c.waitsFor(endDrill, `group "billing" has members here`)
	assert.Equal(t, mirrorstate.Epochs{From: 101_007, To: 102_007}, c.topic("orders").Discarded)
	c.waitsFor(failOverAll, `group "billing" has members here`)
	c.elect(2)
	c.members["billing"] = false
	c.sync()
	assert.Equal(t, map[string]int64{"billing": 40, "local": 7, "test": -1}, c.offsets)
	assert.True(t, c.must(endDrill).Done)
	assert.True(t, c.must(failOverAll).Done)
	assert.Contains(t, c.do(startDrill).Message, "which a drill cannot undo")
}

func TestARefusedTopicIsNotReportedAsHidden(t *testing.T) {
	c, r := failingBack(t, 9, func(o *mirrorstate.Origin) { o.State = mirrorstate.Promoting })
	require.Len(t, r.Conflicts, 1)
	assert.NotContains(t, fmt.Sprint(r.Warnings), "lacks Describe")
	clear(c.source.topics)
	r = c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()})
	assert.Contains(t, fmt.Sprint(r.Warnings), "no topic is selected yet")
}
