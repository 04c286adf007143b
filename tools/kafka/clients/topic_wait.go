package clients

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
)

// awaitBroker returns when a broker responds or ctx ends. It fails only if waiting cannot help, as
// after a refused login.
func awaitBroker(ctx context.Context, cmd cli.Command, client *kgo.Client) error {
	err := connect.Wait{Stderr: cmd.Stderr, ForRecords: true}.For(ctx, client)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// awaitTopic returns when the topic exists or ctx ends. It fails at once if waiting cannot help, as
// after a refused login.
func awaitTopic(ctx context.Context, cmd cli.Command, client *kgo.Client, topic, notice string) error {
	const backoff = 100 * time.Millisecond
	reachable := connect.Wait{Stderr: cmd.Stderr, ForRecords: true}
	if err := reachable.For(ctx, client); err != nil {
		return err
	}
	for lostBroker := false; ; wait.For(ctx, backoff) {
		_, err := topicID(ctx, client, topic, client.OptValue(kgo.AllowAutoTopicCreation).(bool))
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.Is(err, kerr.UnknownTopicOrPartition) && notice != "":
			cmd.Warn(notice + topicIsMissing)
			notice = ""
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return &cli.ResponseError{Code: kerr.TopicAuthorizationFailed, Message: "Not authorized to access topics: [" + topic + "]"}
		case kerr.IsRetriable(err):
		case cluster.IsUnreachable(err) && !lostBroker: // only the wait can tell whether the broker has stopped
			lostBroker = true
			if err := reachable.For(ctx, client); err != nil {
				return err
			}
			continue
		default:
			return err
		}
		lostBroker = false
	}
}

const topicIsMissing = ", which does not exist: UNKNOWN_TOPIC_OR_PARTITION"

// noticeMissingTopic is for a client that waits for its topic by itself, in silence. create is whether
// that client lets the broker create the topic.
func noticeMissingTopic(ctx context.Context, cmd cli.Command, client kmsg.Requestor, topic string, create bool) {
	if _, err := topicID(ctx, client, topic, create); errors.Is(err, kerr.UnknownTopicOrPartition) {
		cmd.Warn("Waiting for the topic " + topic + topicIsMissing)
	}
}

// noticeInBackground runs noticeMissingTopic for a consumer, until the returned function is called.
func noticeInBackground(cmd cli.Command, client *kgo.Client, topic string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var lookup sync.WaitGroup
	lookup.Go(func() {
		noticeMissingTopic(ctx, cmd, client, topic, client.OptValue(kgo.AllowAutoTopicCreation).(bool))
	})
	return func() {
		cancel()
		lookup.Wait()
	}
}

// topicID fails unless the topic exists. The id is zero if the broker has none for the topic.
func topicID(ctx context.Context, client kmsg.Requestor, topic string, create bool) (id [16]byte, err error) {
	req := kmsg.MetadataRequest{AllowAutoTopicCreation: create, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return id, err
	}
	if len(resp.Topics) == 0 {
		return id, kerr.UnknownTopicOrPartition
	}
	return resp.Topics[0].TopicID, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}
