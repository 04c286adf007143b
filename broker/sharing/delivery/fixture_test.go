package delivery

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/sharestate"
)

// fixture is a partition with a log and a stored state. Nothing is stored until the test says so.
type fixture struct {
	*Partition
	t         *testing.T
	rules     Rules
	batchSize int64 // of each request
	log       []Batch
	state     sharestate.State // the stored one
	nowMs     int64
}

// newFixture has 100 batches of ten records, and a stored state that starts at offset 0.
func newFixture(t *testing.T, stored ...sharestate.Range) *fixture {
	f := &fixture{
		t:         t,
		rules:     Rules{LockMs: 100, DeliveryLimit: 5, MaxLocks: 50, MayRenew: true},
		batchSize: 20,
		state:     sharestate.State{Ranges: stored},
	}
	for i := range int64(100) {
		f.log = append(f.log, Batch{First: 10 * i, Last: 10*i + 9})
	}
	f.failOver()
	return f
}

// released returns a stored range of records that have been delivered count times.
func released(first, last int64, count int16) sharestate.Range {
	return sharestate.Range{First: first, Last: last, State: sharestate.Available, Count: count}
}

// accepted returns a stored range of records that were accepted at their first delivery.
func accepted(first, last int64) sharestate.Range {
	return sharestate.Range{First: first, Last: last, State: sharestate.Acknowledged, Count: 1}
}

// failOver replaces the partition by that of a new leader, which knows only the stored state.
func (f *fixture) failOver() { f.Partition = Load(&f.state, 0, f.rules) }

// startWrite returns the update that is due. Its write stays in flight.
func (f *fixture) startWrite() sharestate.State {
	f.t.Helper()
	update, due := f.NextWrite()
	require.True(f.t, due, "no write is due")
	return update
}

// finishWrite stores the update of the write in flight.
func (f *fixture) finishWrite(update sharestate.State) {
	f.state.Apply(&update)
	f.Written(true)
}

// store stores all changes so far. There must be some.
func (f *fixture) store() {
	f.t.Helper()
	f.finishWrite(f.startWrite())
}

// fetch reads and acquires as a broker does, and expects ranges as "first-last×count".
func (f *fixture) fetch(member string, maxRecords int64, want string) {
	f.t.Helper()
	require.Equal(f.t, want, f.readAndAcquire(Request{Member: member, MaxRecords: maxRecords, BatchSize: f.batchSize}))
}

// fetchStrictly is fetch in the acquire mode record_limit.
func (f *fixture) fetchStrictly(member string, maxRecords int64, want string) {
	f.t.Helper()
	require.Equal(f.t, want, f.readAndAcquire(Request{Member: member, MaxRecords: maxRecords, BatchSize: f.batchSize, Strict: true}))
}

// readAndAcquire offers Acquire the batches that NextRead asks for, and at least one.
func (f *fixture) readAndAcquire(req Request) string {
	first, last, ok := f.NextRead(req.MaxRecords, f.rules)
	if !ok {
		return ""
	}
	from := slices.IndexFunc(f.log, func(b Batch) bool { return b.Last >= first })
	to := from + 1
	for to < len(f.log) && f.log[to].First <= last {
		to++
	}
	return rangesText(f.Acquire(f.nowMs, req, f.rules, first, f.log[from:to]))
}

// acquireFromWholeLog offers Acquire every batch, as a read can that other members have overtaken.
func (f *fixture) acquireFromWholeLog(member string, maxRecords int64, want string) {
	f.t.Helper()
	req := Request{Member: member, MaxRecords: maxRecords, BatchSize: f.batchSize}
	require.Equal(f.t, want, rangesText(f.Acquire(f.nowMs, req, f.rules, 0, f.log)))
}

func rangesText(ranges []sharestate.Range) string {
	var words []string
	for _, r := range ranges {
		words = append(words, fmt.Sprintf("%d-%d×%d", r.First, r.Last, r.Count))
	}
	return strings.Join(words, " ")
}

// try sends one acknowledgement, and returns its error.
func (f *fixture) try(member string, first, last int64, types ...int8) error {
	return f.Acknowledge(f.nowMs, member, []Acknowledgement{{First: first, Last: last, Types: types}}, f.rules)
}

// ack sends one acknowledgement, which must succeed.
func (f *fixture) ack(member string, first, last int64, types ...int8) {
	f.t.Helper()
	require.NoError(f.t, f.try(member, first, last, types...))
}

// describe returns the state in memory, such as "start 4: 4-6 acquired, 7-9 archived".
func (f *fixture) describe() string {
	names := map[sharestate.RecordState]string{
		sharestate.Available:    "available",
		sharestate.Acquired:     "acquired",
		sharestate.Acknowledged: "acknowledged",
		sharestate.Archiving:    "archiving",
		sharestate.Archived:     "archived",
	}
	var joined []sharestate.Range
	for _, s := range f.spans {
		require.LessOrEqual(f.t, s.First, s.Last, "a span is empty")
		joined = sharestate.AppendRange(joined, sharestate.Range{First: s.First, Last: s.Last, State: s.State})
	}
	var parts []string
	for _, r := range joined {
		parts = append(parts, fmt.Sprintf("%d-%d %s", r.First, r.Last, names[r.State]))
	}
	return strings.TrimSpace(fmt.Sprintf("start %d: %s", f.Start(), strings.Join(parts, ", ")))
}
