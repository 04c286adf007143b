package pasted

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"
)

// objectStart matches the beginning of a JSON object, but not the braces of a shell or a log line.
var objectStart = regexp.MustCompile(`\{\s*["“”„'}]`)

// Plan returns the JSON of a plan that was copied from a page, or cut from a tool's output. Like Kafka,
// it ignores text after the JSON. Unlike Kafka, it refuses a second object there, which may be the one that
// was meant. Other invalid text is returned as it is.
func Plan(text []byte) ([]byte, error) {
	text = JSON(text)
	if json.Valid(text) {
		return text, nil
	}
	for _, candidate := range [][]byte{text, repairJSON(text)} {
		end, err := firstValueEnd(candidate)
		if err != nil {
			continue
		}
		if second := objectStart.FindIndex(candidate[end:]); second != nil {
			return nil, fmt.Errorf("a second JSON object follows at line %d; keep only one", lineAt(candidate, end+second[0]))
		}
		return candidate[:end], nil
	}
	return text, textBeforeObject(text)
}

// textBeforeObject returns an error if the text has JSON objects on lines of their own, but does not
// begin with JSON.
func textBeforeObject(text []byte) error {
	var objects []int // their lines
	number := 0
	for line := range bytes.Lines(text) {
		number++
		line = bytes.TrimSpace(line)
		isObject := bytes.HasPrefix(line, []byte("{")) && json.Valid(line)
		switch {
		case len(objects) == 0 && !isObject && bytes.ContainsAny(line, "{["):
			return nil
		case isObject:
			objects = append(objects, number)
		}
	}
	switch len(objects) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("other text precedes the JSON object of line %d; remove that text", objects[0])
	}
	return fmt.Errorf("it has JSON objects at lines %d and %d between other text, like the whole output of --generate; "+
		"keep only one of them, such as the line after \"Proposed partition reassignment configuration\"", objects[0], objects[1])
}

// firstValueEnd returns the index after the JSON value that text begins with.
func firstValueEnd(text []byte) (int, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	err := decoder.Decode(new(json.RawMessage))
	return int(decoder.InputOffset()), err
}

func lineAt(text []byte, at int) int { return 1 + bytes.Count(text[:at], []byte("\n")) }

// JSON returns text with plain quotes, spaces and minus signs, if it is valid JSON only with those.
// The content of strings is kept. Any other text is returned as it is, so that errors have its places.
func JSON(text []byte) []byte {
	if !bytes.ContainsFunc(text, isTypographic) || json.Valid(text) {
		return text
	}
	if repaired := repairJSON(text); json.Valid(repaired) {
		return repaired
	}
	return text
}

// repairJSON ends a string that a curly quote began at any quote, and one that a plain quote began
// only at a plain one, as JSON does.
func repairJSON(text []byte) []byte {
	out := make([]byte, 0, len(text))
	var opening rune // of the current string; 0 outside strings
	escaped := false
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		character, k := text[:size], kindOf(r)
		text = text[size:]
		isQuote := r == '"' || k == doubleQuote
		switch {
		case escaped:
			escaped = false
		case opening == 0 && isQuote:
			opening = r
			character = []byte{'"'}
		case opening == 0 && k != plain:
			character = []byte(kinds[k].ascii)
		case r == '\\':
			escaped = true
		case r == '"', isQuote && opening != '"':
			opening = 0
			character = []byte{'"'}
		}
		out = append(out, character...)
	}
	return out
}

// JSONFault explains a text that JSON could not repair, or returns "" if pasting is not the cause.
func JSONFault(text []byte) string {
	repaired := repairJSON(text)
	syntax, invalid := errors.AsType[*json.SyntaxError](json.Unmarshal(repaired, new(struct{})))
	if !invalid {
		return ""
	}
	// Repairs keep the lines. The first fault that remains is the one to name, and the offset is after it.
	r, size := utf8.DecodeLastRune(repaired[:syntax.Offset])
	line := lineAt(repaired, int(syntax.Offset)-size) - 1
	_, err := firstValueEnd(repaired)
	truncated := errors.Is(err, io.ErrUnexpectedEOF)
	if size > 1 && !isTypographic(r) && !truncated {
		return fmt.Sprintf("invalid character %s at line %d; outside strings, JSON has only ASCII characters", Describe(r), line+1)
	}
	column, r, found := first(string(bytes.SplitN(text, []byte("\n"), line+2)[line]))
	if !found && bytes.Equal(repaired, text) {
		return ""
	}
	if !found {
		return fmt.Sprintf("%v at line %d", syntax, line+1)
	}
	return fmt.Sprintf("%v at line %d, which has %s at column %d", syntax, line+1, Describe(r), column)
}
