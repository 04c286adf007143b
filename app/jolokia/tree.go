package jolokia

import (
	"bufio"
	"encoding/json"
	"iter"
	"math"
	"strconv"
	"strings"

	"barnabas/broker/metrics/mbean"
)

// A response is a tree whose nodes are made while it is written, so that one about all beans of a
// large broker is never held in memory.
type (
	object iter.Seq2[string, any]
	list   iter.Seq[any]
	// shallow is a value whose objects below a depth are written as 1, as in Jolokia's list.
	shallow struct {
		value any
		depth int
	}
)

// fields makes an object of alternating names and values.
func fields(pairs ...any) object {
	return func(yield func(string, any) bool) {
		for i := 0; i < len(pairs) && yield(pairs[i].(string), pairs[i+1]); i += 2 {
		}
	}
}

func isEmpty(o object) bool {
	for range o {
		return false
	}
	return true
}

func asObject(value any) (object, bool) {
	if m, isUsage := value.(mbean.MemoryUsage); isUsage {
		return object(m.Items()), true
	}
	o, isObject := value.(object)
	return o, isObject
}

// descend returns the part of a value at a path, or nil. A * keeps its level, with the fields that
// have the rest of the path.
func descend(value any, path []string) any {
	if len(path) == 0 {
		return value
	}
	o, isObject := asObject(value)
	if !isObject {
		return nil
	}
	if path[0] != "*" {
		for name, field := range o {
			if name == path[0] {
				return descend(field, path[1:])
			}
		}
		return nil
	}
	matching := object(func(yield func(string, any) bool) {
		for name, field := range o {
			if field = descend(field, path[1:]); field != nil && !yield(name, field) {
				return
			}
		}
	})
	if isEmpty(matching) {
		return nil
	}
	return matching
}

// writeJSON stops at the first error of out. A negative depth is no limit.
func writeJSON(out *bufio.Writer, value any, depth int) error {
	o, isObject := asObject(value)
	if isObject && depth != 0 {
		separator := ""
		out.WriteByte('{')
		for name, field := range o {
			out.WriteString(separator)
			out.Write(append(appendString(out.AvailableBuffer(), name), ':'))
			if err := writeJSON(out, field, depth-1); err != nil {
				return err
			}
			separator = ","
		}
		return out.WriteByte('}')
	}
	if isObject {
		return out.WriteByte('1')
	}
	switch value := value.(type) {
	case shallow:
		return writeJSON(out, value.value, value.depth)
	case list:
		separator := ""
		out.WriteByte('[')
		for item := range value {
			out.WriteString(separator)
			if err := writeJSON(out, item, depth); err != nil {
				return err
			}
			separator = ","
		}
		return out.WriteByte(']')
	}
	_, err := out.Write(appendScalar(out.AvailableBuffer(), value))
	return err
}

func appendScalar(b []byte, value any) []byte {
	switch value := value.(type) {
	case string:
		return appendString(b, value)
	case int64:
		return strconv.AppendInt(b, value, 10)
	case int32:
		return strconv.AppendInt(b, int64(value), 10)
	case float64:
		if math.IsNaN(value) || math.IsInf(value, 0) {
			return append(b, "null"...)
		}
		if value == math.Trunc(value) { // clients choose a field's type by the decimal point
			return strconv.AppendFloat(b, value, 'f', 1, 64)
		}
		return strconv.AppendFloat(b, value, 'g', -1, 64)
	}
	text, _ := json.Marshal(value) // nil, a small number, a bool, a TimeUnit or a request that was valid JSON
	return append(b, text...)
}

func appendString(b []byte, s string) []byte {
	if !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) {
		return append(append(append(b, '"'), s...), '"')
	}
	text, _ := json.Marshal(s)
	return append(b, text...)
}
