package sharing

// This file decides which records get a dead letter, what it contains, and when a record is archived
// without one. Its functions have no side effects.

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/sharing/delivery"
	"barnabas/config"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// The limits of one batch of dead letters.
const (
	maxDeadLetters     = 500
	maxDeadLetterBytes = 512 << 10
)

// refusedError is a failure to write dead letters that a retry of the same letters would not end.
type refusedError struct{ error }

// Unwrap returns the cause of the refusal, so that errors.Is finds its error code.
func (e refusedError) Unwrap() error { return e.error }

// isRefused reports whether err is or wraps a refusedError: a failure that a retry would not end.
func isRefused(err error) bool {
	_, refused := errors.AsType[refusedError](err)
	return refused
}

// letterLimits says how much the next batch of dead letters may hold.
type letterLimits struct {
	records     int64
	withoutCopy bool // omit the records' keys and values, even if the group's configs ask for them
}

// letterAttempt is the outcome of one attempt to write a batch of dead letters.
type letterAttempt struct {
	letters int64 // in the batch
	last    int64 // the batch covers the waiting records up to this offset
	copies  bool  // the letters have the records' keys and values
	err     error
}

// letterStep is what follows an attempt.
type letterStep int

const (
	finishRecords letterStep = iota // archive the records of the batch
	retrySmaller                    // try again at once, with lower limits
	retryLater                      // try again after a pause
)

// next decides what follows the attempt, which was made under limits, and returns the limits for the
// next one. A record is archived without a dead letter only if no smaller batch could succeed.
func (a letterAttempt) next(limits letterLimits) (letterStep, letterLimits) {
	// After a batch is finished the limit grows again, since one large record may have lowered it.
	grown := letterLimits{records: min(2*limits.records, maxDeadLetters)}
	tooLarge := errors.Is(a.err, kerr.MessageTooLarge) || errors.Is(a.err, kerr.RecordListTooLarge)
	mayConcernOneLetter := tooLarge || errors.Is(a.err, kerr.InvalidRecord)
	switch {
	case a.err == nil:
		return finishRecords, grown
	case !isRefused(a.err):
		// The topic has no leader, for example. Archiving would lose letters that it accepts later.
		return retryLater, limits
	case mayConcernOneLetter && a.letters > 1:
		// Halving the batch isolates that letter, so that the others are not lost with it.
		return retrySmaller, letterLimits{records: a.letters / 2, withoutCopy: limits.withoutCopy}
	case tooLarge && a.copies:
		// Without the key and the value, the letter still says which record has died.
		return retrySmaller, letterLimits{records: 1, withoutCopy: true}
	}
	// The records would otherwise hold the start offset for ever, and the queue would stop.
	return finishRecords, grown
}

// lettersUpTo returns the parts of the waiting ranges that are at or below offset last.
func lettersUpTo(waiting []delivery.DeadLetters, last int64) []delivery.DeadLetters {
	var letters []delivery.DeadLetters
	for _, d := range waiting {
		if d.First <= last {
			d.Last = min(d.Last, last)
			letters = append(letters, d)
		}
	}
	return letters
}

// selectOriginals returns copies of the keys and values of the waiting records that are in data, by
// offset. data has the log's batches from the first waiting offset on. last is the offset up to which
// the result is complete: it ends early with the data, or once it has maxDeadLetterBytes.
func selectOriginals(data []byte, waiting []delivery.DeadLetters, limits record.Limits) (found map[int64]record.Record, last int64) {
	found = map[int64]record.Record{}
	last = waiting[0].First
	lastWaiting := waiting[len(waiting)-1].Last
	foundBytes := 0
	for {
		entry, rest, err := record.NextEntry(data)
		if err != nil {
			return found, last // no whole batch is left
		}
		data = rest
		last = entry.LastOffset()
		for r, err := range entry.Records(limits) {
			if err != nil {
				// An unreadable record may be why the consumers gave up, so it must not block the others.
				continue
			}
			if r.Offset > lastWaiting {
				return found, lastWaiting
			}
			for waiting[0].Last < r.Offset {
				waiting = waiting[1:]
			}
			if r.Offset < waiting[0].First || entry.IsControl() {
				continue // it does not wait, or is a transaction marker, whose content is not the user's
			}
			found[r.Offset] = record.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
			foundBytes += len(r.Key) + len(r.Value)
			if foundBytes >= maxDeadLetterBytes {
				return found, r.Offset
			}
		}
	}
}

// checkDeadLetterTopicName returns a refusedError unless name is a valid topic name with the prefix.
// Brokers write dead letters as their own principal, so the prefix limits which topics a group's
// config can name.
func checkDeadLetterTopicName(name, prefix string) error {
	if !strings.HasPrefix(name, prefix) {
		return refusedError{fmt.Errorf("the dead-letter topic %q does not begin with errors.deadletterqueue.topic.name.prefix=%s", name, prefix)}
	}
	if err := admin.ValidateTopicName(name); err != nil {
		return refusedError{err}
	}
	return nil
}

// checkDeadLetterTopicConfig returns a refusedError unless a topic's config znode enables dead letters.
// A znode that cannot be decoded does not show that, so its error is not a refusal.
func checkDeadLetterTopicConfig(name string, znode []byte) error {
	configs, err := zkstate.DecodeEntityConfig(znode)
	if err != nil {
		return err
	}
	if !strings.EqualFold(config.Trim(configs[groupconfig.AcceptsDeadLetters]), "true") {
		return refusedError{fmt.Errorf("the dead-letter topic %s does not have %s=true", name, groupconfig.AcceptsDeadLetters)}
	}
	return nil
}

// mayWriteLetters decides whether dead letters may be written to a topic, given the error of its
// latest check, and whether an earlier check has accepted it.
func mayWriteLetters(checkErr error, acceptedBefore bool) bool {
	switch {
	case checkErr == nil:
		return true
	case isRefused(checkErr):
		return false
	}
	// The check had no result, as without ZooKeeper. The earlier one holds, or an outage of ZooKeeper
	// would stop the queue at its lock limit.
	return acceptedBefore
}

// produceError returns the error for the code with which a dead-letter topic's leader has responded,
// or nil. It is a refusedError if the same batch would fail again.
func produceError(topic string, code int16) error {
	err := kerr.ErrorForCode(code)
	switch {
	case err == nil, kerr.IsRetriable(err):
		return err
	case errors.Is(err, kerr.UnknownServerError):
		return err // it does not show that the batch is at fault
	}
	return refusedError{fmt.Errorf("the dead-letter topic %s: %w", topic, err)}
}
