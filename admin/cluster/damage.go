package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/extension"
)

// ErrNoScrubber means that a broker has no scrubber, the background check for corrupt log segments,
// and so reports no damage.
var ErrNoScrubber = errors.New("not available: the broker is Apache Kafka or an older Barnabas release")

// damageOf returns the scrubber status that a Barnabas broker adds to a DescribeLogDirs response,
// or ErrNoScrubber if there is none.
func damageOf(resp *kmsg.DescribeLogDirsResponse) (*extension.Status, error) {
	if err := ErrorOf(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	// Brokers before 3.2 have no error code for a denied request, and return no directories
	// instead.
	if len(resp.Dirs) == 0 {
		return nil, kerr.ClusterAuthorizationFailed
	}
	status := &extension.Status{}
	switch found, err := extension.Get(&resp.UnknownTags, status); {
	case err != nil:
		return nil, err
	case !found:
		return nil, ErrNoScrubber
	}
	return status, nil
}

// Damage asks brokers for the corrupt offset ranges in their logs, and for the state of their
// scrubbers (the background checks that find such ranges).
func (c *Cluster) Damage(ctx context.Context, brokers []int32, q extension.Query) (map[int32]*extension.Status, map[int32]error) {
	return requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (*extension.Status, error) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		// request no partitions; a nil list would request all
		req.Topics = []kmsg.DescribeLogDirsRequestTopic{}
		extension.Put(&req.UnknownTags, &q)
		resp, err := req.RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(id))})
		if err != nil {
			return nil, err
		}
		return damageOf(resp)
	})
}

// DamageCommand sends brokers a command for their scrubbers, and returns the failures.
func (c *Cluster) DamageCommand(ctx context.Context, brokers []int32, command extension.Command) map[int32]error {
	_, failures := requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (none struct{}, err error) {
		req := kmsg.NewPtrAlterReplicaLogDirsRequest()
		extension.Put(&req.UnknownTags, &command)
		resp, err := req.RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(id))})
		if err != nil {
			return none, err
		}
		var result extension.CommandResult
		switch found, err := extension.Get(&resp.UnknownTags, &result); {
		case err != nil:
			return none, err
		case !found:
			return none, ErrNoScrubber
		}
		return none, ErrorOf(result.Code, &result.Message)
	})
	return failures
}

// ScrubState says whether a broker has completed a scrub, a background check of all its logs for
// corruption.
type ScrubState string

// The values of ScrubState.
const (
	ScrubComplete     ScrubState = "complete"
	ScrubNever        ScrubState = "never"
	ScrubNotAvailable ScrubState = "not_available" // the broker has no scrubber; see ErrNoScrubber
	ScrubUnknown      ScrubState = "unknown"       // the broker did not report its log directories
)

// LastScrub returns when a broker last finished checking all replicas in a log directory. If dir is
// "", it returns the oldest such time of all directories. The time is set only with ScrubComplete.
func (s *Snapshot) LastScrub(broker int32, dir string) (ScrubState, time.Time) {
	status, responded := s.Damage[broker]
	switch {
	case !responded:
		return ScrubUnknown, time.Time{}
	case status == nil:
		return ScrubNotAvailable, time.Time{}
	}
	switch ms, online := status.LastScrub(dir); {
	case !online:
		return ScrubUnknown, time.Time{}
	case ms > 0:
		return ScrubComplete, time.UnixMilli(ms)
	}
	return ScrubNever, time.Time{}
}
