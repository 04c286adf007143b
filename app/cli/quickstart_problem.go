package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/phrase"
)

// This file words the quickstart's warning about partitions that clients cannot use.

const minISRConfig = "min.insync.replicas"

// readMinISR returns min.insync.replicas of the topics that have a replica on an absent broker.
func readMinISR(ctx context.Context, broker kmsg.Requestor, view *kmsg.MetadataResponse) (map[string]int, error) {
	live := liveBrokers(view)
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, topic := range view.Topics {
		if slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(live.absent(p)) > 0 }) {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: *topic.Topic, ConfigNames: []string{minISRConfig}})
		}
	}
	if len(req.Resources) == 0 {
		return nil, nil
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	minISR := map[string]int{}
	for _, topic := range resp.Resources {
		if len(topic.Configs) != 1 || topic.Configs[0].Value == nil {
			return minISR, fmt.Errorf("topic %s: %v", topic.ResourceName, kerr.ErrorForCode(topic.ErrorCode))
		}
		if minISR[topic.ResourceName], err = strconv.Atoi(*topic.Configs[0].Value); err != nil {
			return minISR, err
		}
	}
	return minISR, nil
}

// outage counts partitions, and for each absent broker how many of them wait for it.
type outage struct {
	partitions int
	awaited    map[int]int
}

func (o *outage) add(awaited []int32) {
	o.partitions++
	if o.awaited == nil {
		o.awaited = map[int]int{}
	}
	for _, id := range awaited {
		o.awaited[int(id)]++
	}
}

func (o outage) brokers() string { return phrase.Join(slices.Sorted(maps.Keys(o.awaited)), ", ") }

// mostAwaited returns the stopped broker that most partitions wait for, or 0.
func (o outage) mostAwaited(stopped []int) (best int) {
	most := 0
	for _, id := range stopped {
		if o.awaited[id] > most {
			best = id
			most = o.awaited[id]
		}
	}
	return best
}

// outages returns the partitions without a leader, and those with too few live replicas for acks=all.
// A live replica outside the ISR counts, since it catches up without the user.
func (seen observation) outages() (total int, offline, belowMinISR outage) {
	live := liveBrokers(seen.view)
	for _, topic := range seen.view.Topics {
		for _, p := range topic.Partitions {
			total++
			absent := live.absent(p)
			switch {
			case !live.has(p.Leader):
				offline.add(live.awaitedBy(p))
			case len(absent) > 0 && len(p.Replicas)-len(absent) < seen.minISR[*topic.Topic]:
				belowMinISR.add(absent)
			}
		}
	}
	return total, offline, belowMinISR
}

// problem says which partitions are offline or below min.insync.replicas and why, or what else is not
// as expected. It is "" if all is well. restart returns the command that starts one of the
// quickstart's stopped brokers, and doctor is the command that examines its cluster.
func (seen observation) problem(stopped []int, restart func(id int) string, doctor string) string {
	if seen.view == nil {
		return fmt.Sprintf("the state of the partitions is unknown: %v", seen.late)
	}
	total, offline, belowMinISR := seen.outages()
	var parts []string
	if offline.partitions > 0 {
		parts = append(parts, fmt.Sprintf("%d of %s offline", offline.partitions, phrase.CountAs(total, "partition is", "partitions are")))
	}
	if len(offline.awaited) > 0 {
		parts[0] += ", because their in-sync replicas are on brokers that are not running: " + offline.brokers()
	}
	if belowMinISR.partitions > 0 {
		parts = append(parts, fmt.Sprintf("%d of %s writes with acks=all, because brokers are not running: %s", belowMinISR.partitions,
			phrase.CountAs(total, "partition is below "+minISRConfig+" and refuses", "partitions are below "+minISRConfig+" and refuse"), belowMinISR.brokers()))
	}
	if seen.minISRErr != nil {
		parts = append(parts, fmt.Sprintf("writes with acks=all may fail, and %s cannot be read (%v)", minISRConfig, seen.minISRErr))
	}
	if id := cmp.Or(offline.mostAwaited(stopped), belowMinISR.mostAwaited(stopped)); id != 0 {
		parts = append(parts, fmt.Sprintf("start broker %d with: %s", id, restart(id)))
	}
	if seen.late != nil {
		parts = append(parts, fmt.Sprintf("after %v, %v; '%s' looks for the cause", clusterWait, seen.late, doctor))
	}
	return strings.Join(parts, "; ")
}
