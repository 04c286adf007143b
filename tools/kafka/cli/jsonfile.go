package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"strconv"
	"strings"
	"unicode"

	"barnabas/config/textfile"
	"barnabas/tools/input/pasted"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
)

// JSON input files are read strictly: a value of the wrong type is refused with its path, since the
// controller has to act on whatever a tool lets through. Unknown fields are ignored.

// JSONValue is a value in such a file, with its path.
type JSONValue struct {
	path  string // such as partitions[2].replicas; "" for the whole
	value textfile.JSON
}

const shownSource = 500 // bytes of a faulty file that its error quotes

// ReadJSONFile reads a whole file as one JSON object.
func ReadJSONFile(path string) (JSONValue, error) {
	data, err := textfile.Plan.Read(path)
	if err != nil {
		return JSONValue{}, err
	}
	return ParseJSON(data)
}

func ParseJSON(data []byte) (JSONValue, error) {
	if len(bytes.TrimSpace(data)) == 0 {
		return JSONValue{}, &AdminOperationError{"The input string is not a valid JSON: it is empty"}
	}
	data, err := pasted.Plan(data)
	if err == nil {
		err = textfile.CheckDepth(data)
	}
	if err != nil {
		return JSONValue{}, &AdminOperationError{"The input string is not a valid JSON: " + err.Error()}
	}
	if !json.Valid(data) {
		return JSONValue{}, syntaxError(data, json.Unmarshal(data, new(struct{})))
	}
	v := textfile.JSON(bytes.TrimSpace(data))
	if !v.IsObject() {
		return JSONValue{}, &AdminOperationError{"Expected a JSON object, but it is " + kindOf(v)}
	}
	return JSONValue{"", v}, nil
}

// syntaxError formats a syntax error. An unrecognized token gets Kafka's message.
func syntaxError(data []byte, err error) error {
	if fault := pasted.JSONFault(data); fault != "" {
		return &AdminOperationError{"The input string is not a valid JSON: " + fault}
	}
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) || endsEarly(data, syntax) {
		return &AdminOperationError{"The input string is not a valid JSON: it ends too early"}
	}
	at := max(syntax.Offset-1, 0)
	start := at
	for start > 0 && wordByte(data[start-1]) {
		start--
	}
	end := start
	for end < int64(len(data)) && wordByte(data[end]) {
		end++
	}
	if start < end && unicode.IsLetter(rune(data[start])) {
		source := fmt.Sprintf("(String)\"%s\"", data[:min(len(data), shownSource)])
		if Compat39() {
			source = "REDACTED (`StreamReadFeature.INCLUDE_SOURCE_IN_LOCATION` disabled)"
		} else if len(data) > shownSource {
			source += fmt.Sprintf("[truncated %d chars]", len(data)-shownSource)
		}
		return &AdminOperationError{fmt.Sprintf("Unrecognized token '%s': was expecting (JSON String, "+
			"Number, Array, Object or token 'null', 'true' or 'false')\n at [Source: %s; line: %d, column: %d]",
			textfile.Excerpt(string(data[start:end])), source, lineOf(data, end), columnOf(data, end))}
	}
	return &AdminOperationError{fmt.Sprintf("The input string is not a valid JSON: %s at line %d, column %d", syntax, lineOf(data, at), columnOf(data, at))}
}

// endsEarly distinguishes a truncated text from an error in its last byte.
func endsEarly(data []byte, syntax *json.SyntaxError) bool {
	if syntax.Offset < int64(len(data)) {
		return false
	}
	return errors.Is(json.NewDecoder(bytes.NewReader(data)).Decode(new(struct{})), io.ErrUnexpectedEOF)
}

func wordByte(b byte) bool {
	return b == '_' || b == '$' || b >= '0' && b <= '9' || b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z'
}

func lineOf(data []byte, offset int64) int { return 1 + bytes.Count(data[:offset], []byte("\n")) }

func columnOf(data []byte, offset int64) int64 {
	return offset - int64(bytes.LastIndexByte(data[:offset], '\n'))
}

func kindOf(v textfile.JSON) string {
	switch text, isText := v.Text(); {
	case v.IsObject():
		return "an object"
	case v.IsList():
		return "a list"
	case isText:
		return fmt.Sprintf("the text %q", shortened(text))
	}
	return shortened(string(v))
}

func shortened(text string) string {
	const enough = 40
	if len(text) > enough {
		return strings.ToValidUTF8(text[:enough], "") + "..."
	}
	return text
}

func (j JSONValue) wrong(expected string) error {
	return &AdminOperationError{fmt.Sprintf("Expected %s at %s, but it is %s", expected, j.path, kindOf(j.value))}
}

// Field is a field of an object; there reports whether it exists.
func (j JSONValue) Field(name string) (v JSONValue, there bool, err error) {
	if !j.value.IsObject() {
		return v, false, j.wrong("an object")
	}
	for key, value := range j.value.Fields() {
		if key == name { // the last one counts, as in Kafka's tools
			v.value, there = value, true
		}
	}
	v.path = name
	if j.path != "" {
		v.path = j.path + "." + name
	}
	return v, there, nil
}

// Required returns a required field.
func (j JSONValue) Required(name string) (JSONValue, error) {
	v, there, err := j.Field(name)
	if err == nil && !there {
		err = &AdminOperationError{fmt.Sprintf("No such field exists: `%s` at %s", name, j.path)}
	}
	return v, err
}

func (j JSONValue) List() (iter.Seq[JSONValue], error) {
	if !j.value.IsList() {
		return nil, j.wrong("a list")
	}
	return func(yield func(JSONValue) bool) {
		i := 0
		for item := range j.value.Items() {
			if !yield(JSONValue{j.path + "[" + strconv.Itoa(i) + "]", item}) {
				return
			}
			i++
		}
	}, nil
}

func (j JSONValue) Text() (string, error) {
	s, ok := j.value.Text()
	if !ok {
		return "", j.wrong("a text")
	}
	return s, nil
}

func (j JSONValue) Integer(low, high int64) (int64, error) {
	if first := j.value[0]; first != '-' && (first < '0' || first > '9') {
		return 0, j.wrong("a whole number")
	}
	i, err := strconv.ParseInt(string(j.value), 10, 64)
	if err != nil || i < low || i > high {
		return 0, j.wrong(fmt.Sprintf("a whole number from %d to %d", low, high))
	}
	return i, nil
}

// ID reads a partition or broker id.
func (j JSONValue) ID() (int32, error) {
	n, err := j.Integer(0, math.MaxInt32)
	return int32(n), err
}

// PlainJSON encodes plain data as one line, without HTML escapes.
func PlainJSON(v any) []byte {
	var out bytes.Buffer
	w := json.NewEncoder(&out)
	w.SetEscapeHTML(false)
	_ = w.Encode(v) // plain data
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// ReadPartition reads {"topic": ..., "partition": ...}.
func ReadPartition(j JSONValue) (plan.Partition, error) {
	topic, err := j.Required("topic")
	if err != nil {
		return plan.Partition{}, err
	}
	name, err := topic.Text()
	if err != nil {
		return plan.Partition{}, err
	}
	number, err := j.Required("partition")
	if err != nil {
		return plan.Partition{}, err
	}
	id, err := number.ID()
	return plan.Partition{Topic: name, ID: id}, err
}

func ReadFileOption(set *options.Set, name string) (JSONValue, error) {
	path, err := set.Value(name)
	if err != nil {
		return JSONValue{}, err
	}
	return ReadJSONFile(path)
}

// CheckVersion refuses a file with an unknown version. The default version is 1.
func CheckVersion(file JSONValue) error {
	v, there, err := file.Field("version")
	if err != nil || !there {
		return err
	}
	n, err := v.Integer(math.MinInt32, math.MaxInt32)
	if err == nil && n != 1 {
		err = &AdminOperationError{fmt.Sprintf("Not supported version field value %d", n)}
	}
	return err
}
