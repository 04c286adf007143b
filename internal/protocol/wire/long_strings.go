package wire

import (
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
// shortened, and a resource with another long string gets an error instead. That holds for flexible
// versions too, because Java's clients refuse a long string in every version. The result is nil if the
// response has no field for that error.
func appendWithLongStrings(dst []byte, resp kmsg.Response) []byte {
	original := reflect.ValueOf(resp)
	if original.Kind() != reflect.Pointer {
		return nil
	}
	copied := reflect.New(original.Type().Elem())
	copied.Elem().Set(original.Elem())
	if removeLongStrings(copied.Elem()) > 0 {
		return nil
	}
	return copied.Interface().(kmsg.Response).AppendTo(dst)
}

// removeLongStrings returns the length of a string in v that still does not fit, or 0. It copies each
// slice and pointer before it changes the target, which the handler may share with other responses.
func removeLongStrings(v reflect.Value) (tooLong int) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() > maxStringBytes {
			return v.Len()
		}
	case reflect.Struct:
		return removeFromStruct(v)
	case reflect.Pointer:
		if v.IsNil() {
			return 0
		}
		target := reflect.New(v.Type().Elem())
		target.Elem().Set(v.Elem())
		v.Set(target)
		return removeLongStrings(target.Elem())
	case reflect.Slice:
		if kind := v.Type().Elem().Kind(); v.Len() == 0 || kind != reflect.Struct && kind != reflect.String {
			return 0
		}
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		for i := range v.Len() {
			tooLong = max(tooLong, removeLongStrings(v.Index(i)))
		}
	}
	return tooLong
}

func removeFromStruct(v reflect.Value) (tooLong int) {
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
		tooLong = max(tooLong, removeLongStrings(field))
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
	for _, field := range resource.Fields() {
		text := reflect.Indirect(field)
		if field.Kind() == reflect.Slice || text.Kind() == reflect.String && text.Len() > maxStringBytes {
			field.SetZero()
		}
	}
	message := fmt.Sprintf("The response has a string of %d bytes, but the protocol allows only %d.", tooLong, maxStringBytes)
	resource.FieldByName("ErrorCode").SetInt(int64(kerr.UnknownServerError.Code))
	resource.FieldByName("ErrorMessage").Set(reflect.ValueOf(&message))
}
