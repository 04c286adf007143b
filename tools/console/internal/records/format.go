package records

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/printable"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/schemas"
	"barnabas/tools/dumplog"
)

const (
	shownText     = 4 << 10 // bytes in a list
	shownHex      = 128
	shownHeaders  = 50
	failedLookups = 20 // per request: binary data can look like any number of schema IDs
)

// recordFormats are the ways to show a key or a value.
var recordFormats = []string{"auto", "text", "hex", "base64", "integer", "float", "uuid", "schema"}

// recordDecoder formats the keys and values of one request.
type recordDecoder struct {
	registry       *schemas.Registry // nil: none is configured
	KeyAs, ValueAs string
	failed         map[schemas.Ref]error
}

func newRecordDecoder(c *core.Console, req core.Request) (*recordDecoder, error) {
	d := &recordDecoder{searchCacheOf(c).registry, cmp.Or(req.Get("key_as"), "auto"), cmp.Or(req.Get("value_as"), "auto"), map[schemas.Ref]error{}}
	for _, format := range []string{d.KeyAs, d.ValueAs} {
		if !slices.Contains(recordFormats, format) {
			return nil, core.BadRequest("the format must be one of %s, not %.40q", strings.Join(recordFormats, ", "), format)
		}
	}
	return d, nil
}

// Formats is for templates.
func (*recordDecoder) Formats() []string { return recordFormats }

// decoded is a key or value in a format. Without a format, the bytes are shown as they are.
type decoded struct {
	text     []byte
	numeric  []byte // set if text is a JSON document: its form in downloads, with times as numbers
	format   string
	schema   *schemas.Schema
	warning  string // how text may differ from what was written
	leftOver bool   // the schema does not account for all bytes
	err      error  // why the bytes do not have the format
}

func (d *recordDecoder) key(ctx context.Context, r *kgo.Record) decoded {
	if dumplog.IsInternalTopic(r.Topic) && d.KeyAs == "auto" && r.Key != nil {
		return decodedInternal(dumplog.DecodeInternalKey(r.Topic, r.Key))
	}
	return d.part(ctx, r, "key", r.Key, d.KeyAs)
}

func (d *recordDecoder) value(ctx context.Context, r *kgo.Record) decoded {
	if dumplog.IsInternalTopic(r.Topic) && d.ValueAs == "auto" && r.Value != nil {
		return decodedInternal(dumplog.DecodeInternalValue(r.Topic, r.Key, r.Value))
	}
	return d.part(ctx, r, "value", r.Value, d.ValueAs)
}

func decodedInternal(r dumplog.InternalRecord, err error) decoded {
	if err != nil {
		return decoded{err: err}
	}
	text := schemas.EscapeInvisible([]byte(r.JSON))
	return decoded{text: text, numeric: text, format: r.Type, warning: r.Warning}
}

// part decodes a key or a value. A serializer may put what precedes the payload into a header.
func (d *recordDecoder) part(ctx context.Context, r *kgo.Record, name string, b []byte, format string) decoded {
	if d.registry == nil || b == nil || format != "auto" && format != "schema" {
		return d.decode(ctx, b, format, "")
	}
	subject := r.Topic + "-" + name
	for _, h := range slices.Backward(r.Headers) {
		if _, _, framed := schemas.Split(h.Value, subject); framed && h.Key == "__"+name+"_schema_id" {
			return d.bySchema(ctx, slices.Concat(h.Value, b), subject)
		}
	}
	return d.decode(ctx, b, format, subject)
}

func (d *recordDecoder) header(ctx context.Context, h kgo.RecordHeader) decoded {
	if h.Key != "__key_schema_id" && h.Key != "__value_schema_id" {
		return d.decode(ctx, h.Value, "auto", "")
	}
	if ref, _, framed := schemas.Split(h.Value, ""); framed {
		return decoded{text: []byte(ref.String()), format: "schema ID"}
	}
	return decoded{}
}

func (d *recordDecoder) decode(ctx context.Context, b []byte, format, subject string) decoded {
	if len(b) == 0 {
		return decoded{}
	}
	switch format {
	case "text":
		if !utf8.Valid(b) {
			return decoded{text: bytes.ToValidUTF8(b, []byte("\uFFFD")), format: format, warning: "not UTF-8"}
		}
		return decoded{text: b, format: format}
	case "hex":
		return decoded{text: hex.AppendEncode(nil, b), format: format}
	case "base64":
		return decoded{text: base64.StdEncoding.AppendEncode(nil, b), format: format}
	case "integer":
		return decodeInteger(b)
	case "float":
		return decodeFloat(b)
	case "uuid":
		id, err := uuid.FromBytes(b)
		if err != nil {
			return decoded{err: fmt.Errorf("a UUID has 16 bytes, not %d", len(b))}
		}
		return decoded{text: []byte(id.String()), format: format}
	case "schema":
		return d.bySchema(ctx, b, subject)
	}
	integer := (len(b) == 4 || len(b) == 8) && !isPlainText(b)
	// Much binary data starts with a one, so that is not taken for a GUID's prefix by default.
	if ref, _, framed := schemas.Split(b, subject); framed && ref.ID != 0 && d.registry != nil {
		// A large 64-bit integer also starts with a zero byte.
		out := d.bySchema(ctx, b, subject)
		fits, lookupFailed := out.err == nil && !out.leftOver, out.schema == nil && !errors.Is(out.err, schemas.ErrNotFound)
		if fits || lookupFailed || !integer {
			return out
		}
	}
	if integer {
		return decodeInteger(b)
	}
	return decoded{}
}

// isPlainText reports whether b is UTF-8 without control characters other than tabs and line ends.
func isPlainText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, core.IsBinary)
}

func decodeInteger(b []byte) decoded {
	if !slices.Contains([]int{1, 2, 4, 8}, len(b)) {
		return decoded{err: fmt.Errorf("an integer has 1, 2, 4 or 8 bytes, not %d", len(b))}
	}
	n := int64(int8(b[0]))
	for _, next := range b[1:] {
		n = n<<8 | int64(next)
	}
	return decoded{text: strconv.AppendInt(nil, n, 10), format: "int" + strconv.Itoa(8*len(b))}
}

func decodeFloat(b []byte) decoded {
	switch len(b) {
	case 4:
		return decoded{text: fmt.Append(nil, math.Float32frombits(binary.BigEndian.Uint32(b))), format: "float32"}
	case 8:
		return decoded{text: fmt.Append(nil, math.Float64frombits(binary.BigEndian.Uint64(b))), format: "float64"}
	}
	return decoded{err: fmt.Errorf("a float has 4 or 8 bytes, not %d", len(b))}
}

func (d *recordDecoder) bySchema(ctx context.Context, b []byte, subject string) decoded {
	id, payload, framed := schemas.Split(b, subject)
	switch {
	case d.registry == nil:
		return decoded{err: errors.New("no schema registry is configured")}
	case !framed:
		return decoded{err: errors.New("does not start with a zero byte and a schema ID")}
	}
	schema, err := d.registry.Cached(id), d.failed[id]
	if schema == nil && err == nil {
		if len(d.failed) >= failedLookups {
			return decoded{err: fmt.Errorf("schema %s was not looked up, because %d other IDs failed", id, failedLookups)}
		}
		if schema, err = d.registry.Schema(ctx, id); err != nil {
			d.failed[id] = err
		}
	}
	if schema == nil {
		return decoded{err: err}
	}
	out, err := schema.Decode(payload)
	if err != nil {
		return decoded{schema: schema, err: err}
	}
	return decoded{
		text: out.JSON, numeric: out.Numeric, format: schema.Type + " #" + id.String(),
		schema: schema, warning: out.Warning, leftOver: out.LeftOver,
	}
}

// recordRow is a record in a list: truncated, and without control characters.
type recordRow struct {
	Partition  int32
	Offset     int64
	Time       time.Time
	Kind       string // of what is not an ordinary record
	Marker     bool
	Aborted    bool
	Key, Value shownBytes
	Headers    []shownHeader
	Producer   string
	Address    string // of the record's own page
}

type shownHeader struct {
	Key   string
	Value shownBytes
}

// shownBytes is a key or a value formatted for display.
type shownBytes struct {
	Null    bool
	Text    string
	Binary  bool // Text is hexadecimal
	Cut     bool
	Size    int    // bytes
	Format  string // "" for the bytes as they are
	Fault   string // why they could not be decoded
	Warning string // how Text may differ from what was written
}

// Size64 is for templates.
func (s shownBytes) Size64() int64 { return int64(s.Size) }

func (d *recordDecoder) row(ctx context.Context, r *kgo.Record, o outcome) recordRow {
	row := recordRow{Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UTC(), Marker: r.Attrs.IsControl(), Address: d.address(r.Topic, r.Partition, r.Offset)}
	if r.ProducerID >= 0 {
		row.Producer = fmt.Sprintf("producer %d, epoch %d", r.ProducerID, r.ProducerEpoch)
	}
	switch {
	case row.Marker:
		row.Kind = markerType(r.Key) + " marker"
		return row
	case r.Attrs.IsTransactional():
		row.Kind, row.Aborted = o.String(), o == outcomeAborted
		if r.Value == nil {
			row.Kind = "tombstone, " + row.Kind
		}
	case r.Value == nil:
		row.Kind = "tombstone"
	}
	row.Key, row.Value = d.key(ctx, r).short(r.Key), d.value(ctx, r).short(r.Value)
	for i, h := range r.Headers {
		if i == shownHeaders {
			row.Headers = append(row.Headers, shownHeader{"…", shownBytes{Text: core.Plural(len(r.Headers)-i, "more header"), Size: 1}})
			break
		}
		row.Headers = append(row.Headers, shownHeader{shown([]byte(h.Key)).Text, d.header(ctx, h).short(h.Value)})
	}
	return row
}

// address is that of a record's page, in the same formats.
func (d *recordDecoder) address(topic string, partition int32, offset int64) string {
	values := []any{"name", topic, "partition", partition, "offset", offset}
	if d.KeyAs != "auto" || d.ValueAs != "auto" {
		values = append(values, "key_as", d.KeyAs, "value_as", d.ValueAs)
	}
	return core.Link("/topic/message", values...)
}

// short is the decoded form of raw for a list.
func (v decoded) short(raw []byte) shownBytes {
	var s shownBytes
	if v.format == "" {
		s = shown(raw)
	} else {
		s = shownAsText(v.text)
		s.Size, s.Format, s.Warning = len(raw), v.format, sanitize(v.warning)
	}
	if v.err != nil {
		s.Fault = sanitize(v.err.Error())
	}
	return s
}

// full is all of raw: JSON indented, and binary data as a hex dump.
func (v decoded) full(raw []byte) shownBytes {
	s, text := v.short(raw), raw
	if v.format != "" {
		text = v.text
	}
	switch {
	case s.Binary || v.format == "hex":
		text = []byte(hex.Dump(raw))
	case v.format == "" || v.numeric != nil:
		if pretty, ok := indentJSON(text); ok {
			text, s.Format = pretty, cmp.Or(s.Format, "JSON")
		}
	}
	s.Text, s.Cut = sanitize(string(text)), false
	return s
}

// indentJSON indents an object or array. Indentation grows with the square of the nesting depth, so
// deeply nested JSON stays as it is.
func indentJSON(text []byte) ([]byte, bool) {
	const maxDepth = 32
	depth, deepest, quoted := 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	var out bytes.Buffer
	ok := deepest > 0 && deepest <= maxDepth && json.Indent(&out, text, "", "  ") == nil
	return out.Bytes(), ok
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

// shown truncates bytes and shows them as text, or in hexadecimal if they are not text.
func shown(b []byte) shownBytes {
	if utf8.Valid(b) && !bytes.HasPrefix(b, []byte{0}) {
		return shownAsText(b)
	}
	var groups []string
	for pair := range slices.Chunk(b[:min(len(b), shownHex)], 2) {
		groups = append(groups, hex.EncodeToString(pair))
	}
	return shownBytes{Text: strings.Join(groups, " "), Binary: true, Cut: len(b) > shownHex, Size: len(b)}
}

func shownAsText(b []byte) shownBytes {
	text := strings.ToValidUTF8(string(b[:min(len(b), shownText)]), "")
	return shownBytes{Null: b == nil, Text: sanitize(text), Cut: len(b) > shownText, Size: len(b)}
}

// sanitize replaces control characters and bidirectional overrides with symbols.
func sanitize(text string) string { return printable.Except(text, "\t\n") }
