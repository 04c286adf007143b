package wire

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kmsg refuses a whole message that has a string of more than maxStringBytes. Requests cannot bring
// one in, but ZooKeeper can, and so can an error message that quotes a name. This file encodes such
// a response. It uses reflection, because it serves every API and runs only after that refusal.

const maxStringBytes = math.MaxInt16

// ShortMessage returns an error message that fits into a string of the protocol.
func ShortMessage(message *string) *string {
	if message == nil || len(*message) <= maxStringBytes {
		return message
	}
	// A message usually quotes a name and then gives the reason, so both ends are kept.
	const kept = 500
	text := *message
	head, tail := kept, len(text)-kept
	for range utf8.UTFMax - 1 {
		if !utf8.RuneStart(text[head]) {
			head--
		}
		if !utf8.RuneStart(text[tail]) {
			tail++
		}
	}
	return new(fmt.Sprintf("%s[%d bytes left out]%s", text[:head], tail-head, text[tail:]))
}

// appendWithLongStrings appends the body of a response that kmsg has refused. Error messages are
// shortened. A flexible version sends other long strings whole. In an older version, the resource
// that has one gets an error instead. The result is nil if none of this is possible.
func appendWithLongStrings(dst []byte, resp kmsg.Response) []byte {
	original := reflect.ValueOf(resp)
	if original.Kind() != reflect.Pointer {
		return nil
	}
	copied := reflect.New(original.Type().Elem())
	copied.Elem().Set(original.Elem())
	r := stringRewriter{flexible: resp.IsFlexible()}
	if r.rewrite(copied.Elem()) > 0 {
		return nil
	}
	encoded := copied.Interface().(kmsg.Response).AppendTo(dst)
	if encoded == nil {
		return nil
	}
	encoded = r.restore(encoded, len(dst))
	// A tagged field begins with its size, which is wrong if a string in that field was restored.
	decoded := kmsg.ResponseForKey(resp.Key())
	decoded.SetVersion(resp.GetVersion())
	if decoded.ReadFrom(encoded[len(dst):]) != nil {
		return nil
	}
	return encoded
}

// stringRewriter removes the long strings from a copy of a response. It copies each slice and
// pointer before it changes the target, which the handler may share with other responses.
type stringRewriter struct {
	flexible bool
	hidden   []hiddenString
}

// hiddenString is a long string, and the random text that kmsg encodes in its place.
type hiddenString struct{ placeholder, text string }

// rewrite returns the length of a string in v that still does not fit, or 0.
func (r *stringRewriter) rewrite(v reflect.Value) (tooLong int) {
	switch v.Kind() {
	case reflect.String:
		return r.rewriteString(v)
	case reflect.Struct:
		return r.rewriteStruct(v)
	case reflect.Pointer:
		if v.IsNil() {
			return 0
		}
		target := reflect.New(v.Type().Elem())
		target.Elem().Set(v.Elem())
		v.Set(target)
		return r.rewrite(target.Elem())
	case reflect.Slice:
		if kind := v.Type().Elem().Kind(); v.Len() == 0 || kind != reflect.Struct && kind != reflect.String {
			return 0
		}
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		for i := range v.Len() {
			tooLong = max(tooLong, r.rewrite(v.Index(i)))
		}
	}
	return tooLong
}

func (r *stringRewriter) rewriteString(v reflect.Value) (tooLong int) {
	switch {
	case v.Len() <= maxStringBytes:
		return 0
	case !r.flexible:
		return v.Len()
	}
	hidden := hiddenString{placeholder: rand.Text(), text: v.String()}
	r.hidden = append(r.hidden, hidden)
	v.SetString(hidden.placeholder)
	return 0
}

func (r *stringRewriter) rewriteStruct(v reflect.Value) (tooLong int) {
	for i := range v.NumField() {
		field := v.Field(i)
		if !field.CanSet() {
			continue
		}
		message, nullable := field.Interface().(*string)
		if nullable && strings.HasSuffix(v.Type().Field(i).Name, "ErrorMessage") {
			field.Set(reflect.ValueOf(ShortMessage(message)))
			continue
		}
		tooLong = max(tooLong, r.rewrite(field))
	}
	if tooLong > 0 && v.FieldByName("ErrorCode").IsValid() && v.FieldByName("ErrorMessage").IsValid() {
		failResource(v, tooLong)
		return 0
	}
	return tooLong
}

// failResource replaces the content of a resource with the error code that Kafka sends in this case.
// The resource keeps its name.
func failResource(resource reflect.Value, tooLong int) {
	for i := range resource.NumField() {
		field := resource.Field(i)
		text := reflect.Indirect(field)
		if field.Kind() == reflect.Slice || text.Kind() == reflect.String && text.Len() > maxStringBytes {
			field.SetZero()
		}
	}
	message := fmt.Sprintf("The response has a string of %d bytes, but this version of the request allows only %d.", tooLong, maxStringBytes)
	resource.FieldByName("ErrorCode").SetInt(int64(kerr.UnknownServerError.Code))
	resource.FieldByName("ErrorMessage").Set(reflect.ValueOf(&message))
}

// restore puts the hidden strings into the body that begins at start.
func (r *stringRewriter) restore(encoded []byte, start int) []byte {
	rest := bytes.Clone(encoded[start:])
	encoded = encoded[:start]
	for _, hidden := range r.hidden { // in the order of the fields, which is that of the encoding
		before, after, found := bytes.Cut(rest, appendCompactString(nil, hidden.placeholder))
		if !found { // this version lacks the field
			continue
		}
		encoded = append(encoded, before...)
		encoded = appendCompactString(encoded, hidden.text)
		rest = after
	}
	return append(encoded, rest...)
}

// appendCompactString is like the function of kbin, but takes a string of any length.
func appendCompactString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s))+1)
	return append(dst, s...)
}
