package schemas

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Messages are written in Protobuf's JSON mapping. protojson alone would drop unknown fields
// silently, and refuse a whole record for one Any of an unknown type or one timestamp out of range.

const (
	maxMessageDepth = 100
	maxAnyCopyBytes = 64 << 20 // each nested Any is copied with all that it contains
)

func (s *protobufSchema) decode(payload []byte) (*output, error) {
	indexes, payload, err := messageIndexes(payload)
	if err != nil {
		return nil, err
	}
	counted, skipped := s.messageAt(indexes, true), s.messageAt(indexes, false)
	if !s.implicitEntries || skipped == nil || skipped == counted {
		return s.decodeAs(counted, payload)
	}
	out, err := s.decodeAs(skipped, payload)
	other, otherErr := s.decodeAs(counted, payload)
	switch {
	case otherErr != nil:
	case err != nil, len(out.warnings) > 0 && len(other.warnings) == 0:
		return other, nil
	case len(out.warnings) > 0 || len(other.warnings) == 0:
		out.warn(fmt.Sprintf("shown as %s, but serializers that count map entries mean %s by the same indexes", skipped.Name(), counted.Name()))
	}
	return out, err
}

// messageIndexes reads a count, then the path through nested messages, all as zigzag varints. A
// count of 0 stands for the first message.
func messageIndexes(payload []byte) (indexes []int64, rest []byte, err error) {
	r := avroReader{rest: payload}
	count, err := r.long()
	if err != nil || count < 0 || count > maxMessageDepth {
		return nil, nil, errors.New("invalid message indexes")
	}
	indexes = make([]int64, max(count, 1))
	for i := range count {
		if indexes[i], err = r.long(); err != nil {
			return nil, nil, errors.New("invalid message indexes")
		}
	}
	return indexes, r.rest, nil
}

// messageAt returns nil if the indexes name no message, or a map's entry.
func (s *protobufSchema) messageAt(indexes []int64, countEntries bool) (message protoreflect.MessageDescriptor) {
	messages := s.file.Messages()
	for _, index := range indexes {
		message = nil
		for i := 0; i < messages.Len() && message == nil; i++ {
			if m := messages.Get(i); countEntries || !m.IsMapEntry() {
				if index == 0 {
					message = m
				}
				index--
			}
		}
		if message == nil || message.IsMapEntry() {
			return nil
		}
		messages = message.Messages()
	}
	return message
}

func (s *protobufSchema) decodeAs(descriptor protoreflect.MessageDescriptor, payload []byte) (*output, error) {
	if descriptor == nil {
		return nil, errors.New("the message indexes name no message")
	}
	w := &protobufWriter{output: newOutput(payload), types: s.types}
	m, err := w.unmarshal(descriptor, payload)
	if err != nil {
		return nil, err
	}
	return w.output, w.message(m, 0)
}

type protobufWriter struct {
	*output
	types    *dynamicpb.Types
	anyBytes int
	plain    bool // within a well-known type that is written field by field
}

func (w *protobufWriter) unmarshal(descriptor protoreflect.MessageDescriptor, b []byte) (protoreflect.Message, error) {
	m := dynamicpb.NewMessage(descriptor)
	return m, proto.UnmarshalOptions{Resolver: w.types, RecursionLimit: maxMessageDepth, AllowPartial: true}.Unmarshal(b, m)
}

// hasOwnForm reports whether the JSON mapping has a special form for a type. Any is handled apart.
func hasOwnForm(d protoreflect.MessageDescriptor) bool {
	name, ok := strings.CutPrefix(string(d.FullName()), "google.protobuf.")
	return ok && slices.Contains([]string{"Timestamp", "Duration", "FieldMask", "Struct", "Value", "ListValue", "BoolValue", "BytesValue",
		"StringValue", "DoubleValue", "FloatValue", "Int32Value", "Int64Value", "UInt32Value", "UInt64Value"}, name)
}

func (w *protobufWriter) message(m protoreflect.Message, depth int) error {
	d, start := m.Descriptor(), len(w.text)
	if d.FullName() == "google.protobuf.Any" && hasFields(d, protoreflect.StringKind, protoreflect.BytesKind) {
		return w.any(m, depth)
	}
	special := !w.plain && hasOwnForm(d)
	w.plain = w.plain || special
	w.raw("{")
	if err := w.fields(m, depth); err != nil { // also finds the unknown fields of a special form
		return err
	}
	w.raw("}")
	if !special {
		return nil
	}
	w.plain = false
	if d.ParentFile().Package() == "google.protobuf" {
		if text, err := wellKnownJSON(m); err == nil {
			w.text = w.text[:start]
			return w.compact(text)
		}
	}
	w.warn(fmt.Sprintf("a %s is invalid, and is shown field by field", d.FullName()))
	return nil
}

// wellKnownJSON recovers, because protojson trusts a type's name, and a registry can serve any
// definition under it.
func wellKnownJSON(m protoreflect.Message) (text []byte, err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("not the standard definition")
		}
	}()
	return protojson.Marshal(m.Interface())
}

// hasFields reports whether a type has exactly these singular fields, numbered from 1.
func hasFields(d protoreflect.MessageDescriptor, kinds ...protoreflect.Kind) bool {
	for i, kind := range kinds {
		if f := d.Fields().ByNumber(protowire.Number(i + 1)); f == nil || f.Kind() != kind || f.IsList() {
			return false
		}
	}
	return d.Fields().Len() == len(kinds)
}

func fieldOf(m protoreflect.Message, number protowire.Number) protoreflect.Value {
	return m.Get(m.Descriptor().Fields().ByNumber(number))
}

func (w *protobufWriter) fields(m protoreflect.Message, depth int) error {
	d := m.Descriptor()
	var fields, extensions []protoreflect.FieldDescriptor
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); m.Has(f) || !f.HasPresence() {
			fields = append(fields, f)
		} else if f.Cardinality() == protoreflect.Required {
			w.warn(fmt.Sprintf("the required field %s is missing", f.FullName()))
		}
	}
	m.Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		if f.IsExtension() {
			extensions = append(extensions, f)
		}
		return true
	})
	slices.SortFunc(extensions, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.FullName(), b.FullName()) })
	for _, f := range append(fields, extensions...) {
		w.key(f.TextName())
		if err := w.field(f, m.Get(f), depth+1); err != nil {
			return err
		}
	}
	if d.FullName() == "confluent.type.Decimal" && hasFields(d, protoreflect.BytesKind, protoreflect.Uint32Kind, protoreflect.Int32Kind) {
		if text, ok := decimalText(fieldOf(m, 1).Bytes(), fieldOf(m, 3).Int()); ok {
			w.key("@decimal")
			w.raw(text)
		}
	}
	w.warnOfUnknown(m)
	return nil
}

func (w *protobufWriter) warnOfUnknown(m protoreflect.Message) {
	for rest := m.GetUnknown(); len(rest) > 0 && len(w.warnings) < maxWarnings; {
		number, _, size := protowire.ConsumeField(rest)
		if size < 0 {
			return
		}
		w.warn(fmt.Sprintf("field %d of %s is not shown: the schema lacks it, or gives it another type", number, m.Descriptor().FullName()))
		rest = rest[size:]
	}
}

func (w *protobufWriter) any(m protoreflect.Message, depth int) error {
	url, value := fieldOf(m, 1).String(), fieldOf(m, 2).Bytes()
	w.warnOfUnknown(m)
	if url == "" && len(value) == 0 {
		w.raw("{}")
		return nil
	}
	w.anyBytes += len(value)
	if w.anyBytes > maxAnyCopyBytes {
		return limitError("too many Any values for a record of this size")
	}
	w.raw("{")
	defer w.raw("}")
	w.key("@type")
	w.quote(url)
	var inner protoreflect.Message
	t, err := w.types.FindMessageByURL(url)
	if err == nil {
		inner, err = w.unmarshal(t.Descriptor(), value)
	}
	switch {
	case err != nil:
		w.warn(fmt.Sprintf("an Any is shown in base64: the schema lacks %.80q, or the value does not match it", url))
		w.key("@value")
		w.quote(base64.StdEncoding.EncodeToString(value))
		return nil
	case hasOwnForm(t.Descriptor()) || t.Descriptor().FullName() == m.Descriptor().FullName():
		if err := w.check(depth, maxMessageDepth); err != nil {
			return err
		}
		w.key("value")
		return w.message(inner, depth+1)
	}
	return w.fields(inner, depth)
}

func (w *protobufWriter) field(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) error {
	switch {
	case f.IsList():
		w.raw("[")
		defer w.raw("]")
		for i := range v.List().Len() {
			w.next()
			if err := w.single(f, v.List().Get(i), depth); err != nil {
				return err
			}
		}
		return w.check(depth, maxMessageDepth)
	case f.IsMap():
		var keys []protoreflect.MapKey
		v.Map().Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
			keys = append(keys, key)
			return true
		})
		slices.SortFunc(keys, compareKeys)
		w.raw("{")
		defer w.raw("}")
		for _, key := range keys {
			w.key(key.String())
			if err := w.single(f.MapValue(), v.Map().Get(key), depth); err != nil {
				return err
			}
		}
		return w.check(depth, maxMessageDepth)
	}
	return w.single(f, v, depth)
}

func compareKeys(a, b protoreflect.MapKey) int {
	switch a.Interface().(type) {
	case int32, int64:
		return cmp.Compare(a.Int(), b.Int())
	case uint32, uint64:
		return cmp.Compare(a.Uint(), b.Uint())
	}
	return cmp.Compare(a.String(), b.String())
}

func (w *protobufWriter) single(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) error {
	if err := w.check(depth, maxMessageDepth); err != nil {
		return err
	}
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		return w.message(value, depth)
	case protoreflect.EnumNumber:
		if known := f.Enum().Values().ByNumber(value); known == nil {
			w.integer(int64(value))
		} else if f.Enum().FullName() == "google.protobuf.NullValue" {
			w.raw("null")
		} else {
			w.quote(string(known.Name()))
		}
	case float32:
		w.float(float64(value), 32)
	case float64:
		w.float(value, 64)
	case []byte:
		w.quote(base64.StdEncoding.EncodeToString(value))
	case string, int64, uint64:
		w.quote(v.String())
	default:
		w.raw(v.String())
	}
	return nil
}
