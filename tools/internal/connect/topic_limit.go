package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin/cluster"
)

// errLimitNotRequested marks a lookup that has ended before DescribeConfigs.
var errLimitNotRequested = errors.New("the topic's config was not requested")

// TopicLimit has the topic configs that decide whether a batch is too large.
type TopicLimit struct {
	MaxMessageBytes int32
	recompresses    bool
	oldFormat       bool // before 0.11
}

// batchBytes leaves room for what the broker adds: compression enlarges incompressible records, and the
// old message formats have a checksum for each record.
func (l TopicLimit) batchBytes() int32 {
	const framing = 64
	switch {
	case l.oldFormat:
		return l.MaxMessageBytes / 2
	case l.recompresses:
		return l.MaxMessageBytes - l.MaxMessageBytes/32 - framing
	}
	return l.MaxMessageBytes
}

// ReadTopicLimit returns kerr.TopicAuthorizationFailed without a request that ACLs would deny, since the
// broker would report that client.
func ReadTopicLimit(ctx context.Context, client *kgo.Client, topic string) (TopicLimit, error) {
	if err := mayDescribeConfigs(ctx, client, topic); err != nil {
		return TopicLimit{}, fmt.Errorf("%w: %w", errLimitNotRequested, err)
	}
	configs, err := cluster.New(client).TopicConfig(ctx, topic)
	if err != nil {
		return TopicLimit{}, err
	}
	values := map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	limit, err := strconv.ParseInt(values["max.message.bytes"], 10, 32)
	codec := cmp.Or(values["compression.type"], "producer")
	format := values["message.format.version"]
	return TopicLimit{
		MaxMessageBytes: int32(limit),
		recompresses:    codec != "producer" && codec != "uncompressed",
		oldFormat:       strings.HasPrefix(format, "0.") && !strings.HasPrefix(format, "0.11"),
	}, err
}

func mayDescribeConfigs(ctx context.Context, client *kgo.Client, topic string) error {
	req := kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errors.New("the response lacks the topic")
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		return err
	}
	allowed := resp.Topics[0].AuthorizedOperations // negative if the broker is too old to report them
	if allowed >= 0 && allowed&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}
