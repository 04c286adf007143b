package commitlog

import (
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// Message formats in the model: what clients of each version send, what the log stores, and what
// legacy consumers receive. In half of the seeds, the log's format changes along with its cleanup
// policy.
//
// To validate the model, these bugs were injected on purpose. The number is how many of 12 seeds
// found each. A wrapper is a compressed v0 or v1 message that contains other messages.
//
//	the offsets in a v0 wrapper start at 0                           12
//	a wrapper's offsets are relative to its first message            12
//	a log truncated inside a wrapper ends at the truncation offset   10
//	a wrapper keeps messages that the cleaner should remove           7
//	tombstones in legacy messages are removed immediately             7
//	cleaning a wrapper loses its LogAppendTime                        1
//	the cleaner sees only the last key of a wrapper                   7
//	a cleaned wrapper keeps the offset of a removed message           6
//	all messages in a wrapper get the last one's timestamp           12
//	the time index ignores legacy messages                           10
//	a wrapper gets the timestamp of its first message                 7
//	an appended legacy message does not clear the leader epochs      10
//	a recovered legacy message does not clear the leader epochs       2
//	messages without timestamps ignore min.compaction.lag.ms          1
//	up-conversion gives a timestamp to messages that have none       10
//	a null value in a legacy message becomes an empty one            12
//	legacy consumers get records before the requested offset         10
//	legacy consumers get incomplete wrappers                         12

// chooseFormat chooses the log's message format and compression.
func (m *model) chooseFormat() {
	c := &m.config
	c.Format, c.Compression = FormatV2, Compression{Producer: true}
	if !m.legacyFormats {
		return
	}
	c.Format = Format(m.rng.IntN(3))
	if m.rng.IntN(3) == 0 {
		c.Compression = Compression{Codec: record.Codec(m.rng.IntN(4))}
	}
}

// encoding describes one append: the message format and codec in which the client sends the
// records, and the format and codec in which the log stores them.
type encoding struct {
	magic, kept      int8
	codec, keptCodec record.Codec
}

func (m *model) encoding(pid int64) encoding {
	w := encoding{magic: 2, kept: m.config.Format.Magic(), codec: record.Codec(m.rng.IntN(5))}
	if m.legacyFormats && pid == 0 {
		w.magic = int8(m.rng.IntN(3))
	}
	if w.magic < 2 || w.kept < 2 {
		w.codec %= record.Zstd
	}
	w.keptCodec = w.codec
	if !m.config.Compression.Producer {
		w.keptCodec = m.config.Compression.Codec
	}
	return w
}

// encode returns the bytes that the client sends, with offsets from 0.
func (w encoding) encode(t *testing.T, list []record.Record, p *record.Producer) []byte {
	if w.magic < 2 {
		return encodeAsClient(t, w.magic, w.codec, list)
	}
	build := record.NewBuilder(record.BuilderOptions{Codec: w.codec, Producer: p})
	for _, r := range list {
		build.Append(r.Timestamp, r.Key, r.Value)
	}
	out, err := build.Build()
	require.NoError(t, err)
	return out
}

// plain returns the batches that the log must contain after the append.
func (w encoding) plain(m *model, list []record.Record, p *record.Producer) []plainBatch {
	h := plainHeader{
		magic: w.kept, epoch: m.epoch, pid: record.NoProducerID, lastSeq: record.NoSequence, horizon: -1, newest: record.NoTimestamp,
		appendTime: m.config.LogAppendTime && w.kept > 0,
	}
	if w.kept < 2 {
		h.epoch = record.NoLeaderEpoch
	}
	if p != nil {
		h.pid, h.transactional, h.lastSeq = p.ID, p.Transactional, record.AddSequence(p.BaseSequence, int32(len(list)-1))
	}
	var out []plainBatch
	for i, r := range list {
		if i == 0 || w.kept < 2 && w.keptCodec == record.None {
			out = append(out, plainBatch{plainHeader: h})
		}
		b := &out[len(out)-1]
		stored := plainRecord{offset: r.Offset, ts: r.Timestamp, key: string(r.Key), value: string(r.Value), keyless: r.Key == nil, null: r.Value == nil}
		switch {
		case h.appendTime:
			stored.ts = m.nowMs()
		case w.magic == 0 || w.kept == 0:
			stored.ts = record.NoTimestamp
		}
		if len(b.records) == 0 || w.kept < 2 {
			b.base = r.Offset
		}
		b.last, b.newest, b.records = r.Offset, max(b.newest, stored.ts), append(b.records, stored)
	}
	return out
}

func plainOfMessage(t *testing.T, m record.Message) plainBatch {
	p := plainBatch{plainHeader: plainHeader{
		magic: m.Magic(), base: m.Offset(), last: m.Offset(), epoch: record.NoLeaderEpoch, pid: record.NoProducerID, lastSeq: record.NoSequence,
		appendTime: m.IsLogAppendTime(), newest: m.Timestamp(), horizon: -1,
	}}
	for r, err := range m.Messages(record.Limits{}) {
		require.NoError(t, err)
		p.records = append(p.records, plainRecord{
			offset: r.Offset, ts: r.Timestamp, key: string(r.Key), keyless: r.Key == nil, value: string(r.Value), null: r.Value == nil,
		})
	}
	return p
}

// noteLegacyMessages records the offset of the last legacy message, which clears all earlier leader
// epochs.
func (m *model) noteLegacyMessages() {
	m.epochsClearedAt = max(m.epochsClearedAt, m.lastMessage())
}

// checkEpoch checks the leader epoch that the log reports for an offset. Appending a legacy message
// clears all earlier epochs, so a record before such a message must have none. If that message has
// been removed from the log since, the record may have its epoch again.
func (m *model) checkEpoch(b plainBatch, offset int64) {
	epoch, known := m.log.EpochAt(offset)
	if !known && offset > m.epochsClearedAt || known && (b.epoch != epoch || offset <= m.lastMessage()) {
		// Call require only on failure: its assertions are too slow for a check this frequent.
		require.Fail(m.t, "leader epoch", "offset %d has epoch %d (known: %v), was written in %d: %v", offset, epoch, known, b.epoch, m.trace)
	}
}

// lastMessage returns the offset of the last legacy (v0 or v1) message in the log.
func (m *model) lastMessage() int64 {
	for _, b := range slices.Backward(m.plain.batches) {
		if b.magic < 2 {
			return b.last
		}
	}
	return -1
}

// checkDowngraded checks that a legacy consumer receives the same records from an offset on, except
// for control batches and zstd batches.
func (m *model) checkDowngraded(from int64) {
	r, err := readPastGaps(m.t, m.log, from, ReadOptions{MaxBytes: 2000, MinOneBatch: true, UpTo: m.plain.high})
	require.NoError(m.t, err, "%v", m.trace)
	data, err := r.Range.ReadAll()
	require.NoError(m.t, err)
	r.Range.Release()
	d := record.Downgrade{To: int8(m.rng.IntN(2)), From: from}
	for len(data) > 0 {
		e, rest, err := record.NextEntry(data)
		if err == io.ErrUnexpectedEOF {
			return
		}
		require.NoError(m.t, err)
		m.requireDowngraded(&d, e)
		data = rest
	}
}

func (m *model) requireDowngraded(d *record.Downgrade, e record.Entry) {
	var want []record.Record
	b, isBatch := e.Batch()
	for _, p := range m.plain.batches {
		if p.last != e.LastOffset() || p.control {
			continue
		}
		for _, r := range p.records {
			if r.offset < d.From && isBatch && b.Codec() == record.None {
				continue
			}
			if d.To == 0 {
				r.ts = record.NoTimestamp
			}
			want = append(want, r.record())
		}
	}
	out, err := d.Append(nil, e)
	if isBatch && b.Codec() == record.Zstd {
		require.ErrorIs(m.t, err, kerr.UnsupportedCompressionType)
		return
	}
	require.NoError(m.t, err, "%v", m.trace)
	m.counts["down-converted"]++
	var got []record.Record
	for len(out) > 0 {
		message, rest, err := record.NextMessage(out)
		require.NoError(m.t, err, "%v", m.trace)
		require.NoError(m.t, message.CheckCRC())
		require.LessOrEqual(m.t, message.Magic(), d.To)
		for r, err := range message.Messages(record.Limits{}) {
			require.NoError(m.t, err)
			got = append(got, record.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: fileformat.CloneOrNil(r.Key), Value: fileformat.CloneOrNil(r.Value)})
		}
		out = rest
	}
	require.Equal(m.t, want, got, "to magic %d from %d: %v", d.To, d.From, m.trace)
}

func (r plainRecord) record() record.Record {
	out := record.Record{Offset: r.offset, Timestamp: r.ts}
	if !r.keyless {
		out.Key = []byte(r.key)
	}
	if !r.null {
		out.Value = []byte(r.value)
	}
	return out
}

// addLegacyRecords adds the records of legacy messages to a consumer's view.
func (m *model) addLegacyRecords(view map[string]lastRecord, stable int64) {
	for _, e := range allEntries(m.t, m.log) {
		if _, isBatch := e.Batch(); isBatch || e.LastOffset() >= stable {
			continue
		}
		for r, err := range e.Records(record.Limits{}) {
			require.NoError(m.t, err)
			if seen, ok := view[string(r.Key)]; !ok || seen.offset < r.Offset {
				view[string(r.Key)] = lastRecord{r.Offset, string(r.Value), r.Value == nil}
			}
		}
	}
}
