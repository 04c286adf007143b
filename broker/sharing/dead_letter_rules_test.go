package sharing

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/sharing/delivery"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

func TestARecordIsArchivedWithoutALetterOnlyIfNoSmallerBatchCouldSucceed(t *testing.T) {
	tooLarge := refusedError{kerr.MessageTooLarge}
	invalid := refusedError{kerr.InvalidRecord}
	for name, c := range map[string]struct {
		limits     letterLimits
		attempt    letterAttempt
		want       letterStep
		wantLimits letterLimits
	}{
		"written": {
			limits: letterLimits{records: 8}, attempt: letterAttempt{letters: 8},
			want: finishRecords, wantLimits: letterLimits{records: 16},
		},
		"written at the highest limit": {
			limits: letterLimits{records: 500}, attempt: letterAttempt{letters: 500},
			want: finishRecords, wantLimits: letterLimits{records: 500},
		},
		"written without a copy, which the next letters have again": {
			limits: letterLimits{records: 1, withoutCopy: true}, attempt: letterAttempt{letters: 1},
			want: finishRecords, wantLimits: letterLimits{records: 2},
		},
		"no leader": {
			limits: letterLimits{records: 1, withoutCopy: true}, attempt: letterAttempt{letters: 1, err: kerr.LeaderNotAvailable},
			want: retryLater, wantLimits: letterLimits{records: 1, withoutCopy: true},
		},
		"a batch is too large": {
			limits: letterLimits{records: 500}, attempt: letterAttempt{letters: 9, copies: true, err: tooLarge},
			want: retrySmaller, wantLimits: letterLimits{records: 4},
		},
		"a batch is larger than a segment": {
			limits: letterLimits{records: 500}, attempt: letterAttempt{letters: 2, err: refusedError{kerr.RecordListTooLarge}},
			want: retrySmaller, wantLimits: letterLimits{records: 1},
		},
		"a batch has an invalid letter": {
			limits: letterLimits{records: 500}, attempt: letterAttempt{letters: 2, err: invalid},
			want: retrySmaller, wantLimits: letterLimits{records: 1},
		},
		"one copy is too large": {
			limits: letterLimits{records: 500}, attempt: letterAttempt{letters: 1, copies: true, err: tooLarge},
			want: retrySmaller, wantLimits: letterLimits{records: 1, withoutCopy: true},
		},
		"one letter is too large even without a copy": {
			limits: letterLimits{records: 1, withoutCopy: true}, attempt: letterAttempt{letters: 1, err: tooLarge},
			want: finishRecords, wantLimits: letterLimits{records: 2},
		},
		"one letter is invalid": {
			limits: letterLimits{records: 1}, attempt: letterAttempt{letters: 1, copies: true, err: invalid},
			want: finishRecords, wantLimits: letterLimits{records: 2},
		},
		"the topic refuses all letters": {
			limits: letterLimits{records: 8}, attempt: letterAttempt{letters: 8, err: refusedError{kerr.TopicAuthorizationFailed}},
			want: finishRecords, wantLimits: letterLimits{records: 16},
		},
	} {
		step, limits := c.attempt.next(c.limits)
		assert.Equal(t, c.want, step, name)
		assert.Equal(t, c.wantLimits, limits, name)
	}
}

type letters = []delivery.DeadLetters

func offsets(first, last int64) delivery.DeadLetters {
	return delivery.DeadLetters{Range: sharestate.Range{First: first, Last: last}}
}

func TestABatchOfLettersFinishesOnlyTheRecordsThatItCovers(t *testing.T) {
	waiting := letters{offsets(2, 4), offsets(7, 9)}
	for last, want := range map[int64]letters{
		3:  {offsets(2, 3)},
		6:  {offsets(2, 4)},
		7:  {offsets(2, 4), offsets(7, 7)},
		20: {offsets(2, 4), offsets(7, 9)},
	} {
		assert.Equal(t, want, lettersUpTo(waiting, last), "up to %d", last)
	}
}

// batchOf returns a batch with consecutive offsets from base on, whose keys are their offsets.
func batchOf(t *testing.T, base int64, values ...string) []byte {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: base})
	for i, value := range values {
		b.Append(0, strconv.AppendInt(nil, base+int64(i), 10), []byte(value))
	}
	batch, err := b.Build()
	require.NoError(t, err)
	return batch
}

func TestSelectOriginals(t *testing.T) {
	large := strings.Repeat("x", maxDeadLetterBytes)
	marker := record.NewEndTxnBatch(record.EndTxnMarker{}, 7, 0, 0) // at offset 0
	unreadable := batchOf(t, 0, "a")
	unreadable[record.HeaderSize] = 0x7f // the record's length
	for name, c := range map[string]struct {
		data     []byte
		waiting  letters
		want     map[int64]string
		wantLast int64
	}{
		"only waiting records are copied": {
			data: batchOf(t, 0, "a", "b", "c", "d", "e"), waiting: letters{offsets(1, 1), offsets(3, 3)},
			want: map[int64]string{1: "b", 3: "d"}, wantLast: 3,
		},
		"the read ends before the waiting records": {
			data: slices.Concat(batchOf(t, 0, "a", "b"), batchOf(t, 2, "c")[:30]), waiting: letters{offsets(1, 5)},
			want: map[int64]string{1: "b"}, wantLast: 1,
		},
		"compaction has removed them": {
			data: batchOf(t, 9, "j"), waiting: letters{offsets(1, 5)},
			want: map[int64]string{}, wantLast: 5,
		},
		"a large record fills the batch": {
			data: batchOf(t, 0, large, "b"), waiting: letters{offsets(0, 1)},
			want: map[int64]string{0: large}, wantLast: 0,
		},
		"a transaction marker is not copied": {
			data: slices.Concat([]byte(marker), batchOf(t, 1, "b")), waiting: letters{offsets(0, 1)},
			want: map[int64]string{1: "b"}, wantLast: 1,
		},
		"an unreadable record blocks no other": {
			data: slices.Concat(unreadable, batchOf(t, 1, "b")), waiting: letters{offsets(0, 1)},
			want: map[int64]string{1: "b"}, wantLast: 1,
		},
	} {
		found, last := selectOriginals(c.data, c.waiting, record.Limits{})
		values := map[int64]string{}
		for offset, r := range found {
			values[offset] = string(r.Value)
			assert.Equal(t, strconv.FormatInt(offset, 10), string(r.Key), name)
		}
		assert.Equal(t, c.want, values, name)
		assert.Equal(t, c.wantLast, last, name)
	}
}

// outcomeOf says what an error means for dead letters.
func outcomeOf(err error) string {
	switch {
	case err == nil:
		return "accepted"
	case isRefused(err):
		return "refused"
	}
	return "retried"
}

func TestOnlyALastingFailureRefusesDeadLetters(t *testing.T) {
	withConfig := func(value string) error {
		return checkDeadLetterTopicConfig("dlq.w", []byte(`{"version":1,"config":{"`+groupconfig.AcceptsDeadLetters+`":"`+value+`"}}`))
	}
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"a name with the prefix":    {checkDeadLetterTopicName("dlq.w", "dlq."), "accepted"},
		"a name without the prefix": {checkDeadLetterTopicName("payments", "dlq."), "refused"},
		"an invalid name":           {checkDeadLetterTopicName("dlq.a/b", "dlq."), "refused"},
		"enabled":                   {withConfig(" True "), "accepted"},
		"disabled":                  {withConfig("false"), "refused"},
		"no override":               {checkDeadLetterTopicConfig("dlq.w", []byte(`{"version":1,"config":{}}`)), "refused"},
		"a damaged znode":           {checkDeadLetterTopicConfig("dlq.w", []byte("{")), "retried"},
		"written":                   {produceError("dlq.w", 0), "accepted"},
		"too few replicas":          {produceError("dlq.w", kerr.NotEnoughReplicas.Code), "retried"},
		"an unknown error":          {produceError("dlq.w", kerr.UnknownServerError.Code), "retried"},
		"denied by an ACL":          {produceError("dlq.w", kerr.TopicAuthorizationFailed.Code), "refused"},
	} {
		assert.Equal(t, c.want, outcomeOf(c.err), name)
	}
}

func TestWithoutZooKeeperTheLastCheckOfADeadLetterTopicHolds(t *testing.T) {
	for name, c := range map[string]struct {
		checkErr       error
		acceptedBefore bool
		want           bool
	}{
		"accepted":                     {want: true},
		"refused, accepted before":     {checkErr: refusedError{assert.AnError}, acceptedBefore: true},
		"no response, accepted before": {checkErr: assert.AnError, acceptedBefore: true, want: true},
		"no response, never accepted":  {checkErr: assert.AnError},
	} {
		assert.Equal(t, c.want, mayWriteLetters(c.checkErr, c.acceptedBefore), name)
	}
}
