package demo

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
)

// The groups' commits would fill a segment of __consumer_offsets for days before compaction could
// remove any. So that topic has a short segment.ms while the demo runs. The value is unusual, so that
// an override that a killed demo has left can be told from a user's.
const (
	offsetsTopic     = "__consumer_offsets"
	offsetsSegmentMs = "120001"
)

// shortenOffsetsRoll waits for the topic, which is new in a new cluster.
func shortenOffsetsRoll(ctx context.Context, admin *kadm.Client) error {
	for {
		err := alterOffsetsRoll(ctx, admin, kadm.SetConfig)
		if !kerr.IsRetriable(err) || !wait.For(ctx, retryPause) {
			return err
		}
	}
}

// alterOffsetsRoll sets or deletes the demo's override, unless the topic has one of the user.
func alterOffsetsRoll(ctx context.Context, admin *kadm.Client, op kadm.IncrementalOp) error {
	described, err := admin.DescribeTopicConfigs(ctx, offsetsTopic)
	if err != nil {
		return err
	}
	topic, err := described.On(offsetsTopic, func(r *kadm.ResourceConfig) error { return r.Err })
	if err != nil {
		return err
	}
	for _, c := range topic.Configs {
		if c.Key == "segment.ms" && c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.MaybeValue() != offsetsSegmentMs {
			return nil
		}
	}
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: op, Name: "segment.ms", Value: new(offsetsSegmentMs)}}, offsetsTopic)
	if err != nil {
		return err
	}
	_, err = altered.On(offsetsTopic, func(r *kadm.AlterConfigsResponse) error { return r.Err })
	return err
}
