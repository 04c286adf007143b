package groups

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
)

// retry repeats a request while its coordinator is not ready, until the command's timeout.
func (s shareTool) retry(request func() error) error {
	for {
		err := request()
		if !errors.Is(err, kerr.CoordinatorNotAvailable) && !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			return err
		}
		if !wait.For(s.ctx, 250*time.Millisecond) {
			return err
		}
	}
}

type shareOffset = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition

// offsets reads the start offsets of groups. Groups that cannot be read are in failed.
func (s shareTool) offsets(groups []string) (of map[string]map[plan.Partition]shareOffset, failed map[string]error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{}
	for _, group := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group})
	}
	of, failed = map[string]map[plan.Partition]shareOffset{}, map[string]error{}
	for _, shard := range coordinatorretry.RequestSharded(s.ctx, s.client, req) {
		if shard.Err != nil {
			for _, g := range shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
				failed[g.GroupID] = shard.Err
			}
			continue
		}
		for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			failed[g.GroupID] = cli.CheckResponse(g.ErrorCode, g.ErrorMessage)
			of[g.GroupID] = map[plan.Partition]shareOffset{}
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					of[g.GroupID][plan.Partition{Topic: t.Topic, ID: p.Partition}] = p
				}
			}
		}
	}
	return of, failed
}

func (s shareTool) reset(group string) error {
	switch described, err := s.descriptions([]string{group}); {
	case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
		fmt.Fprintln(s.cmd.Stderr, cli.ExplainNoShareGroups(err))
		return cli.ErrFailed
	case len(described[group].Members) > 0:
		fmt.Fprintf(s.cmd.Stderr, "Share group '%s' is not empty.\n", group)
		return cli.ErrFailed
	}
	to, err := s.newOffsets(group)
	if err == nil && s.set.Has("execute") && len(to) > 0 {
		err = s.retry(func() error { return s.cluster.SetStartOffsets(s.ctx, group, to) })
	}
	if err != nil { // Kafka's tool does not put the class before this message
		if cli.FromBroker(err) {
			return &cli.Exception{Class: cli.ExceptionClass(err), Reason: err.Error()}
		}
		return err
	}
	if s.set.Has("export") || len(to) == 0 {
		fmt.Fprintln(s.cmd.Stdout, exportedOffsets(map[string]map[plan.Partition]int64{group: to}, true))
		if s.lacksPlan(to) {
			return cli.ErrIncomplete
		}
		return nil
	}
	var rows [][]string
	for _, p := range cluster.PartitionsOf(to) {
		rows = append(rows, []string{group, p.Topic, strconv.Itoa(int(p.ID)), strconv.FormatInt(to[p], 10)})
	}
	s.printTable([]column{{"GROUP", 15, true, true}, {"TOPIC", 15, true, true}, {"PARTITION", 10, false, true}, {"NEW-OFFSET", 0, false, true}}, rows, "")
	return nil
}

func (s shareTool) newOffsets(group string) (map[plan.Partition]int64, error) {
	file, badFile := resetFile(s.set, group)
	of, failed := s.offsets([]string{group})
	if err := cmp.Or(badFile, failed[group]); err != nil {
		return nil, err
	}
	offsets := of[group]
	current := map[plan.Partition]int64{}
	for p, o := range offsets {
		if current[p] = o.StartOffset; o.ErrorCode != 0 {
			current[p] = -1
		}
	}
	to, err := s.offsetsAfterReset(s.cluster.NewResets(), group, current, file[group])
	for _, p := range cluster.PartitionsOf(to) {
		if o := offsets[p]; to[p] < 0 { // by --to-current; the log end offset would skip records
			return nil, fmt.Errorf("the start offset of %v is unknown: %w", p,
				cmp.Or(cli.CheckResponse(o.ErrorCode, o.ErrorMessage), errors.New("no member has fetched from it")))
		}
	}
	return to, err
}

func (s shareTool) deleteOffsets(group string) error {
	req, failed := kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}, map[string]error{}
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(s.set.Values("topic")))) {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
		failed[topic] = errors.New("the response does not have this topic")
	}
	err := s.retry(func() error {
		resp, err := coordinatorretry.Request(s.ctx, s.client, &req)
		if err != nil {
			return cli.ExplainNoShareGroups(err)
		}
		for _, t := range resp.Topics {
			failed[t.Topic] = cli.CheckResponse(t.ErrorCode, t.ErrorMessage)
		}
		return cli.CheckResponse(resp.ErrorCode, resp.ErrorMessage)
	})
	if err != nil {
		groupError(s.cmd, err.Error())
	}
	var rows [][]string
	var failures []error
	for _, t := range req.Topics {
		status := "Successful"
		if failure := cmp.Or(err, failed[t.Topic]); failure != nil {
			status = "Error: " + failure.Error()
			failures = append(failures, failure)
		}
		rows = append(rows, []string{t.Topic, status})
	}
	s.printTable([]column{{"TOPIC", 15, true, true}, {"STATUS", 0, false, true}}, rows, "")
	return deletionResult(failures...)
}
