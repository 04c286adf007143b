package roundtrip

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Contents returns a sorted line for each topic, override, ACL and quota.
func (c Cluster) Contents(t require.TestingT) (lines []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	admin := kadm.NewClient(c.Client)
	var names []string
	for _, topic := range c.topics(ctx, t) {
		require.NotEmpty(t, topic.Partitions)
		names = append(names, *topic.Topic)
		lines = append(lines, fmt.Sprintf("topic %s %dx%d", *topic.Topic, len(topic.Partitions), len(topic.Partitions[0].Replicas)))
	}
	described, err := admin.DescribeTopicConfigs(ctx, names...)
	require.NoError(t, err)
	for _, topic := range described {
		for _, config := range topic.Configs {
			if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
				lines = append(lines, fmt.Sprintf("config %s %s=%s", topic.Name, config.Key, config.MaybeValue()))
			}
		}
	}
	acls, err := (&kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}).RequestWith(ctx, c.Client)
	require.NoError(t, err)
	for _, r := range acls.Resources {
		for _, a := range r.ACLs {
			lines = append(lines, fmt.Sprintf("acl %s %s %s %s %s %s %s", r.ResourceType, r.ResourcePatternType, r.ResourceName,
				a.PermissionType, a.Principal, a.Operation, a.Host))
		}
	}
	quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
	require.NoError(t, err)
	for _, q := range quotas {
		for _, v := range q.Values {
			lines = append(lines, fmt.Sprintf("quota %s %s=%v", entityText(q.Entity), v.Key, v.Value))
		}
	}
	slices.Sort(lines)
	return lines
}

// topics bypasses the client's cache.
func (c Cluster) topics(ctx context.Context, t require.TestingT) []kmsg.MetadataResponseTopic {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.Client.SeedBrokers()[0])
	require.NoError(t, err)
	return slices.DeleteFunc(resp.Topics, func(topic kmsg.MetadataResponseTopic) bool { return topic.IsInternal })
}

// Empty deletes all topics, ACLs and quotas.
func (c Cluster) Empty(t *testing.T) {
	admin := kadm.NewClient(c.Client)
	admin.SetTimeoutMillis(60_000)
	var names []string
	for _, topic := range c.topics(t.Context(), t) {
		names = append(names, *topic.Topic)
	}
	deleted, err := admin.DeleteTopics(t.Context(), names...)
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	_, err = (&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}},
	}).RequestWith(t.Context(), c.Client)
	require.NoError(t, err)
	quotas, err := admin.DescribeClientQuotas(t.Context(), false, nil)
	require.NoError(t, err)
	for _, q := range quotas {
		for _, v := range q.Values {
			c.alterQuota(t, q.Entity, kadm.AlterClientQuotaOp{Key: v.Key, Remove: true})
		}
	}
	eventually(t, func(collect *assert.CollectT) {
		assert.Empty(collect, c.Contents(collect))
		if len(names) == 0 {
			return
		}
		// A name stays taken until its deletion is complete.
		validated, err := admin.ValidateCreateTopics(t.Context(), 1, 1, nil, names...)
		require.NoError(collect, err)
		assert.NotErrorIs(collect, validated.Error(), kerr.TopicAlreadyExists)
	})
}
