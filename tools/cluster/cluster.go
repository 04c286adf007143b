package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster/requestfailure"
)

// Cluster sends admin requests to brokers through a client. The caller closes the client.
type Cluster struct {
	client *kgo.Client
	admin  *kadm.Client

	// StallTime is how long a reassignment may make no progress before it is reported as stalled.
	// If it is changed from the default and GroupStallTime is 0, it applies to consumer groups too.
	// Set both fields before calling any method.
	StallTime time.Duration
	// GroupStallTime is how long a consumer group may make no progress before it is reported as
	// stalled. If it is 0, the limit is derived from each group's usual commit interval.
	GroupStallTime time.Duration
	// SkipReplicaSizes makes a snapshot describe log directories without listing their replicas, except
	// those with a recopy. On a broker with many partitions, that list is the largest response of a snapshot.
	SkipReplicaSizes bool
	// AllTopicConfigs makes a snapshot read all topic configs, not only those that the health
	// checks need.
	AllTopicConfigs bool

	shareGroups  bool            // see WithShareGroups
	configTopics map[string]bool // see WithConfigsOf; nil stands for all topics

	// The fields below are pointers, so that the copies of a Cluster share them.
	zkProbes           *znodeReadProbes
	ensemble           *ensemble
	groupReadings      *groupReadingHistory
	addresses          *brokerAddressCache
	consumerRecordScan *consumerRecordScanProgress
	idleGroups         *idleGroupSource // see WithIdleGroups

	watermarks    *stuckPartitionCache
	noneHangingAt *atomic.Pointer[time.Time] // when a quick snapshot last found no hanging transaction
}

// New returns a Cluster that sends its requests through client.
func New(client *kgo.Client) *Cluster {
	return &Cluster{
		client: client, admin: kadm.NewClient(client), StallTime: DefaultStallTime,
		zkProbes: &znodeReadProbes{}, ensemble: &ensemble{}, groupReadings: newReadings(), addresses: &brokerAddressCache{},
		consumerRecordScan: &consumerRecordScanProgress{recordFreeUpTo: map[Replica]int64{}}, watermarks: &stuckPartitionCache{},
		noneHangingAt: &atomic.Pointer[time.Time]{},
	}
}

// ID returns the cluster id, or "" for brokers before Kafka 0.10.1.
func (c *Cluster) ID(ctx context.Context) (string, error) {
	resp, err := c.uncheckedMetadata(ctx, []kmsg.MetadataRequestTopic{})
	if err != nil || resp.ClusterID == nil {
		return "", err
	}
	return *resp.ClusterID, nil
}

// TimeoutMs is the timeout of admin requests: how long the controller may wait for all brokers.
const TimeoutMs = 30000

// ResponseError is a Kafka error code with the error message of the response.
type ResponseError struct {
	Code    *kerr.Error
	Message string
}

func (e *ResponseError) Error() string {
	if e.Message != "" {
		return e.Message
	}
	return e.Code.Description
}

// Unwrap is the error code, so that errors.Is finds it.
func (e *ResponseError) Unwrap() error { return e.Code }

// ErrorOf converts a response's error code and message into an error; nil for code 0.
func ErrorOf(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	err := kerr.ErrorForCode(code)
	var known *kerr.Error
	if !errors.As(err, &known) {
		return err
	}
	e := &ResponseError{Code: known}
	if message != nil {
		e.Message = *message
	}
	return e
}

// IsUnreachable reports whether an error means that no broker responded, as opposed to an error
// code in a response.
func IsUnreachable(err error) bool {
	var code *kerr.Error
	if err == nil || errors.As(err, &code) {
		return false
	}
	var network *net.OpError
	var name *net.DNSError
	for _, sign := range []error{io.EOF, io.ErrUnexpectedEOF, context.DeadlineExceeded, os.ErrDeadlineExceeded, kgo.ErrClientClosed} {
		if errors.Is(err, sign) {
			return true
		}
	}
	return errors.As(err, &network) || errors.As(err, &name) || strings.Contains(err.Error(), "unable to dial") || hasLeft(err)
}

// hasLeft reports whether the broker of a request has left the client's metadata, as a frozen one does
// while the client waits for it. kgo exports neither of its errors for that.
func hasLeft(err error) bool {
	if explained, ok := errors.AsType[*requestfailure.Error](err); ok { // its text no longer ends with kgo's
		err = explained.Err
	}
	return err != nil && slices.ContainsFunc(requestfailure.BrokerHasLeft, func(text string) bool { return strings.HasSuffix(err.Error(), text) })
}

// Serves reports whether the cluster supports the API with this key. It checks the ApiVersions
// response of one broker.
func Serves(ctx context.Context, client kmsg.Requestor, key int16) (bool, error) {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key }), nil
}
