package cluster

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/cluster/members"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/plan"
)

// The values of ListedGroup.Type.
const (
	ClassicType  = "classic"
	ConsumerType = "consumer" // a group that uses the consumer protocol of KIP-848
)

// Descriptions holds the descriptions of classic and consumer (KIP-848) groups.
type Descriptions struct {
	Groups kadm.DescribedGroups
	// Consumer has the assignments and epochs of the KIP-848 groups, by group name. Use it for
	// their assignments: kadm can take an assignment only from a DescribeGroups response, so the
	// members in Groups may have none.
	Consumer map[string]*ConsumerGroup
	// Share has the share groups; see WithShareGroups. PartitionsOfGroups adds their configs.
	Share map[string]*queues.Group
}

// ConsumerGroup holds the details of a KIP-848 group that ConsumerGroupDescribe reports and
// DescribeGroups does not.
type ConsumerGroup struct {
	Epoch, TargetEpoch int32
	Members            map[string]ConsumerMember // by member id

	subscriptions map[string]members.Subscription // by member id
}

// ConsumerMember is a member of a ConsumerGroup.
type ConsumerMember struct {
	Epoch int32
	// Type is the member's group protocol. Members differ while a group migrates between the
	// classic and the consumer protocol. It is "" if the broker does not report it.
	Type             string
	Assigned, Target []plan.Partition // sorted
}

// Assigned returns a member's current assignment, sorted.
func (d Descriptions) Assigned(group string, m kadm.DescribedGroupMember) []plan.Partition {
	if g := d.Consumer[group]; g != nil {
		return g.Members[m.MemberID].Assigned
	}
	if g := d.Share[group]; g != nil {
		return g.Assigned[m.MemberID]
	}
	return Assigned(m)
}

// Named converts group names to ListedGroups of unknown type.
func Named(names []string) []ListedGroup {
	groups := make([]ListedGroup, len(names))
	for i, name := range names {
		groups[i].Name = name
	}
	return groups
}

// Describe describes classic and consumer (KIP-848) groups. An error that affects only one group is
// returned in that group's description.
func (c *Cluster) Describe(ctx context.Context, groups []ListedGroup) (Descriptions, error) {
	if len(groups) <= groupsPerDescribe {
		return c.describeAtOnce(ctx, groups)
	}
	all := Descriptions{Groups: make(kadm.DescribedGroups, len(groups)), Consumer: map[string]*ConsumerGroup{}, Share: map[string]*queues.Group{}}
	for some := range slices.Chunk(groups, groupsPerDescribe) {
		d, err := c.describeAtOnce(ctx, some)
		maps.Copy(all.Groups, d.Groups)
		maps.Copy(all.Consumer, d.Consumer)
		maps.Copy(all.Share, d.Share)
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

// groupsPerDescribe bounds the memory that one FindCoordinator or DescribeGroups request takes in a
// broker. The broker with the most groups may be the one that is short of memory.
const groupsPerDescribe = 1000

func (c *Cluster) describeAtOnce(ctx context.Context, groups []ListedGroup) (Descriptions, error) {
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Name
	}
	described, err := coordinatorretry.Retry(c.client, func() (kadm.DescribedGroups, error) { return c.admin.DescribeGroups(ctx, names...) })
	d := Descriptions{Groups: described, Consumer: map[string]*ConsumerGroup{}, Share: map[string]*queues.Group{}}
	var failed *kadm.ShardErrors
	if errors.As(err, &failed) && len(failed.Errs) > 0 {
		err = failed.Errs[0].Err // report the broker's error rather than kadm's wrapper
	}
	if err != nil {
		return d, err
	}
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	for _, g := range groups {
		// For a KIP-848 group, Kafka's DescribeGroups reports "not found" and Barnabas's reports a
		// classic group. Both cases need ConsumerGroupDescribe.
		if classic := described[g.Name]; Gone(classic) || g.Type != ClassicType && classic.ProtocolType == "consumer" {
			req.Groups = append(req.Groups, g.Name)
		}
	}
	if len(req.Groups) == 0 {
		return d, nil
	}
	for _, shard := range coordinatorretry.RequestSharded(ctx, c.client, req) {
		switch {
		case isUnsupported(shard.Err):
		case shard.Err != nil:
			return d, shard.Err
		default:
			for _, g := range shard.Resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
				d.add(g)
			}
		}
	}
	return d, c.describeShareGroups(ctx, d)
}

// add replaces a group's DescribeGroups result with its ConsumerGroupDescribe result, if the group
// is of ConsumerType.
func (d Descriptions) add(from kmsg.ConsumerGroupDescribeResponseGroup) {
	g := d.Groups[from.Group]
	switch err := ErrorOf(from.ErrorCode, from.ErrorMessage); {
	case errors.Is(err, kerr.GroupIDNotFound), errors.Is(err, kerr.UnsupportedVersion), errors.Is(err, kerr.InvalidGroupID):
		return
	case err != nil:
		d.Groups[from.Group] = kadm.DescribedGroup{Group: from.Group, Coordinator: g.Coordinator, Err: err}
		return
	}
	classic := map[string]kadm.DescribedGroupMember{}
	for _, m := range g.Members {
		classic[m.MemberID] = m
	}
	g.State, g.ProtocolType, g.Protocol, g.Members, g.Err, g.ErrMessage = from.State, "consumer", from.AssignorName, nil, nil, ""
	details := &ConsumerGroup{Epoch: from.Epoch, TargetEpoch: from.AssignmentEpoch, Members: map[string]ConsumerMember{}}
	details.subscriptions = map[string]members.Subscription{}
	for _, m := range from.Members {
		subscription := members.Subscription{Topics: m.SubscribedTopics}
		if m.SubscribedTopicRegex != nil {
			subscription.Regex = *m.SubscribedTopicRegex
		}
		details.subscriptions[m.MemberID] = subscription
		member := classic[m.MemberID]
		member.MemberID, member.InstanceID, member.ClientID, member.ClientHost = m.MemberID, m.InstanceID, m.ClientID, m.ClientHost
		g.Members = append(g.Members, member)
		protocol := map[int8]string{0: ClassicType, 1: ConsumerType}[m.MemberType]
		details.Members[m.MemberID] = ConsumerMember{m.MemberEpoch, protocol, partitionsOfAssignment(m.Assignment), partitionsOfAssignment(m.TargetAssignment)}
	}
	slices.SortFunc(g.Members, func(a, b kadm.DescribedGroupMember) int { return cmp.Compare(a.MemberID, b.MemberID) })
	d.Groups[from.Group], d.Consumer[from.Group] = g, details
}

func partitionsOfAssignment(a kmsg.Assignment) (list []plan.Partition) {
	for _, t := range a.TopicPartitions {
		for _, id := range t.Partitions {
			list = append(list, plan.Partition{Topic: t.Topic, ID: id})
		}
	}
	slices.SortFunc(list, plan.Partition.Compare)
	return list
}

// Await is like Describe, but retries while a group has no coordinator. Command-line tools use it.
func (c *Cluster) Await(ctx context.Context, groups []ListedGroup) (d Descriptions, err error) {
	_, err = awaitCoordinator(ctx, coordinatorTime, coordinatorPause, func() (kadm.DescribedGroups, error) {
		d, err = c.Describe(ctx, groups)
		return d.Groups, err
	})
	return d, err
}

// Reconciled reports whether the member has its target assignment at the target epoch.
func (g *ConsumerGroup) Reconciled(memberID string) bool {
	m := g.Members[memberID]
	return m.Epoch == g.TargetEpoch && slices.Equal(m.Assigned, m.Target)
}

// AssignmentText formats sorted partitions as Kafka 4's tools do: orders:0,1;payments:2.
func AssignmentText(list []plan.Partition) string {
	var topics []string
	for i, p := range list {
		if id := strconv.Itoa(int(p.ID)); i > 0 && list[i-1].Topic == p.Topic {
			topics[len(topics)-1] += "," + id
		} else {
			topics = append(topics, p.Topic+":"+id)
		}
	}
	// Sort the formatted entries as strings, not by topic: "a-b:0" precedes "a:0".
	slices.Sort(topics)
	return cmp.Or(strings.Join(topics, ";"), "-")
}
