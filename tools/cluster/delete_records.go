package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/plan"
)

// RecordDeletion describes the deletion of the offsets in [Start, Before) from a partition whose
// log end offset is End.
type RecordDeletion struct {
	Partition          plan.Partition
	Start, Before, End int64
}

// PlanRecordDeletion computes the offset ranges that a DeleteRecords request would delete. scope
// names the partitions, as TOPIC or TOPIC:0,1. before is the position to delete up to, with the
// mode ToLatest, ToOffset or ToTime. It fails if the brokers would refuse the deletion.
func (c *Cluster) PlanRecordDeletion(ctx context.Context, scope string, before Reset) ([]RecordDeletion, error) {
	if before.Mode != ToLatest && before.Number < 0 {
		// Do not pass a negative number on: brokers would take -1 for the end of the log.
		return nil, errors.New("the offset or time is negative")
	}
	partitions, err := c.deletablePartitions(ctx, scope)
	if err != nil {
		return nil, err
	}
	// Read the log end offsets before looking up the timestamp. If all records are older than the
	// timestamp, the deletion goes up to that log end offset, and so keeps the records that arrive
	// between the two requests.
	positions := []int64{Earliest, Latest}
	if before.Mode == ToTime {
		positions = append(positions, before.Number)
	}
	var offsets [3]map[plan.Partition]int64
	for i, at := range positions {
		var failed map[plan.Partition]error
		offsets[i], failed, err = c.Offsets(ctx, partitions, at)
		if err != nil {
			return nil, err
		}
		for _, p := range partitions {
			if _, found := offsets[i][p]; failed[p] != nil || !found && at < 0 {
				return nil, fmt.Errorf("%v: %w", p, cmp.Or[error](failed[p], kerr.OffsetNotAvailable))
			}
		}
	}
	var deletions []RecordDeletion
	for _, p := range partitions {
		d := RecordDeletion{Partition: p, Start: offsets[0][p], Before: offsets[1][p], End: offsets[1][p]}
		if at, found := offsets[2][p]; found {
			d.Before = min(at, d.End)
		} else if before.Mode == ToOffset {
			d.Before = before.Number
		}
		if d.Before > d.End {
			return nil, fmt.Errorf("offset %d is beyond the end of %v, which is %d", d.Before, p, d.End)
		}
		d.Before = max(d.Before, d.Start)
		deletions = append(deletions, d)
	}
	return deletions, nil
}

func (c *Cluster) deletablePartitions(ctx context.Context, scope string) ([]plan.Partition, error) {
	topic, _, _ := strings.Cut(scope, ":")
	if IsInternal(topic) {
		return nil, fmt.Errorf("brokers do not delete records of the internal topic %s", topic)
	}
	all, err := c.Scope(ctx, []string{topic})
	if err != nil {
		return nil, err
	}
	partitions, err := c.Scope(ctx, []string{scope})
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if _, found := slices.BinarySearchFunc(all, p, plan.Partition.Compare); !found {
			return nil, &NotFoundError{Kind: "partition", Name: p.String()}
		}
	}
	// Ignore the error: deleting records does not need the DescribeConfigs permission, and the
	// brokers check the config too.
	configs, _ := c.TopicConfig(ctx, topic)
	for _, s := range configs {
		if s.Name == "cleanup.policy" && s.Value != nil && !strings.Contains(*s.Value, "delete") {
			return nil, fmt.Errorf("topic %s has cleanup.policy=%s: brokers delete records only if it includes delete", topic, *s.Value)
		}
	}
	return partitions, nil
}

// DeletionWarnings names the groups that have not consumed all the records to be deleted.
func (c *Cluster) DeletionWarnings(ctx context.Context, deletions []RecordDeletion) (warnings []string) {
	c = c.WithShareGroups()
	groups, err := c.Groups(ctx)
	if err != nil {
		return []string{"Could not list the consumer groups: " + err.Error() + "."}
	}
	if offline, err := c.OfflineCoordinators(ctx); err != nil || offline > 0 {
		warnings = append(warnings, "Not all consumer groups could be checked: "+cmp.Or(err, ErrGroupsMissing).Error()+".")
	}
	for g, committed := range c.eachCommitted(ctx, groups) {
		if committed.err != nil {
			warnings = append(warnings, fmt.Sprintf("Could not read the offsets of group %s: %v.", g.Name, committed.err))
		}
		var unread int64
		for _, d := range deletions {
			if at, ok := committed.offsets[d.Partition]; ok {
				unread += max(0, d.Before-max(at, d.Start))
			}
		}
		if unread > 0 && g.Type == queues.Type {
			warnings = append(warnings, fmt.Sprintf("Share group %s has not finished up to %d of these offsets, and skips them without dead letters.", g.Name, unread))
		} else if unread > 0 {
			warnings = append(warnings, fmt.Sprintf("Group %s has not consumed %d of these offsets, and continues by its auto.offset.reset.", g.Name, unread))
		}
	}
	return warnings
}

// DeleteRecords deletes the records below an offset of each partition, and returns each partition's
// low watermark or error.
func (c *Cluster) DeleteRecords(
	ctx context.Context, before map[plan.Partition]int64,
) (marks map[plan.Partition]int64, failed map[plan.Partition]error, err error) {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = TimeoutMs
	at := map[string]int{}
	for _, p := range PartitionsOf(before) {
		if _, known := at[p.Topic]; !known {
			at[p.Topic] = len(req.Topics)
			t := kmsg.NewDeleteRecordsRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		r := kmsg.NewDeleteRecordsRequestTopicPartition()
		r.Partition, r.Offset = p.ID, before[p]
		req.Topics[at[p.Topic]].Partitions = append(req.Topics[at[p.Topic]].Partitions, r)
	}
	marks, failed = map[plan.Partition]int64{}, map[plan.Partition]error{}
	var shards []kgo.ResponseShard
	for some := range slices.Chunk(req.Topics, apis.MaxUnknownTopics) {
		portion := *req
		portion.Topics = some
		shards = append(shards, c.client.RequestSharded(ctx, &portion)...)
	}
	for _, shard := range shards {
		if shard.Err != nil {
			requested, ok := shard.Req.(*kmsg.DeleteRecordsRequest)
			if !ok {
				return nil, nil, shard.Err
			}
			// The request to this broker failed, so it is unknown whether the records were deleted.
			for _, t := range requested.Topics {
				for _, p := range t.Partitions {
					failed[plan.Partition{Topic: t.Topic, ID: p.Partition}] = shard.Err
				}
			}
			continue
		}
		for _, t := range shard.Resp.(*kmsg.DeleteRecordsResponse).Topics {
			for _, p := range t.Partitions {
				key := plan.Partition{Topic: t.Topic, ID: p.Partition}
				if err := ErrorOf(p.ErrorCode, nil); err != nil {
					failed[key] = err
				} else {
					marks[key] = p.LowWatermark
				}
			}
		}
	}
	c.explainTimeouts(ctx, failed)
	return marks, failed, nil
}

// explainTimeouts says what a leader's timeout means. It deletes first, and then waits until every live
// replica has fetched its new log start offset.
func (c *Cluster) explainTimeouts(ctx context.Context, failed map[plan.Partition]error) {
	moves := sync.OnceValue(func() Moves {
		moves, _ := c.Moves(ctx) // only a hint
		return moves
	})
	for p, err := range failed {
		refusal, ok := errors.AsType[*ResponseError](err)
		if !ok || refusal.Code != kerr.RequestTimedOut {
			continue
		}
		cause := "a follower is behind"
		if _, moving := moves()[p]; moving {
			cause = "the partition is being reassigned"
		}
		refusal.Message = fmt.Sprintf("%s The leader has deleted the records, but %s: a replica may keep them until it catches up.",
			refusal.Code.Description, cause)
	}
}
