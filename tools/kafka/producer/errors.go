package producer

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/kafka/cli"
)

var errClosed = errors.New("the producer was closed before the record was acknowledged")

// errorCodes is a class of a broker's errors.
type errorCodes []*kerr.Error

func (codes errorCodes) has(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && slices.Contains(codes, code)
}

var (
	sizeErrors = errorCodes{kerr.MessageTooLarge, kerr.RecordListTooLarge}
	// Brokers before 2.4 report an invalid record as CORRUPT_MESSAGE.
	contentErrors  = errorCodes{kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.CorruptMessage}
	sequenceErrors = errorCodes{kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID}
	// replicationErrors use up retries. A leader that is down or has changed does not.
	replicationErrors = errorCodes{kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut}
)

// isRetriable is true of every failure but a broker's final refusal.
func isRetriable(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return !ok || code == kerr.ConcurrentTransactions || code.Retriable && !contentErrors.has(err)
}

// mayBeStored reports whether a failed attempt can have appended its batch. A leader that loses its
// partition returns NOT_LEADER_OR_FOLLOWER also for batches that it has appended.
func (r result) mayBeStored() bool {
	return !r.unsent && isRetriable(r.err) && !errors.Is(r.err, kerr.NotEnoughReplicas)
}

// expiredError is the result of a record at its delivery timeout. cause may be nil.
func expiredError(where string, timeout time.Duration, cause error) error {
	reason := fmt.Sprintf("Expiring the record for %s: %d ms have passed without an acknowledgement", where, timeout.Milliseconds())
	if cause != nil {
		reason += ". The last error was: " + cause.Error()
	}
	return &cli.Exception{Class: "org.apache.kafka.common.errors.TimeoutException", Reason: reason}
}
