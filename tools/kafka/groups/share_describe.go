package groups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
)

type shareGroup struct {
	kmsg.ShareGroupDescribeResponseGroup
	coordinator kgo.BrokerMetadata
}

// shareGroupsAtOnce is how many groups are described with one request to each coordinator.
const shareGroupsAtOnce = 500

// descriptions fails with the error of the first group that cannot be described.
func (s shareTool) descriptions(groups []string) (described map[string]shareGroup, err error) {
	err = s.retry(func() error {
		described = map[string]shareGroup{}
		for _, shard := range coordinatorretry.RequestSharded(s.ctx, s.client, &kmsg.ShareGroupDescribeRequest{GroupIDs: groups}) {
			if shard.Err != nil {
				return shard.Err
			}
			for _, g := range shard.Resp.(*kmsg.ShareGroupDescribeResponse).Groups {
				described[g.GroupID] = shareGroup{g, shard.Meta}
			}
		}
		for _, group := range groups {
			d, found := described[group]
			if !found {
				return fmt.Errorf("the coordinator did not describe group %s", group)
			}
			if err := cli.CheckResponse(d.ErrorCode, d.ErrorMessage); err != nil {
				return err
			}
		}
		return nil
	})
	return described, err
}

func (s shareTool) describe() error {
	groups, err := s.groups()
	if err != nil {
		return err
	}
	described := map[string]shareGroup{}
	for some := range slices.Chunk(groups, shareGroupsAtOnce) {
		portion, err := s.descriptions(some)
		if err != nil {
			return err
		}
		maps.Copy(described, portion)
	}
	if cli.Given(s.set, "members", "state") == 0 {
		return s.describeOffsets(groups)
	}
	for _, group := range groups {
		d := described[group]
		if d.GroupState == "Empty" {
			fmt.Fprintf(s.cmd.Stderr, "\nShare group '%s' has no active members.\n", group)
		}
		if s.set.Has("state") {
			s.describeState(d)
		} else if len(d.Members) > 0 {
			s.describeMembers(d)
		}
	}
	return nil
}

func (s shareTool) describeState(d shareGroup) {
	verbose, coordinator := s.set.Has("verbose"), fmt.Sprintf("%s:%d  (%d)", d.coordinator.Host, d.coordinator.Port, d.coordinator.NodeID)
	s.printTable([]column{
		{"GROUP", 15, true, true}, {"COORDINATOR (ID)", 25, true, true}, {"STATE", 15, false, true},
		{"GROUP-EPOCH", 12, false, verbose}, {"ASSIGNMENT-EPOCH", 17, false, verbose}, {"#MEMBERS", 0, false, true},
	}, [][]string{{d.GroupID, coordinator, d.GroupState, epochText(d.GroupEpoch), epochText(d.AssignmentEpoch), strconv.Itoa(len(d.Members))}}, "")
}

func (s shareTool) describeMembers(d shareGroup) {
	var rows [][]string
	for _, m := range d.Members {
		var assigned []plan.Partition
		for _, t := range m.Assignment.TopicPartitions {
			for _, id := range slices.Sorted(slices.Values(t.Partitions)) {
				assigned = append(assigned, plan.Partition{Topic: t.Topic, ID: id})
			}
		}
		rows = append(rows, []string{d.GroupID, m.MemberID, m.ClientHost, m.ClientID, strconv.Itoa(len(assigned)), epochText(m.MemberEpoch),
			strings.TrimSuffix(cluster.AssignmentText(assigned), "-")})
	}
	slices.SortFunc(rows, slices.Compare)
	s.printTable([]column{
		{"GROUP", 15, true, true}, {"CONSUMER-ID", 15, true, true}, {"HOST", 15, true, true}, {"CLIENT-ID", 15, true, true},
		{"#PARTITIONS", 12, false, true}, {"MEMBER-EPOCH", 13, false, s.set.Has("verbose")}, {"ASSIGNMENT", 0, false, true},
	}, rows, "")
}

// describeOffsets prints the groups that it can read, and returns the first error.
func (s shareTool) describeOffsets(groups []string) (err error) {
	for some := range slices.Chunk(groups, shareGroupsAtOnce) {
		offsets, failed := s.offsets(some)
		for _, group := range some {
			failure := failed[group]
			if failure == nil {
				failure = s.printOffsets(group, offsets[group])
			}
			err = cmp.Or(err, failure)
		}
	}
	return err
}

func (s shareTool) printOffsets(group string, offsets map[plan.Partition]shareOffset) (err error) {
	if len(offsets) == 0 {
		fmt.Fprintf(s.cmd.Stdout, "\nShare group '%s' has no offset information.\n", group)
		return nil
	}
	var rows [][]string
	for _, p := range slices.SortedFunc(maps.Keys(offsets), plan.Partition.Compare) {
		o, row := offsets[p], []string{group, p.Topic, strconv.Itoa(int(p.ID)), "-", "-", "-"}
		if failure := cli.CheckResponse(o.ErrorCode, o.ErrorMessage); failure != nil {
			s.warn(fmt.Sprintf("Cannot describe partition %v of share group %s: %v", p, group, failure))
			o.StartOffset, err = -1, cli.ErrIncomplete
		}
		for i, n := range []int64{int64(o.LeaderEpoch), o.StartOffset, o.Lag} {
			if n >= 0 && o.StartOffset >= 0 {
				row[3+i] = strconv.FormatInt(n, 10)
			}
		}
		rows = append(rows, row)
	}
	s.printTable([]column{
		{"GROUP", 15, true, true}, {"TOPIC", 15, true, true}, {"PARTITION", 10, false, true},
		{"LEADER-EPOCH", 13, false, s.set.Has("verbose")}, {"START-OFFSET", 13, false, true}, {"LAG", 0, false, true},
	}, rows, "")
	return err
}
