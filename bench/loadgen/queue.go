package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	strict     = fs.Int("strict", 0, "queue: fetch at most this many records; 0 is the client's default of 500, in whole batches")
	fetchBytes = fs.Int("fetch", 50<<20, "queue: fetch.max.bytes")
	shareGroup = fs.String("group", "", "queue: the share group; by default a new one")
)

// queue accepts a backlog with n members of a share group, for dur or until it has had bytes. It
// prints READY once all have their partitions.
func queue() {
	name, admin := cmp.Or(*shareGroup, fmt.Sprint("queue-", time.Now().UnixNano())), client()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}},
	}}
	resp, err := req.RequestWith(context.Background(), admin)
	check(err)
	check(kerr.ErrorForCode(resp.Resources[0].ErrorCode))

	var failed, accepted atomic.Int64
	options := []kgo.Opt{kgo.ShareGroup(name), kgo.ConsumeTopics(*topic), kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.FetchMaxBytes(int32(*fetchBytes)), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, r := range results {
				if r.Err != nil {
					failed.Add(1)
				}
			}
		})}
	if *strict > 0 {
		options = append(options, kgo.ShareMaxRecords(int32(*strict)), kgo.ShareMaxRecordsStrict())
	}
	members := make([]*kgo.Client, *n)
	for i := range members {
		members[i] = client(options...)
	}
	awaitShares(admin, name)
	fmt.Println("READY")

	cpuBefore = cpu(syscall.RUSAGE_SELF)
	ctx, stop := context.WithTimeout(context.Background(), *dur)
	defer stop()
	began, counts, gaps := time.Now(), make([]int, *n), make([]time.Duration, *n)
	var running sync.WaitGroup
	for i, member := range members {
		running.Go(func() {
			for last := began; ctx.Err() == nil; {
				got := member.PollFetches(ctx).NumRecords() // which accepts the records of the previous poll
				if gaps[i] = max(gaps[i], time.Since(last)); got > 0 {
					last, counts[i] = time.Now(), counts[i]+got
				}
				if accepted.Add(int64(got))*int64(*size) >= *total {
					stop()
				}
			}
		})
	}
	running.Wait()
	seconds, records := time.Since(began).Seconds(), float64(accepted.Load())
	out(map[string]any{
		"seconds": seconds, "records_s": records / seconds, "gb": records * float64(*size) / 1e9, "errors": failed.Load(),
		"least_share": float64(slices.Min(counts)) * float64(*n) / max(records, 1), "gap_ms": slices.Max(gaps).Milliseconds(),
	})
	for _, member := range members {
		running.Go(member.Close)
	}
	running.Wait()
}

func awaitShares(admin *kgo.Client, name string) {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{name}}).RequestWith(context.Background(), admin)
		if err != nil || len(resp.Groups) == 0 {
			continue
		}
		g := resp.Groups[0]
		if len(g.Members) == *n && !slices.ContainsFunc(g.Members, func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
			return m.MemberEpoch != g.GroupEpoch || len(m.Assignment.TopicPartitions) == 0
		}) {
			time.Sleep(300 * time.Millisecond) // for their first fetches
			return
		}
	}
	die("the members of %s have no stable assignment", name)
}
