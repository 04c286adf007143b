package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/groupconfig"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/plan"
)

// WithShareGroups returns a Cluster whose methods for groups cover share groups (KIP-932) too, with
// their start offsets as the committed offsets. Otherwise these groups are not listed or found, as
// in kafka-consumer-groups. Both Clusters use the same client and earlier readings.
func (c *Cluster) WithShareGroups() *Cluster {
	with := *c
	with.shareGroups = true
	return &with
}

// describeShareGroups describes those of the groups that were not found and are share groups.
func (c *Cluster) describeShareGroups(ctx context.Context, d Descriptions) error {
	req := kmsg.NewPtrShareGroupDescribeRequest()
	for name, g := range d.Groups {
		if c.shareGroups && Gone(g) {
			req.GroupIDs = append(req.GroupIDs, name)
		}
	}
	if len(req.GroupIDs) == 0 {
		return nil
	}
	for _, shard := range coordinatorretry.RequestSharded(ctx, c.client, req) {
		switch {
		case isUnsupported(shard.Err):
		case shard.Err != nil:
			return shard.Err
		default:
			for _, g := range shard.Resp.(*kmsg.ShareGroupDescribeResponse).Groups {
				d.addShareGroup(g, shard.Meta)
			}
		}
	}
	return nil
}

func (d Descriptions) addShareGroup(from kmsg.ShareGroupDescribeResponseGroup, coordinator kadm.BrokerDetail) {
	g := kadm.DescribedGroup{Group: from.GroupID, Coordinator: coordinator, Err: ErrorOf(from.ErrorCode, from.ErrorMessage)}
	if Gone(g) || isUnsupported(g.Err) || errors.Is(g.Err, kerr.InvalidGroupID) {
		return
	}
	share := &queues.Group{Name: g.Group, Assigned: map[string][]plan.Partition{}, Clients: map[string]string{}}
	for _, m := range from.Members {
		g.Members = append(g.Members, kadm.DescribedGroupMember{MemberID: m.MemberID, ClientID: m.ClientID, ClientHost: m.ClientHost})
		var assigned kmsg.Assignment
		for _, t := range m.Assignment.TopicPartitions {
			assigned.TopicPartitions = append(assigned.TopicPartitions, kmsg.AssignmentTopicPartition(t))
		}
		share.Assigned[m.MemberID] = partitionsOfAssignment(assigned)
		share.Clients[m.MemberID] = fmt.Sprintf("client %s at %s (member %s)", m.ClientID, strings.TrimPrefix(m.ClientHost, "/"), m.MemberID)
	}
	if g.Err == nil {
		g.State, g.ProtocolType, g.Protocol, d.Share[g.Group] = from.GroupState, queues.Type, from.Assignor, share
	}
	d.Groups[g.Group] = g
}

// shareGroup returns nil unless the name is that of a share group, and c covers those.
func (c *Cluster) shareGroup(ctx context.Context, name string) (g *queues.Group, coordinator int32, err error) {
	d := Descriptions{Groups: kadm.DescribedGroups{name: {State: "Dead"}}, Share: map[string]*queues.Group{}}
	err = c.describeShareGroups(ctx, d)
	return d.Share[name], d.Groups[name].Coordinator.NodeID, cmp.Or(err, d.Groups[name].Err)
}

// readShareConfigs reads the groups' configs from a broker, and checks their dead-letter topics.
func (c *Cluster) readShareConfigs(ctx context.Context, broker int32, groups map[string]*queues.Group) {
	if c.zkProbes.failing() { // the request would block the connection, while queues go on working
		for _, g := range groups {
			g.ConfigErr = errNoZooKeeper
		}
		return
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	ofGroup := c.configsOf(ctx, broker, kmsg.ConfigResourceTypeGroupConfig, slices.Sorted(maps.Keys(groups)))
	for name, g := range groups {
		var configs map[string]string
		configs, g.ConfigErr = ofGroup(name)
		g.SetConfigs(configs)
	}
	c.CheckDeadLetterTopics(ctx, broker, slices.Collect(maps.Values(groups))...)
}

// CheckDeadLetterTopics sets the groups' Refusal, or else their ConfigErr, from a broker's responses.
func (c *Cluster) CheckDeadLetterTopics(ctx context.Context, broker int32, groups ...*queues.Group) {
	byTopic := map[string][]*queues.Group{}
	for _, g := range groups {
		if g.DeadLetterTopic != "" {
			byTopic[g.DeadLetterTopic] = append(byTopic[g.DeadLetterTopic], g)
		}
	}
	if len(byTopic) == 0 {
		return
	}
	id := fmt.Sprint(broker)
	rules, rulesErr := c.configsOf(ctx, broker, kmsg.ConfigResourceTypeBroker, []string{id}, queues.PrefixConfig, queues.AutoCreateConfig)(id)
	ofTopic := c.configsOf(ctx, broker, kmsg.ConfigResourceTypeTopic, slices.Sorted(maps.Keys(byTopic)), groupconfig.AcceptsDeadLetters, "cleanup.policy")
	for topic, writers := range byTopic {
		configs, err := ofTopic(topic)
		if errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.InvalidTopicException) {
			err = nil
		}
		for _, g := range writers {
			if g.ConfigErr = cmp.Or(rulesErr, err); g.ConfigErr == nil {
				g.CheckDeadLetterTopic(rules, configs)
			}
		}
	}
}

// configsOf describes resources in one request, and returns a function that looks one up.
func (c *Cluster) configsOf(ctx context.Context, broker int32, kind kmsg.ConfigResourceType, resources []string, keys ...string,
) func(resource string) (map[string]string, error) {
	resp, err := DescribeConfigsRequest(kind, keys, resources...).RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(broker))})
	return func(resource string) (map[string]string, error) {
		if err != nil {
			return nil, err
		}
		configs := map[string]string{}
		for _, r := range resp.Resources {
			if r.ResourceName != resource {
				continue
			}
			if r.ErrorCode != 0 {
				return nil, ErrorOf(r.ErrorCode, r.ErrorMessage)
			}
			for _, s := range r.Configs {
				configs[s.Name] = *cmp.Or(s.Value, new(""))
			}
		}
		return configs, nil
	}
}
