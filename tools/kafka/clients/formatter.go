package clients

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
)

// formatter prints a record as Kafka's default formatter does.
type formatter struct {
	off                                               bool
	timestamp, key, offset, partition, headers, value bool
	delivery, epoch                                   bool
	keySeparator, lineSeparator, headersSeparator     string
	nullLiteral                                       string
	keyText, valueText, headerText                    deserialize
	internal                                          *internalFormatter // replaces all of the above
	warnings                                          []string
}

// deserialize shows a field. If ok is false, text says why it cannot.
type deserialize func([]byte) (text string, ok bool)

func newFormatter(set *options.Set) (*formatter, error) {
	props, err := readConsoleProperties(set, "formatter-config")
	if err != nil {
		return nil, err
	}
	f := &formatter{timestamp: props.boolean("print.timestamp", false), key: props.boolean("print.key", false),
		offset: props.boolean("print.offset", false), partition: props.boolean("print.partition", false),
		headers: props.boolean("print.headers", false), value: props.boolean("print.value", true),
		delivery: props.boolean("print.delivery", false), epoch: props.boolean("print.epoch", false),
		keySeparator: props.get("key.separator", "\t"), lineSeparator: props.get("line.separator", "\n"),
		headersSeparator: props.get("headers.separator", ","), nullLiteral: props.get("null.literal", "null")}
	for _, name := range slices.Sorted(maps.Keys(props)) {
		if strings.HasSuffix(name, "deserializer.encoding") && !strings.EqualFold(strings.ReplaceAll(props[name], "-", ""), "UTF8") {
			f.warnings = append(f.warnings, "The property '"+name+"' is ignored: the bytes are printed as they are.")
		}
	}
	class := func(option, property string) string {
		if v, _ := set.Value(option); v != "" {
			return v
		}
		return props[property]
	}
	if f.keyText, err = deserializer(class("key-deserializer", "key.deserializer")); err != nil {
		return nil, err
	}
	if f.valueText, err = deserializer(class("value-deserializer", "value.deserializer")); err != nil {
		return nil, err
	}
	if f.headerText, err = deserializer(props["headers.deserializer"]); err != nil {
		return nil, err
	}
	name, err := set.Value("formatter")
	if err != nil {
		return nil, err
	}
	switch class := name[strings.LastIndexByte(name, '.')+1:]; class {
	case "", "DefaultMessageFormatter", "LoggingMessageFormatter": // the latter also logs below the tools' level
	case "NoOpMessageFormatter":
		f.off = true
	default:
		if f.internal = internalFormatters[class]; f.internal == nil {
			return nil, &cli.ArgumentError{Reason: "the formatter " + name + " is not supported"}
		}
	}
	return f, nil
}

// line formats a record. deliveries is 0 outside a share group. If a deserializer fails, it returns
// the error and a line with a placeholder.
func (f *formatter) line(r *kgo.Record, deliveries int16) (line []byte, err error) {
	switch {
	case f.off:
		return nil, nil
	case f.internal != nil:
		return f.internal.line(r)
	}
	text := func(b []byte, as deserialize) string {
		if b == nil {
			return f.nullLiteral
		}
		shown, ok := as(b)
		if !ok {
			err = &cli.Exception{Class: "org.apache.kafka.common.errors.SerializationException",
				Reason: fmt.Sprintf("Cannot deserialize the record at offset %d of %s-%d %s", r.Offset, r.Topic, r.Partition, shown)}
		}
		return shown
	}
	var parts []string
	if f.timestamp {
		kind := "CreateTime"
		if r.Attrs.TimestampType() == 1 {
			kind = "LogAppendTime"
		}
		ms := r.Timestamp.UnixMilli()
		if r.Attrs.TimestampType() == -1 {
			kind, parts = "", append(parts, "NO_TIMESTAMP")
		}
		if kind != "" {
			parts = append(parts, kind+":"+strconv.FormatInt(ms, 10))
		}
	}
	if f.partition {
		parts = append(parts, "Partition:"+strconv.Itoa(int(r.Partition)))
	}
	if f.offset {
		parts = append(parts, "Offset:"+strconv.FormatInt(r.Offset, 10))
	}
	if f.delivery {
		parts = append(parts, "Delivery:"+optional(int32(deliveries), deliveries > 0))
	}
	if f.epoch { // Kafka's share consumer does not show it
		parts = append(parts, "Epoch:"+optional(r.LeaderEpoch, r.LeaderEpoch >= 0 && deliveries == 0))
	}
	if f.headers {
		parts = append(parts, f.headersOf(r, text))
	}
	if f.key {
		parts = append(parts, text(r.Key, f.keyText))
	}
	if f.value {
		parts = append(parts, text(r.Value, f.valueText))
	}
	return []byte(strings.Join(parts, f.keySeparator) + f.lineSeparator), err
}

func (f *formatter) headersOf(r *kgo.Record, text func([]byte, deserialize) string) string {
	if len(r.Headers) == 0 {
		return "NO_HEADERS"
	}
	var parts []string
	for _, h := range r.Headers {
		parts = append(parts, h.Key+":"+text(h.Value, f.headerText))
	}
	return strings.Join(parts, f.headersSeparator)
}

func optional(n int32, present bool) string {
	if !present {
		return "NOT_PRESENT"
	}
	return strconv.Itoa(int(n))
}

// deserializer returns how bytes written by a Java serializer are shown.
func deserializer(class string) (deserialize, error) {
	number := func(size int, show func([]byte) string) deserialize {
		return func(b []byte) (string, bool) {
			if len(b) != size {
				return fmt.Sprintf("(%d bytes instead of %d)", len(b), size), false
			}
			return show(b), true
		}
	}
	switch class[strings.LastIndexByte(class, '.')+1:] {
	case "", "StringDeserializer", "ByteArrayDeserializer", "BytesDeserializer", "UUIDDeserializer":
		return func(b []byte) (string, bool) { return string(b), true }, nil
	case "LongDeserializer":
		return number(8, func(b []byte) string { return strconv.FormatInt(int64(binary.BigEndian.Uint64(b)), 10) }), nil
	case "IntegerDeserializer":
		return number(4, func(b []byte) string { return strconv.Itoa(int(int32(binary.BigEndian.Uint32(b)))) }), nil
	case "ShortDeserializer":
		return number(2, func(b []byte) string { return strconv.Itoa(int(int16(binary.BigEndian.Uint16(b)))) }), nil
	case "DoubleDeserializer":
		return number(8, func(b []byte) string {
			return config.FormatDouble(math.Float64frombits(binary.BigEndian.Uint64(b)))
		}), nil
	case "FloatDeserializer":
		return number(4, func(b []byte) string {
			shortest := strconv.FormatFloat(float64(math.Float32frombits(binary.BigEndian.Uint32(b))), 'g', -1, 32)
			widened, _ := strconv.ParseFloat(shortest, 64) // has the same digits, unlike a conversion
			return config.FormatDouble(widened)
		}), nil
	}
	return nil, &cli.ArgumentError{Reason: "the deserializer " + class + " is not supported"}
}
