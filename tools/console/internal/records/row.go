package records

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/console/internal/core"
	"barnabas/tools/decode"
)

const shownHeaders = 50 // in a list

// recordRow is a record as pages show it: one line, and what that line opens into.
type recordRow struct {
	Partition     int32
	Offset        int64
	Time          time.Time
	TimestampType string
	Compression   string
	LeaderEpoch   int32
	Producer      string
	Size          int64  // of the key, the value and the headers
	Kind          string // of what is not an ordinary record
	Marker        bool
	Aborted       bool
	Key, Value    recordPart
	Headers       []shownHeader
	HeaderCount   int    // with those that Headers leaves out
	Address       string // of the record's own page
}

// recordPart is the key or the value.
type recordPart struct {
	shownBytes
	Preview          shownBytes
	Name, Title      string
	Schema, Download string
}

type shownHeader struct {
	Key   string
	Value shownBytes
}

// extent is how much of a record a page has room for.
type extent struct {
	form    func(decode.Result, []byte) shownBytes
	headers int
	schemas bool
}

// row is a record in a list, where large parts are truncated.
func (d *recordDecoder) row(ctx context.Context, r *kgo.Record, o outcome) recordRow {
	return d.rowWithin(ctx, r, o, extent{form: listedForm, headers: shownHeaders})
}

// wholeRow is a record on its own page.
func (d *recordDecoder) wholeRow(ctx context.Context, r *kgo.Record, o outcome) recordRow {
	return d.rowWithin(ctx, r, o, extent{form: fullForm, headers: len(r.Headers), schemas: true})
}

var (
	timestampTypes   = map[int8]string{0: "CreateTime", 1: "LogAppendTime", -1: "no timestamp"}
	compressionTypes = map[uint8]string{0: "none", 1: "gzip", 2: "snappy", 3: "lz4", 4: "zstd"}
)

func (d *recordDecoder) rowWithin(ctx context.Context, r *kgo.Record, o outcome, e extent) recordRow {
	row := recordRow{
		Partition: r.Partition, Offset: r.Offset, LeaderEpoch: r.LeaderEpoch, Address: d.address(r),
		Time: r.Timestamp.UTC(), TimestampType: timestampTypes[r.Attrs.TimestampType()],
		Compression: compressionTypes[r.Attrs.CompressionType()],
		Kind:        kindOf(r, o), Marker: r.Attrs.IsControl(), Aborted: o == outcomeAborted,
	}
	if r.ProducerID >= 0 {
		row.Producer = fmt.Sprintf("producer %d, epoch %d", r.ProducerID, r.ProducerEpoch)
	}
	if row.Marker {
		return row
	}
	part := func(name, title string, v decode.Result, raw []byte) recordPart {
		p := recordPart{shownBytes: e.form(v, raw), Preview: previewForm(v, raw), Name: name, Title: title}
		p.Download = d.address(r, "format", name)
		if e.schemas && v.Schema != nil {
			p.Schema = fullForm(decode.Result{}, []byte(v.Schema.Text)).Text
		}
		return p
	}
	row.Key = part("key", "Key", d.Key(ctx, r), r.Key)
	row.Value = part("value", "Value", d.Value(ctx, r), r.Value)
	row.Size = int64(len(r.Key) + len(r.Value))
	row.HeaderCount = len(r.Headers)
	for i, h := range r.Headers {
		row.Size += int64(len(h.Key) + len(h.Value))
		if i < e.headers {
			name := e.form(decode.Result{Text: []byte(h.Key), Format: "text"}, []byte(h.Key))
			row.Headers = append(row.Headers, shownHeader{Key: name.Text, Value: e.form(d.Header(ctx, h), h.Value).narrow(h.Value)})
		}
	}
	return row
}

// Truncated reports whether the record's own page shows more.
func (row recordRow) Truncated() bool {
	for _, h := range row.Headers {
		if h.Value.Cut {
			return true
		}
	}
	return row.Key.Cut || row.Value.Cut || len(row.Headers) < row.HeaderCount
}

// kindOf is "" for an ordinary record.
func kindOf(r *kgo.Record, o outcome) string {
	switch {
	case r.Attrs.IsControl():
		return markerType(r.Key) + " marker"
	case r.Attrs.IsTransactional() && r.Value == nil:
		return "tombstone, " + o.String()
	case r.Attrs.IsTransactional():
		return o.String()
	case r.Value == nil:
		return "tombstone"
	}
	return ""
}

// markerType reads a control record's key: its version, then its type (KIP-98).
func markerType(key []byte) string {
	if len(key) >= 4 {
		switch binary.BigEndian.Uint16(key[2:]) {
		case 0:
			return "abort"
		case 1:
			return "commit"
		}
	}
	return "control"
}

// address is that of a record's page, in the same formats, with more parameters.
func (d *recordDecoder) address(r *kgo.Record, more ...any) string {
	values := []any{"name", r.Topic, "partition", r.Partition, "offset", r.Offset}
	if d.KeyAs != "auto" || d.ValueAs != "auto" {
		values = append(values, "key_as", d.KeyAs, "value_as", d.ValueAs)
	}
	return core.Link("/topic/message", append(values, more...)...)
}
