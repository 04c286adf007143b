package cluster

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
)

// ErrNoScrubber means that a broker has no scrubber, the background check for corrupt log segments,
// and so reports no damage.
var ErrNoScrubber = errors.New("not available: the broker is Apache Kafka, or lacks this feature")

// callLogDirs sends a subject that DescribeLogDirs carries. It returns the error code of the response
// as an error.
func callLogDirs[R any](ctx context.Context, via kmsg.Requestor, subject *extension.LogDirsSubject[R], q extension.LogDirsQuery) (*R, error) {
	r, resp, err := subject.Call(ctx, via, q)
	if resp != nil && resp.ErrorCode != 0 {
		return nil, ErrorOf(resp.ErrorCode, nil)
	}
	return r, err
}

// damageOf interprets the results of a call for the scrubber's status. It returns ErrNoScrubber if
// the broker sent none.
func damageOf(status *extension.StorageStatus, resp *kmsg.DescribeLogDirsResponse, err error) (*extension.StorageStatus, error) {
	switch {
	case resp == nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, ErrorOf(resp.ErrorCode, nil)
	case len(resp.Dirs) == 0:
		// Brokers before 3.2 have no error code for a denied request, and return no directories
		// instead.
		return nil, kerr.ClusterAuthorizationFailed
	case status == nil:
		return nil, cmp.Or(err, ErrNoScrubber)
	}
	return status, nil
}

// Damage asks brokers for the corrupt offset ranges in their logs, and for the state of their
// scrubbers (the background checks that find such ranges).
func (c *Cluster) Damage(ctx context.Context, brokers []int32, q extension.LogDirsQuery) (map[int32]*extension.StorageStatus, map[int32]error) {
	return requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (*extension.StorageStatus, error) {
		return damageOf(extension.DamageSubject.Call(ctx, retryOnceRequestor{c.client.Broker(int(id))}, q))
	})
}

// DamageCommand sends brokers a command for their scrubbers, and returns the failures.
func (c *Cluster) DamageCommand(ctx context.Context, brokers []int32, command extension.ScrubberCommand) map[int32]error {
	_, failures := requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (none struct{}, _ error) {
		result, _, err := extension.CommandSubject.Call(ctx, retryOnceRequestor{c.client.Broker(int(id))}, command)
		if result == nil {
			return none, cmp.Or(err, ErrNoScrubber)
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
