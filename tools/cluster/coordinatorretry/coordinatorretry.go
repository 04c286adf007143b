// Package coordinatorretry repeats requests for group and transaction coordinators after a failed
// lookup.
//
// kgo sends FindCoordinator to any broker, also to a bootstrap server that is down. It retries after a
// refused connection, but not if the server's name does not resolve, which is how a stopped container
// or pod appears. Each attempt here turns to another broker.
package coordinatorretry

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Retry calls request, which uses client, and repeats it while the lookup may have failed.
func Retry[T any](client *kgo.Client, request func() (T, error)) (T, error) {
	for left := len(client.SeedBrokers()); ; left-- {
		result, err := request()
		if left == 0 || !lookupMayHaveFailed(err) {
			return result, err
		}
	}
}

// Request is req.RequestWith with Retry.
func Request[Response kmsg.Response](ctx context.Context, client *kgo.Client, req interface {
	RequestWith(context.Context, kmsg.Requestor) (Response, error)
}) (Response, error) {
	return Retry(client, func() (Response, error) { return req.RequestWith(ctx, client) })
}

// RequestSharded is client.RequestSharded with Retry. It repeats all shards, so req must change nothing.
func RequestSharded(ctx context.Context, client *kgo.Client, req kmsg.Request) []kgo.ResponseShard {
	shards, _ := Retry(client, func() ([]kgo.ResponseShard, error) { // the shards have the error
		shards := client.RequestSharded(ctx, req)
		unsent := slices.IndexFunc(shards, func(s kgo.ResponseShard) bool { return s.Meta.NodeID < 0 && s.Err != nil })
		if unsent < 0 {
			return shards, nil
		}
		return shards, shards[unsent].Err
	})
	return shards
}

// Commit commits offsets with Retry, and returns the first error of a partition.
func Commit(ctx context.Context, client *kgo.Client, group string, offsets kadm.Offsets) error {
	resp, err := Retry(client, func() (kadm.OffsetResponses, error) { return kadm.NewClient(client).CommitOffsets(ctx, group, offsets) })
	if err != nil {
		return err
	}
	return resp.Error()
}

// lookupMayHaveFailed reports a failed connection attempt, unless it is known to be the coordinator's.
func lookupMayHaveFailed(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		first := shards.Errs[0]
		return first.Broker.NodeID < 0 && lookupMayHaveFailed(first.Err)
	}
	network, ok := errors.AsType[*net.OpError](err)
	return ok && network.Op == "dial" || IsUnlisted(err)
}

// IsUnlisted reports that the coordinator has left the cluster during its lookup. kgo does not export
// that error.
func IsUnlisted(err error) bool {
	return err != nil && strings.Contains(err.Error(), "did not reply with that broker in the broker list")
}
