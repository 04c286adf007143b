package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/plan"
)

// addSharePartitions reads the partitions and configs of the share groups, from all coordinators at once.
func (c *Cluster) addSharePartitions(ctx context.Context, all Descriptions, of map[string][]GroupPartition, failures map[string]error) {
	byCoordinator := map[int32]map[string]*queues.Group{}
	for name, g := range all.Share {
		id := all.Groups[name].Coordinator.NodeID
		if byCoordinator[id] == nil {
			byCoordinator[id] = map[string]*queues.Group{}
		}
		byCoordinator[id][name] = g
	}
	var mu sync.Mutex
	var readers sync.WaitGroup
	for id, groups := range byCoordinator {
		readers.Go(func() {
			c.readShareConfigs(ctx, id, groups)
			found, failed := c.sharePartitions(ctx, id, groups)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(of, found)
			maps.Copy(failures, failed)
		})
	}
	readers.Wait()
}

// sharePartitions asks the coordinator directly, since kgo drops tagged fields when it routes a request.
func (c *Cluster) sharePartitions(ctx context.Context, coordinator int32, groups map[string]*queues.Group) (map[string][]GroupPartition, map[string]error) {
	if len(groups) == 0 {
		return nil, nil
	}
	of, failures := map[string][]GroupPartition{}, map[string]error{}
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	sharestate.RequestStatus(req)
	for name := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	resp, err := req.RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(coordinator))})
	for name := range groups {
		failures[name] = cmp.Or(err, errors.New("the response lacks the group"))
	}
	if err != nil {
		return nil, failures
	}
	for _, g := range resp.Groups {
		if failures[g.GroupID] = ErrorOf(g.ErrorCode, g.ErrorMessage); g.ErrorCode != 0 || groups[g.GroupID] == nil {
			continue
		}
		var list []GroupPartition
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				q := &queues.Partition{Group: groups[g.GroupID], Lag: p.Lag, Status: sharestate.StatusOf(&p), Err: ErrorOf(p.ErrorCode, p.ErrorMessage)}
				q.StallMs = c.GroupStallTime.Milliseconds()
				switch s := q.Status; {
				case q.Err != nil || resp.Version < 1:
					q.Lag = -1
				case s != nil && !s.Missing && (q.Lag >= 0 || s.End == s.LogStart):
					// The start offset passes deleted records only when a member fetches.
					q.Lag = max(0, min(q.Lag, s.End-s.LogStart))
				}
				list = append(list, GroupPartition{Partition: plan.Partition{Topic: t.Topic, ID: p.Partition}, Current: p.StartOffset, End: -1, Queue: q})
			}
		}
		slices.SortFunc(list, func(a, b GroupPartition) int { return a.Partition.Compare(b.Partition) })
		of[g.GroupID] = list
		delete(failures, g.GroupID)
	}
	return of, failures
}

// startOffsets returns those of a share group, and none for any other name.
func (c *Cluster) startOffsets(ctx context.Context, name string) (map[plan.Partition]int64, error) {
	offsets := map[plan.Partition]int64{}
	g, coordinator, err := c.shareGroup(ctx, name)
	if g == nil {
		return offsets, err
	}
	of, failures := c.sharePartitions(ctx, coordinator, map[string]*queues.Group{name: g})
	for _, p := range of[name] {
		if p.Current >= 0 {
			offsets[p.Partition] = p.Current
		} else if p.Queue.Err != nil {
			// Without the state topic there are no offsets, and only a reset or a deletion helps.
			if _, failed, _ := c.Replicas(ctx, []string{sharestate.Topic}); errors.Is(failed[sharestate.Topic], kerr.UnknownTopicOrPartition) {
				break
			}
			return nil, fmt.Errorf("%v: %w", p.Partition, p.Queue.Err)
		}
	}
	return offsets, failures[name]
}

// SetStartOffsets resets partitions of a share group without members, and creates it if needed.
func (c *Cluster) SetStartOffsets(ctx context.Context, group string, offsets map[plan.Partition]int64) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for _, p := range PartitionsOf(offsets) {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
			req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p.ID, StartOffset: offsets[p]})
	}
	var resp *kmsg.AlterShareGroupOffsetsResponse
	err := c.changeShareGroup(ctx, group, func() (err error) {
		if resp, err = coordinatorretry.Request(ctx, c.client, req); err != nil {
			return err
		}
		return ErrorOf(resp.ErrorCode, resp.ErrorMessage)
	})
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				err = errors.Join(err, fmt.Errorf("partition %s-%d was not reset: %w", t.Topic, p.Partition, ErrorOf(p.ErrorCode, p.ErrorMessage)))
			}
		}
	}
	return err
}

// ForgetExhausted removes records of a share group from those that wait for a redrive. sent is how
// many of them were not skipped.
func (c *Cluster) ForgetExhausted(ctx context.Context, group string, p plan.Partition, handled sharestate.Span, sent int64) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	sharestate.RequestForget(req, p.Topic, p.ID, handled, sent)
	return c.changeShareGroup(ctx, group, func() error {
		resp, err := coordinatorretry.Request(ctx, c.client, req)
		if err != nil {
			return err
		}
		return ErrorOf(resp.ErrorCode, resp.ErrorMessage)
	})
}

// forgetStartOffsets deletes a share group's state of the partitions' whole topics.
func (c *Cluster) forgetStartOffsets(ctx context.Context, group string, partitions []plan.Partition) (map[plan.Partition]error, error) {
	req, results := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}, map[plan.Partition]error{}
	byTopic := map[string][]plan.Partition{}
	for _, p := range partitions {
		if byTopic[p.Topic] = append(byTopic[p.Topic], p); len(byTopic[p.Topic]) == 1 {
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: p.Topic})
		}
	}
	return results, c.changeShareGroup(ctx, group, func() error {
		resp, err := coordinatorretry.Request(ctx, c.client, req)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range byTopic[t.Topic] {
				results[p] = ErrorOf(t.ErrorCode, t.ErrorMessage)
			}
		}
		return ErrorOf(resp.ErrorCode, resp.ErrorMessage)
	})
}

// changeShareGroup repeats a request while a coordinator moves or loads, which kgo does not do for these.
func (c *Cluster) changeShareGroup(ctx context.Context, group string, request func() error) error {
	for until := time.Now().Add(coordinatorTime); ; {
		err := request()
		if isUnsupported(err) {
			return errors.New("the brokers do not serve share groups: group.coordinator.rebalance.protocols must include share")
		}
		if !kerr.IsRetriable(err) || time.Now().After(until) || !wait.For(ctx, coordinatorPause) {
			return err
		}
		_, _, _ = c.WithShareGroups().shareGroup(ctx, group) // makes kgo look the coordinator up again
	}
}
