package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/plan"
)

// A group's lag is a partition's log end offset minus the committed offset. The committed offset is
// read first, since a commit between the two reads would otherwise make the lag negative. An
// unknown lag is reported as unknown, never as a number.

// ListedGroup is a group as its coordinator lists it.
type ListedGroup struct {
	Name, State string
	Type        string // the group protocol: classic, consumer or share
}

// Groups lists the consumer groups of all brokers, by name. It fails if a broker does not respond,
// since a partial list would look complete.
func (c *Cluster) Groups(ctx context.Context) ([]ListedGroup, error) {
	shards, err := c.requestAllBrokers(ctx, kmsg.NewPtrListGroupsRequest())
	if err != nil {
		return nil, err
	}
	return c.groupsOf(shards)
}

// KnownGroups is like Groups, but leaves out the brokers that do not respond, and returns their ids. It
// fails if none responds.
func (c *Cluster) KnownGroups(ctx context.Context) (_ []ListedGroup, silent []int32, _ error) {
	limited, cancel := context.WithTimeout(ctx, 2*brokerTimeout)
	defer cancel()
	shards, err := c.requestAllBrokers(limited, kmsg.NewPtrListGroupsRequest())
	if err != nil {
		return nil, nil, err
	}
	var responses []kgo.ResponseShard
	for _, shard := range shards {
		if IsUnreachable(shard.Err) {
			silent = append(silent, shard.Meta.NodeID)
		} else {
			responses = append(responses, shard)
		}
	}
	if len(responses) == 0 && limited.Err() != nil && ctx.Err() == nil {
		// kgo first asks one broker for the others. If that one is frozen, its next lookup goes to another.
		return c.KnownGroups(ctx)
	}
	if len(responses) == 0 {
		responses = shards
	}
	slices.Sort(silent)
	list, err := c.groupsOf(responses)
	return list, silent, err
}

func (c *Cluster) groupsOf(shards []kgo.ResponseShard) ([]ListedGroup, error) {
	var list []ListedGroup
	for _, shard := range shards {
		if shard.Err != nil {
			return nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := ErrorOf(resp.ErrorCode, nil); err != nil {
			return nil, err
		}
		list = append(list, c.groupsIn(resp)...)
	}
	slices.SortFunc(list, func(a, b ListedGroup) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}

func (c *Cluster) groupsIn(resp *kmsg.ListGroupsResponse) (list []ListedGroup) {
	for _, g := range resp.Groups {
		// A group that only commits offsets, without ever having members, has no protocol type.
		if g.ProtocolType == "consumer" || g.ProtocolType == "" {
			list = append(list, ListedGroup{g.Group, g.GroupState, groupType(g.GroupType)})
		} else if c.shareGroups && isShareGroup(g) {
			list = append(list, ListedGroup{g.Group, g.GroupState, queues.Type})
		}
	}
	return list
}

// isShareGroup leaves out the groups that only store the progress of a redrive.
func isShareGroup(g kmsg.ListGroupsResponseGroup) bool {
	return groupType(g.GroupType) == queues.Type && !strings.HasSuffix(g.Group, queues.RedriveSuffix)
}

// groupType normalizes a group type. Brokers from before KIP-848 report none.
func groupType(reported string) string {
	if reported == "" {
		return ClassicType
	}
	return strings.ToLower(reported)
}

// DescribeGroups describes groups at their coordinators. An error that affects only one group is
// returned in that group's description.
func (c *Cluster) DescribeGroups(ctx context.Context, names []string) (kadm.DescribedGroups, error) {
	d, err := c.Describe(ctx, Named(names))
	return d.Groups, err
}

const (
	coordinatorTime  = 15 * time.Second // how long to wait for a group to get a coordinator
	coordinatorPause = 200 * time.Millisecond
)

// AwaitGroups is like DescribeGroups, but retries while a group has no coordinator. That happens
// during a leader election, and while the first request for a group creates __consumer_offsets.
// Command-line tools use it.
func (c *Cluster) AwaitGroups(ctx context.Context, names []string) (kadm.DescribedGroups, error) {
	return awaitCoordinator(ctx, coordinatorTime, coordinatorPause, func() (kadm.DescribedGroups, error) { return c.DescribeGroups(ctx, names) })
}

func awaitCoordinator(ctx context.Context, limit, pause time.Duration, request func() (kadm.DescribedGroups, error)) (kadm.DescribedGroups, error) {
	until := time.Now().Add(limit)
	for {
		reported, err := request()
		moving := errors.Is(err, kerr.CoordinatorNotAvailable) || coordinatorretry.IsUnlisted(err)
		if !moving || !time.Now().Before(until) {
			return reported, err
		}
		if !wait.For(ctx, pause) {
			return reported, err
		}
	}
}

// Gone reports whether a group does not exist: GROUP_ID_NOT_FOUND, or the state Dead.
func Gone(d kadm.DescribedGroup) bool {
	return errors.Is(d.Err, kerr.GroupIDNotFound) || d.Err == nil && d.State == "Dead"
}

// Inactive reports whether a group has no members, so that its offsets can be reset.
func Inactive(d kadm.DescribedGroup) bool {
	return Gone(d) || d.Err == nil && d.State == "Empty"
}

// DeleteGroup deletes a group without members, with its offsets.
func (c *Cluster) DeleteGroup(ctx context.Context, name string) error {
	resp, err := coordinatorretry.Retry(c.client, func() (kadm.DeleteGroupResponse, error) { return c.admin.DeleteGroup(ctx, name) })
	return cmp.Or(err, resp.Err)
}

// RemoveMembers removes members from a group with LeaveGroup: static members by instance id, others
// by member id.
func (c *Cluster) RemoveMembers(ctx context.Context, group string, members []kadm.DescribedGroupMember) error {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = group
	for _, m := range members {
		leaves := kmsg.NewLeaveGroupRequestMember()
		leaves.InstanceID = m.InstanceID
		if leaves.InstanceID == nil {
			leaves.MemberID = m.MemberID
		}
		leaves.Reason = new("member was removed by an administrator")
		req.Members = append(req.Members, leaves)
	}
	resp, err := coordinatorretry.Request(ctx, c.client, req)
	if err == nil {
		err = ErrorOf(resp.ErrorCode, nil)
	}
	if err != nil {
		return err
	}
	for _, m := range resp.Members {
		if err := ErrorOf(m.ErrorCode, nil); err != nil {
			return err
		}
	}
	return nil
}

// Assigned returns the partitions that are assigned to a member, sorted. It returns nil if the
// member is not a consumer, such as a Connect worker.
func Assigned(m kadm.DescribedGroupMember) []plan.Partition {
	a, ok := m.Assigned.AsConsumer()
	if !ok {
		return nil
	}
	var list []plan.Partition
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			list = append(list, plan.Partition{Topic: t.Topic, ID: p})
		}
	}
	slices.SortFunc(list, plan.Partition.Compare)
	return list
}

// Committed returns a group's committed offsets.
func (c *Cluster) Committed(ctx context.Context, group string) (map[plan.Partition]int64, error) {
	fetched, err := coordinatorretry.Retry(c.client, func() (kadm.OffsetResponses, error) { return c.admin.FetchOffsets(ctx, group) })
	if c.shareGroups && (err == nil && len(fetched) == 0 || errors.Is(err, kerr.GroupIDNotFound)) {
		return c.startOffsets(ctx, group)
	}
	if err != nil {
		return nil, err
	}
	return committedOffsets(fetched)
}

func committedOffsets(fetched kadm.OffsetResponses) (map[plan.Partition]int64, error) {
	offsets := map[plan.Partition]int64{}
	for topic, of := range fetched {
		for id, o := range of {
			// From OffsetFetch v10 on, the client looks up the topics' names, which may fail.
			if errors.Is(o.Err, kerr.UnknownTopicID) {
				return nil, fmt.Errorf("looking up the topic of a committed offset: %w", o.Err)
			}
			if o.Err == nil && o.At >= 0 {
				offsets[plan.Partition{Topic: topic, ID: id}] = o.At
			}
		}
	}
	return offsets, nil
}

// Commit sets offsets of a group without members.
func (c *Cluster) Commit(ctx context.Context, group string, offsets map[plan.Partition]int64) error {
	if share, _, err := c.shareGroup(ctx, group); err != nil {
		return err
	} else if share != nil || c.TypeOfNewGroup(ctx, group) == queues.Type {
		return c.SetStartOffsets(ctx, group, offsets)
	}
	var list kadm.Offsets
	for p, at := range offsets {
		list.AddOffset(p.Topic, p.ID, at, -1)
	}
	return coordinatorretry.Commit(ctx, c.client, group, list)
}

// ForgetOffsets deletes committed offsets of a group, and returns each partition's result. A
// share group loses those of the whole topics.
func (c *Cluster) ForgetOffsets(ctx context.Context, group string, partitions []plan.Partition) (map[plan.Partition]error, error) {
	if share, _, err := c.shareGroup(ctx, group); err != nil {
		return nil, err
	} else if share != nil {
		return c.forgetStartOffsets(ctx, group, partitions)
	}
	req := kmsg.NewPtrOffsetDeleteRequest()
	req.Group = group
	at := map[string]int{}
	for _, p := range partitions {
		if _, known := at[p.Topic]; !known {
			at[p.Topic] = len(req.Topics)
			t := kmsg.NewOffsetDeleteRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		one := kmsg.NewOffsetDeleteRequestTopicPartition()
		one.Partition = p.ID
		t := &req.Topics[at[p.Topic]]
		t.Partitions = append(t.Partitions, one)
	}
	resp, err := coordinatorretry.Request(ctx, c.client, req)
	if err == nil {
		err = ErrorOf(resp.ErrorCode, nil)
	}
	if err != nil {
		return nil, err
	}
	results := map[plan.Partition]error{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			results[plan.Partition{Topic: t.Topic, ID: p.Partition}] = ErrorOf(p.ErrorCode, nil)
		}
	}
	return results, nil
}

// GroupPartition is a partition that has a committed offset in a group, or is assigned to a member.
type GroupPartition struct {
	Partition    plan.Partition
	Current, End int64                      // the committed offset and the log end offset; -1 if unknown
	Member       *kadm.DescribedGroupMember // its owner; nil if unassigned
	Fault        error                      // why End is not known

	// The fields below are set only by GroupsPartitions.
	Empty    bool // the partition has no commit and no records
	Progress CommitProgress
	// Idle is how long the committed offset has been seen not to advance although there were
	// records to consume.
	Idle time.Duration

	// CurrentBefore and EndBefore are the values of Current and End at an earlier reading, and
	// Window is the time since that reading. Window is 0 if there was none.
	Window                   time.Duration
	CurrentBefore, EndBefore int64

	Queue *queues.Partition // set for a share group, whose Current is the start offset

	// What JudgeGroup uses besides the offsets. A client holds a GroupPartition for each committed
	// offset of the cluster, so those with equal values share them.
	history *commitHistory
	backlog *backlog // nil: unknown
}

// Lag returns the group's lag in this partition, and whether it is known. The lag is never
// negative, although End can be below Current if End was read before the commit, or if the log was
// truncated.
func (g GroupPartition) Lag() (n int64, known bool) {
	if g.Queue != nil {
		return max(g.Queue.Lag, 0), g.Queue.Lag >= 0 && g.End >= 0
	}
	return max(g.End-g.Current, 0), g.Current >= 0 && g.End >= 0
}

// Unknown returns a short code, such as "no_commit", for why the lag is not known. It returns "" if
// the lag is known.
func (g GroupPartition) Unknown() string {
	switch _, known := g.Lag(); {
	case known:
		return ""
	case g.Queue != nil && g.End >= 0 && g.Queue.Err != nil:
		return "state_unavailable"
	case g.Queue != nil && g.End >= 0:
		return "not_reported"
	case g.Current < 0:
		return "no_commit"
	case errors.Is(g.Fault, kerr.UnknownTopicOrPartition):
		return "no_such_partition"
	case errors.Is(g.Fault, kerr.TopicAuthorizationFailed):
		return "not_authorized"
	case errors.Is(g.Fault, kerr.OffsetNotAvailable): // a new leader's high watermark has not caught up
		return "offset_not_available"
	case IsUnreachable(g.Fault):
		return "leader_unreachable"
	}
	return "no_leader"
}

// LacksLeader reports whether the log end offset is unknown because the partition is offline, or its
// leader does not respond.
func (g GroupPartition) LacksLeader() bool {
	return errors.Is(g.Fault, kerr.LeaderNotAvailable) || IsUnreachable(g.Fault)
}

// GroupsPartitions returns the partitions of described groups, in order. It lists all log end offsets at
// once, after reading all committed offsets. Groups that cannot be read are in the error map.
func (c *Cluster) GroupsPartitions(ctx context.Context, described kadm.DescribedGroups) (map[string][]GroupPartition, map[string]error, error) {
	return c.PartitionsOfGroups(ctx, Descriptions{Groups: described})
}

// PartitionsOfGroups is like GroupsPartitions, but supports both classic and KIP-848 groups.
func (c *Cluster) PartitionsOfGroups(ctx context.Context, all Descriptions) (map[string][]GroupPartition, map[string]error, error) {
	of, failures := map[string][]GroupPartition{}, map[string]error{}
	fetched := c.mergedPartitionsOfGroups(ctx, all)
	for _, d := range all.Groups.Sorted() {
		if Gone(d) {
			failures[d.Group] = &NotFoundError{Kind: "group", Name: d.Group}
			continue
		}
		if all.Share[d.Group] != nil {
			continue
		}
		if list, have := fetched[d.Group]; have {
			of[d.Group] = list
			continue
		}
		committed, err := c.Committed(ctx, d.Group)
		if err = cmp.Or(d.Err, err); err != nil {
			failures[d.Group] = err
			continue
		}
		of[d.Group] = all.mergeOffsetsAndAssignments(d.Group, committed)
	}
	c.addSharePartitions(ctx, all, of, failures)
	if err := c.measureLag(ctx, of, all.Groups); err != nil {
		return nil, nil, err
	}
	return of, failures, nil
}

// MeasureLag takes partitions whose committed offset is set, and fills in their log end offset and
// their progress. Progress is measured against earlier calls with the same group names.
func (c *Cluster) MeasureLag(ctx context.Context, groups map[string][]GroupPartition) error {
	return c.measureLag(ctx, groups, nil)
}

func (c *Cluster) measureLag(ctx context.Context, groups map[string][]GroupPartition, described kadm.DescribedGroups) error {
	seen := map[plan.Partition]struct{}{}
	var requested []plan.Partition
	for _, list := range groups {
		for _, p := range list {
			seen[p.Partition] = struct{}{}
			if len(seen) > len(requested) {
				requested = append(requested, p.Partition)
			}
		}
	}
	leaders, err := c.leadersOf(ctx, requested)
	if err != nil {
		return err
	}
	ends, failed := c.offsetsAt(ctx, requested, leaders, Latest)
	for _, list := range groups {
		withEndOffsets(list, ends, failed)
	}
	if err := c.markEmpty(ctx, groups); err != nil {
		return err
	}
	c.addHistoryAndBacklog(ctx, groups, described, leaders)
	return ctx.Err()
}

// mergeOffsetsAndAssignments merges a group's committed offsets with its members' assignments.
func (d Descriptions) mergeOffsetsAndAssignments(group string, committed map[plan.Partition]int64) []GroupPartition {
	members := d.Groups[group].Members
	owners, all := map[plan.Partition]*kadm.DescribedGroupMember{}, make(plan.Assignment, len(committed))
	for i := range members {
		for _, p := range d.Assigned(group, members[i]) {
			owners[p], all[p] = &members[i], nil
		}
	}
	for p := range committed {
		all[p] = nil
	}
	list := slices.Grow([]GroupPartition(nil), len(all))
	for _, p := range all.Partitions() {
		g := GroupPartition{Partition: p, Current: -1, End: -1, Member: owners[p]}
		if at, there := committed[p]; there {
			g.Current = at
		}
		list = append(list, g)
	}
	return list
}

func partitionsIn(list []GroupPartition) []plan.Partition {
	var partitions []plan.Partition
	for _, g := range list {
		partitions = append(partitions, g.Partition)
	}
	return partitions
}

func withEndOffsets(list []GroupPartition, ends map[plan.Partition]int64, failed map[plan.Partition]error) []GroupPartition {
	for i := range list {
		g := &list[i]
		if end, known := ends[g.Partition]; known {
			g.End = end
		}
		g.Fault = failed[g.Partition]
	}
	return list
}

// TotalLag returns the sum of the known lags, which is only a lower bound if UnknownLags is not 0.
// known is false if no partition's lag is known. It is also false if the sum is 0 and some lags are
// unknown, since the group would wrongly appear to have caught up.
func TotalLag(list []GroupPartition) (total int64, known bool) {
	for _, g := range list {
		if lag, ok := g.Lag(); ok {
			total, known = total+lag, true
		}
	}
	return total, known && (total > 0 || UnknownLags(list) == 0)
}

// Readers returns, for each topic, the groups that have committed offsets for it.
func (c *Cluster) Readers(ctx context.Context) (map[string][]string, error) {
	groups, err := c.Groups(ctx)
	if err != nil {
		return nil, err
	}
	readers := map[string][]string{}
	for g, committed := range c.eachCommitted(ctx, groups) {
		if committed.err != nil {
			return nil, committed.err
		}
		addReader(readers, g.Name, committed.offsets)
	}
	return readers, nil
}
