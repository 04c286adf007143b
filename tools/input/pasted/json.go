package pasted

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"
)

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
	if !bytes.ContainsFunc(text, isTypographic) {
		return ""
	}
	var syntax *json.SyntaxError
	repaired := repairJSON(text)
	if !errors.As(json.Unmarshal(repaired, new(struct{})), &syntax) {
		return ""
	}
	// Repairs keep the lines. The first fault that remains is the one to name.
	line := bytes.Count(repaired[:max(syntax.Offset-1, 0)], []byte("\n"))
	column, r, found := first(string(bytes.SplitN(text, []byte("\n"), line+2)[line]))
	if !found && bytes.Equal(repaired, text) {
		return ""
	}
	if !found {
		return fmt.Sprintf("%v at line %d", syntax, line+1)
	}
	return fmt.Sprintf("%v at line %d, which has %s at column %d", syntax, line+1, Describe(r), column)
}
