// Package decode turns the keys and values of records into text, for the console and for
// `barnabas consume`.
package decode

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
	"unicode"
	"unicode/utf8"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/decode/schemas"
	"barnabas/tools/kafka/dumplog"
)

// failedLookups limits a decoder's requests: binary data can look like any number of schema IDs.
const failedLookups = 20

// Formats are the ways to read a key or a value.
var Formats = []string{"auto", "text", "hex", "base64", "integer", "float", "uuid", "schema"}

// Decoder decodes keys and values. It is not safe for concurrent use.
type Decoder struct {
	KeyAs, ValueAs string
	registry       *schemas.Registry // nil: none is configured
	failed         map[schemas.Ref]error
}

// New returns a decoder for two of Formats; "" means auto. The registry may be nil.
func New(registry *schemas.Registry, keyAs, valueAs string) (Decoder, error) {
	d := Decoder{cmp.Or(keyAs, "auto"), cmp.Or(valueAs, "auto"), registry, map[schemas.Ref]error{}}
	for _, format := range []string{d.KeyAs, d.ValueAs} {
		if !slices.Contains(Formats, format) {
			return Decoder{}, fmt.Errorf("the format must be one of %s, not %.40q", strings.Join(Formats, ", "), format)
		}
	}
	return d, nil
}

// RetryLookups makes the decoder ask the registry again for the schemas that it could not get.
func (d *Decoder) RetryLookups() { clear(d.failed) }

// Result is a key or value in a format. Without a format, the bytes are shown as they are.
type Result struct {
	Text     []byte
	Numeric  []byte // set if Text is a JSON document: its form in downloads, with times as numbers
	Format   string
	Schema   *schemas.Schema
	Warning  string // how Text may differ from what was written
	leftOver bool   // the schema does not account for all bytes
	Err      error  // why the bytes do not have the format
}

// Key decodes a record's key.
func (d *Decoder) Key(ctx context.Context, r *kgo.Record) Result {
	if dumplog.IsInternalTopic(r.Topic) && d.KeyAs == "auto" && r.Key != nil {
		return decodedInternal(dumplog.DecodeInternalKey(r.Topic, r.Key))
	}
	return d.part(ctx, r, "key", r.Key, d.KeyAs)
}

// Value decodes a record's value.
func (d *Decoder) Value(ctx context.Context, r *kgo.Record) Result {
	if dumplog.IsInternalTopic(r.Topic) && d.ValueAs == "auto" && r.Value != nil {
		return decodedInternal(dumplog.DecodeInternalValue(r.Topic, r.Key, r.Value))
	}
	return d.part(ctx, r, "value", r.Value, d.ValueAs)
}

func decodedInternal(r dumplog.InternalRecord, err error) Result {
	if err != nil {
		return Result{Err: err}
	}
	text := schemas.EscapeInvisible([]byte(r.JSON))
	return Result{Text: text, Numeric: text, Format: r.Type, Warning: r.Warning}
}

// part decodes a key or a value. A serializer may put what precedes the payload into a header.
func (d *Decoder) part(ctx context.Context, r *kgo.Record, name string, b []byte, format string) Result {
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

// Header decodes a header's value.
func (d *Decoder) Header(ctx context.Context, h kgo.RecordHeader) Result {
	if h.Key != "__key_schema_id" && h.Key != "__value_schema_id" {
		return d.decode(ctx, h.Value, "auto", "")
	}
	if ref, _, framed := schemas.Split(h.Value, ""); framed {
		return Result{Text: []byte(ref.String()), Format: "schema ID"}
	}
	return Result{}
}

func (d *Decoder) decode(ctx context.Context, b []byte, format, subject string) Result {
	if len(b) == 0 {
		return Result{}
	}
	switch format {
	case "text":
		if !utf8.Valid(b) {
			return Result{Text: bytes.ToValidUTF8(b, []byte("\uFFFD")), Format: format, Warning: "not UTF-8"}
		}
		return Result{Text: b, Format: format}
	case "hex":
		return Result{Text: hex.AppendEncode(nil, b), Format: format}
	case "base64":
		return Result{Text: base64.StdEncoding.AppendEncode(nil, b), Format: format}
	case "integer":
		return decodeInteger(b)
	case "float":
		return decodeFloat(b)
	case "uuid":
		if len(b) != len(uuid.UUID{}) {
			return Result{Err: fmt.Errorf("a UUID has 16 bytes, not %d", len(b))}
		}
		return Result{Text: []byte(uuid.UUID(b).String()), Format: format}
	case "schema":
		return d.bySchema(ctx, b, subject)
	}
	integer := (len(b) == 4 || len(b) == 8) && !isPlainText(b)
	// Much binary data starts with a one, so that is not taken for a GUID's prefix by default.
	if ref, _, framed := schemas.Split(b, subject); framed && ref.ID != 0 && d.registry != nil {
		// A large 64-bit integer also starts with a zero byte.
		out := d.bySchema(ctx, b, subject)
		fits, lookupFailed := out.Err == nil && !out.leftOver, out.Schema == nil && !errors.Is(out.Err, schemas.ErrNotFound)
		if fits || lookupFailed || !integer {
			return out
		}
	}
	if integer {
		return decodeInteger(b)
	}
	return Result{}
}

// isPlainText reports whether b is UTF-8 without control characters other than tabs and line ends.
func isPlainText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, IsBinary)
}

func decodeInteger(b []byte) Result {
	if !slices.Contains([]int{1, 2, 4, 8}, len(b)) {
		return Result{Err: fmt.Errorf("an integer has 1, 2, 4 or 8 bytes, not %d", len(b))}
	}
	n := int64(int8(b[0]))
	for _, next := range b[1:] {
		n = n<<8 | int64(next)
	}
	return Result{Text: strconv.AppendInt(nil, n, 10), Format: "int" + strconv.Itoa(8*len(b))}
}

func decodeFloat(b []byte) Result {
	switch len(b) {
	case 4:
		return Result{Text: fmt.Append(nil, math.Float32frombits(binary.BigEndian.Uint32(b))), Format: "float32"}
	case 8:
		return Result{Text: fmt.Append(nil, math.Float64frombits(binary.BigEndian.Uint64(b))), Format: "float64"}
	}
	return Result{Err: fmt.Errorf("a float has 4 or 8 bytes, not %d", len(b))}
}

func (d *Decoder) bySchema(ctx context.Context, b []byte, subject string) Result {
	id, payload, framed := schemas.Split(b, subject)
	switch {
	case d.registry == nil:
		return Result{Err: errors.New("no schema registry is configured")}
	case !framed:
		return Result{Err: errors.New("does not start with a zero byte and a schema ID")}
	}
	schema, err := d.registry.Cached(id), d.failed[id]
	if schema == nil && err == nil {
		if len(d.failed) >= failedLookups {
			return Result{Err: fmt.Errorf("schema %s was not looked up, because %d other IDs failed", id, failedLookups)}
		}
		if schema, err = d.registry.Schema(ctx, id); err != nil {
			d.failed[id] = err
		}
	}
	if schema == nil {
		return Result{Err: err}
	}
	out, err := schema.Decode(payload)
	if err != nil {
		return Result{Schema: schema, Err: err}
	}
	return Result{
		Text: out.JSON, Numeric: out.Numeric, Format: schema.Type + " #" + id.String(),
		Schema: schema, Warning: out.Warning, leftOver: out.LeftOver,
	}
}

// JSONValue is the result as a field of a JSON document, or nil if nothing was decoded.
func (v Result) JSONValue() any {
	switch {
	case v.Format == "":
		return nil
	case v.Numeric != nil:
		return json.RawMessage(v.Numeric)
	case strings.HasPrefix(v.Format, "int"):
		return json.RawMessage(v.Text)
	}
	return string(v.Text)
}

// Problem says why a key or value is not decoded, or not exactly. It is "" otherwise.
func (v Result) Problem() string {
	if v.Err != nil {
		return "not decoded: " + v.Err.Error()
	}
	return v.Warning
}

// IsBinary reports whether r is an ASCII control character other than a tab or a line end.
func IsBinary(r rune) bool {
	return r <= unicode.MaxASCII && unicode.IsControl(r) && r != '\t' && r != '\r' && r != '\n'
}
