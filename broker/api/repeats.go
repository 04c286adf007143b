package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate/admin"
)

// maxRepeats limits how often a request may repeat an entry with a large result. Kafka describes
// every repetition, so a request of kilobytes can ask for gigabytes.
const maxRepeats = 16

var errRepeats = fmt.Errorf("the request repeats an entry more than %d times", maxRepeats)

// repeatsTooOften reports whether a request names the same group, resource, transactional id or
// partition more than maxRepeats times.
func repeatsTooOften(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.OffsetFetchRequest:
		return exceedsMaxRepeats(req.Groups, func(g kmsg.OffsetFetchRequestGroup) string { return g.Group })
	case *kmsg.DescribeGroupsRequest:
		return exceedsMaxRepeats(req.Groups, identity)
	case *kmsg.ShareGroupDescribeRequest:
		return exceedsMaxRepeats(req.GroupIDs, identity)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		return exceedsMaxRepeats(req.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID }) ||
			slices.ContainsFunc(req.Groups, repeatsShareOffsets)
	case *kmsg.DescribeConfigsRequest:
		return exceedsMaxRepeats(req.Resources, normalizedResource)
	case *kmsg.DescribeTransactionsRequest:
		return exceedsMaxRepeats(req.TransactionalIDs, identity)
	case *kmsg.DescribeProducersRequest:
		requested := map[string][]int32{}
		for _, t := range req.Topics {
			requested[t.Topic] = append(requested[t.Topic], t.Partitions...)
		}
		return repeatsPartitions(requested)
	}
	return false
}

func repeatsShareOffsets(group kmsg.DescribeShareGroupOffsetsRequestGroup) bool {
	requested := map[string][]int32{}
	for _, t := range group.Topics {
		requested[t.Topic] = append(requested[t.Topic], t.Partitions...)
	}
	return repeatsPartitions(requested)
}

func repeatsPartitions(byTopic map[string][]int32) bool {
	for _, partitions := range byTopic {
		if exceedsMaxRepeats(partitions, identity) {
			return true
		}
	}
	return false
}

func exceedsMaxRepeats[T any, K comparable](requested []T, key func(T) K) bool {
	times := map[K]int{}
	return slices.ContainsFunc(requested, func(item T) bool {
		k := key(item)
		times[k]++
		return times[k] > maxRepeats
	})
}

func identity[T any](v T) T { return v }

// normalizedResource returns a resource in a form that is equal for all spellings of the same
// broker id.
func normalizedResource(r kmsg.DescribeConfigsRequestResource) admin.Resource {
	if r.ResourceType != kmsg.ConfigResourceTypeTopic {
		r.ResourceName = strings.TrimLeft(r.ResourceName, "+-0")
	}
	return admin.Resource{Type: admin.ResourceType(r.ResourceType), Name: r.ResourceName}
}
