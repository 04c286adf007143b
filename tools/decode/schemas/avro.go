package schemas

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"
	"uuid"
)

// Avro is written as JSON while it is read. Decoding into Go's maps first would lose the branch of
// a union and the order of entries, and could not be stopped at a limit.

const maxAvroDepth = 1000

var errShort = errors.New("the data ends too early")

func avroDecoder(text string, references []source) (decoder, error) {
	names := avroNames{}
	for _, ref := range references {
		if _, err := names.parseText(ref.text); err != nil {
			return nil, fmt.Errorf("reference %.80q: %w", ref.name, err)
		}
	}
	root, err := names.parseText(text)
	if err != nil {
		return nil, err
	}
	return func(payload []byte) (*output, error) {
		r := &avroReader{output: newOutput(payload), rest: payload}
		if root.kind == "bytes" { // serializers write these without Avro's length prefix
			r.bytes(root, payload)
			return r.output, nil
		}
		if err := r.value(root, 0); err != nil {
			return nil, err
		}
		r.leftOver = len(r.rest) > 0
		if r.leftOver {
			r.warn(fmt.Sprintf("the last %d of %d bytes are left over, so this may not be the writer's schema", len(r.rest), len(payload)))
		}
		if r.hasTimes {
			again := &avroReader{output: newOutput(payload), rest: payload, numericTimes: true}
			err := again.value(root, 0)
			r.numeric = again.text
			return r.output, err
		}
		return r.output, nil
	}, nil
}

type avroReader struct {
	*output
	rest                   []byte
	numericTimes, hasTimes bool
}

func (r *avroReader) long() (int64, error) {
	n, size := binary.Varint(r.rest)
	if size == 0 {
		return 0, errShort
	} else if size < 0 {
		return 0, errors.New("a number has more than 64 bits")
	}
	r.rest = r.rest[size:]
	return n, nil
}

func (r *avroReader) take(n int64) (b []byte, err error) {
	if n < 0 || n > int64(len(r.rest)) {
		return nil, fmt.Errorf("a value has the length %d, and %d bytes remain", n, len(r.rest))
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b, nil
}

func (r *avroReader) prefixed() ([]byte, error) {
	n, err := r.long()
	if err != nil {
		return nil, err
	}
	return r.take(n)
}

func (r *avroReader) index(t *avroType, count int) (int64, error) {
	i, err := r.long()
	if err == nil && (i < 0 || i >= int64(count)) {
		err = fmt.Errorf("%.80s has no index %d", t.name, i)
	}
	return i, err
}

func (r *avroReader) value(t *avroType, depth int) error {
	if err := r.check(depth, maxAvroDepth); err != nil {
		return err
	}
	switch t.kind {
	case "record":
		r.raw("{")
		for i, name := range t.names {
			r.key(name)
			if err := r.value(t.types[i], depth+1); err != nil {
				return err
			}
		}
		r.raw("}")
		return nil
	case "array", "map":
		return r.blocks(t, depth)
	case "union":
		return r.union(t, depth)
	}
	return r.scalar(t)
}

func (r *avroReader) scalar(t *avroType) (err error) {
	var b []byte
	var n int64
	switch t.kind {
	case "null":
		r.raw("null")
	case "boolean":
		b, err = r.take(1)
		if err == nil && b[0] > 1 {
			err = fmt.Errorf("a boolean has the value %d", b[0])
		} else if err == nil {
			r.raw([]string{"false", "true"}[b[0]])
		}
	case "int", "long":
		n, err = r.long()
		if t.kind == "int" && n != int64(int32(n)) {
			err = fmt.Errorf("an int has the value %d", n)
		}
		r.number(t, n)
	case "float":
		if b, err = r.take(4); err == nil {
			r.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))), 32)
		}
	case "double":
		if b, err = r.take(8); err == nil {
			r.float(math.Float64frombits(binary.LittleEndian.Uint64(b)), 64)
		}
	case "string":
		b, err = r.prefixed()
		r.quote(string(b))
	case "bytes":
		b, err = r.prefixed()
		r.bytes(t, b)
	case "fixed":
		if b, err = r.take(t.size); err == nil {
			r.bytes(t, b)
		}
	case "enum":
		if n, err = r.index(t, len(t.names)); err == nil {
			r.quote(t.names[n])
		}
	}
	return err
}

// union names the branch, as Avro's JSON encoding does, where the value alone would not identify
// it.
func (r *avroReader) union(t *avroType, depth int) error {
	i, err := r.index(t, len(t.types))
	if err != nil {
		return err
	}
	branch, start := t.types[i], len(r.text)
	if branch.kind == "null" || !t.ambiguous {
		if err := r.value(branch, depth+1); err != nil {
			return err
		}
		if isFloat := branch.kind == "float" || branch.kind == "double"; isFloat && t.hasString && r.text[start] == '"' {
			r.text = fmt.Appendf(r.text[:start], `{%q:%s}`, branch.name, string(r.text[start:])) // NaN, not the string "NaN"
		}
		return nil
	}
	r.raw("{")
	r.key(branch.name)
	err = r.value(branch, depth+1)
	r.raw("}")
	return err
}

// blocks reads an array or a map. A negative count is followed by the block's size in bytes.
func (r *avroReader) blocks(t *avroType, depth int) error {
	brackets, keys := "[]", map[string]bool(nil)
	if t.kind == "map" {
		brackets, keys = "{}", map[string]bool{}
	}
	r.raw(brackets[:1])
	for {
		count, err := r.long()
		if count < 0 {
			count = -max(count, -math.MaxInt64)
			_, err = r.long()
		}
		if count == 0 || err != nil {
			r.raw(brackets[1:])
			return err
		}
		for range count {
			if keys == nil {
				r.next()
			} else if err := r.mapKey(keys); err != nil {
				return err
			}
			if err := r.value(t.types[0], depth+1); err != nil {
				return err
			}
		}
	}
}

func (r *avroReader) mapKey(seen map[string]bool) error {
	b, err := r.prefixed()
	key := string(b)
	if seen[key] {
		r.warn("a map repeats a key, of which consumers keep the last value")
	}
	seen[key] = true
	r.key(key)
	return err
}

// bytes writes a logical type's value, or else one character from U+0000 to U+00FF for each byte,
// as Avro's JSON encoding does.
func (r *avroReader) bytes(t *avroType, b []byte) {
	switch t.logical {
	case "uuid":
		r.quote(uuid.UUID(b).String())
		return
	case "duration":
		part := func(i int) uint32 { return binary.LittleEndian.Uint32(b[4*i:]) }
		r.text = fmt.Appendf(r.text, `{"months":%d,"days":%d,"milliseconds":%d}`, part(0), part(1), part(2))
		return
	case "decimal", "big-decimal":
		if text, ok := avroDecimal(t, b); ok {
			r.raw(text)
			return
		}
		r.warn("a decimal is invalid or too long, and is shown as bytes")
	}
	r.raw(`"`)
	for _, c := range b {
		if c >= 0x7f {
			r.text = appendEscape(r.text, rune(c))
		} else {
			r.character(rune(c))
		}
	}
	r.raw(`"`)
}

func avroDecimal(t *avroType, b []byte) (string, bool) {
	if t.logical == "decimal" {
		text, ok := decimalText(b, t.scale)
		return text, ok && t.scale >= 0
	}
	inner := avroReader{rest: b} // a big-decimal holds its digits as bytes, then its scale as an int
	unscaled, err := inner.prefixed()
	scale, scaleErr := inner.long()
	if err != nil || scaleErr != nil || len(inner.rest) > 0 || scale != int64(int32(scale)) {
		return "", false
	}
	return decimalText(unscaled, scale)
}

const (
	secondsPerDay = 24 * 60 * 60
	dateLayout    = "2006-01-02T"
)

// avroTimes are the logical types of dates and times.
var avroTimes = map[string]struct {
	kind      string
	perSecond int64 // 0 for days
	layout    string
}{
	"date":                   {"int", 0, time.DateOnly},
	"time-millis":            {"int", 1e3, "15:04:05.000"},
	"time-micros":            {"long", 1e6, "15:04:05.000000"},
	"timestamp-millis":       {"long", 1e3, dateLayout + "15:04:05.000Z"},
	"timestamp-micros":       {"long", 1e6, dateLayout + "15:04:05.000000Z"},
	"timestamp-nanos":        {"long", 1e9, dateLayout + "15:04:05.000000000Z"},
	"local-timestamp-millis": {"long", 1e3, dateLayout + "15:04:05.000"},
	"local-timestamp-micros": {"long", 1e6, dateLayout + "15:04:05.000000"},
	"local-timestamp-nanos":  {"long", 1e9, dateLayout + "15:04:05.000000000"},
}

// number writes a date or time in ISO 8601. One that this cannot express stays a number.
func (r *avroReader) number(t *avroType, n int64) {
	const year1, year10000 = -62135596800, 253402300800
	if t.logical == "" || r.numericTimes {
		r.integer(n)
		return
	}
	unit := avroTimes[t.logical]
	seconds, nanoseconds := n*secondsPerDay, int64(0)
	if unit.perSecond > 0 {
		seconds, nanoseconds = n/unit.perSecond, n%unit.perSecond*(1e9/unit.perSecond)
	}
	if nanoseconds < 0 {
		seconds, nanoseconds = seconds-1, nanoseconds+1e9
	}
	timeOfDay := t.logical == "time-millis" || t.logical == "time-micros"
	if seconds < year1 || seconds >= year10000 || timeOfDay && (seconds < 0 || seconds >= secondsPerDay) {
		r.warn("a " + t.logical + " is out of range, and is shown as a number")
		r.integer(n)
		return
	}
	r.hasTimes = true
	r.quote(time.Unix(seconds, nanoseconds).UTC().Format(unit.layout))
}
