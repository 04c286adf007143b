package group

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/plan"
)

// shareLeftovers is what share groups leave in a cluster. Kafka does not read group configs.
type shareLeftovers struct {
	ShareGroups      []string `json:"share_groups,omitempty"`
	StateTopic       bool     `json:"share_state_topic,omitempty"`
	DeadLetterTopics []string `json:"dead_letter_topics,omitempty"`
}

// findShareLeftovers looks for groups in these partitions of __consumer_offsets.
func findShareLeftovers(c *command.Call, s *cluster.Snapshot, partitions []int32) (left shareLeftovers, err error) {
	var names []string
	groups := map[string]string{}
	for _, t := range s.Topics {
		names = append(names, t.Name)
		for _, p := range t.Partitions {
			if t.Name == topicref.Offsets && slices.Contains(partitions, p.ID) {
				if err := readShareRecords(c, p, groups); err != nil {
					return left, fmt.Errorf("reading %s-%d: %w", t.Name, p.ID, err)
				}
			}
		}
	}
	left.ShareGroups, left.StateTopic = slices.Compact(slices.Sorted(maps.Values(groups))), slices.Contains(names, topicref.ShareState)
	if names == nil {
		return left, nil
	}
	resp, err := cluster.DescribeConfigsRequest(kmsg.ConfigResourceTypeTopic, []string{groupconfig.AcceptsDeadLetters}, names...).RequestWith(c.Ctx, c.Client)
	if err != nil {
		return left, err
	}
	for _, r := range resp.Resources {
		if err := cluster.ErrorOf(r.ErrorCode, r.ErrorMessage); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			c.Note("Topic %s was not checked for %s: %v", r.ResourceName, groupconfig.AcceptsDeadLetters, err)
		} else if len(r.Configs) > 0 && r.Configs[0].Source == kmsg.ConfigSourceDynamicTopicConfig {
			left.DeadLetterTopics = append(left.DeadLetterTopics, r.ResourceName)
		}
	}
	return left, nil
}

// readShareRecords adds the keys of share groups that have no tombstone, each with its group. A
// broker without share groups neither lists nor removes them, so the cleaner would never finish.
func readShareRecords(c *command.Call, p cluster.Partition, groups map[string]string) error {
	const fetchBytes = 4 << 20
	at := plan.Partition{Topic: topicref.Offsets, ID: p.ID}
	starts, failed, err := c.Cluster.Offsets(c.Ctx, []plan.Partition{at}, cluster.Earliest)
	if err = errors.Join(err, failed[at]); err != nil {
		return err
	}
	for from := starts[at]; ; {
		piece, err := c.Cluster.Read(c.Ctx, p.Leader, at, from, fetchBytes)
		for _, r := range piece.Records {
			key := kbin.Reader{Src: r.Key}
			if kind := key.Int16(); r.Value == nil {
				delete(groups, string(r.Key))
			} else if kind >= sharestate.FirstGroupRecord && kind <= sharestate.LastGroupRecord {
				groups[string(r.Key)] = key.String()
			}
		}
		if err != nil || piece.Next >= piece.End {
			return err
		}
		if piece.Next <= from {
			return fmt.Errorf("no records arrive from offset %d on", from)
		}
		from = piece.Next
	}
}

// removeShareLeftovers runs once no replica has a record of a share group, so no state is in use.
func removeShareLeftovers(c *command.Call, left *shareLeftovers) error {
	for _, topic := range left.DeadLetterTopics {
		if err := c.Cluster.AlterTopicConfig(c.Ctx, topic, nil, []string{groupconfig.AcceptsDeadLetters}, false); err != nil {
			return fmt.Errorf("removing %s from topic %s: %w", groupconfig.AcceptsDeadLetters, topic, err)
		}
		c.Note("Removed %s from topic %s", groupconfig.AcceptsDeadLetters, topic)
	}
	if left.DeadLetterTopics = nil; left.StateTopic {
		if err := c.Cluster.DeleteTopics(c.Ctx, []string{topicref.ShareState}); err != nil {
			c.Note("Topic %s stays, which does not harm Kafka: %v", topicref.ShareState, err)
			return nil
		}
		left.StateTopic = false
		c.Note("Deleted topic %s", topicref.ShareState)
	}
	return nil
}
