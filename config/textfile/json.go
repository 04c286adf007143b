package textfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"unicode/utf16"
	"unicode/utf8"
)

// JSON is the text of one value that [json.Valid] accepts, without white space around it. Walking
// it in place needs no memory for the values that are skipped, and shows repeated fields.
type JSON []byte

// CheckDepth refuses text, valid or not, whose lists and objects are nested deeper than MaxDepth.
func CheckDepth(text []byte) error {
	for i, depth := 0, 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = stringEnd(text, i) - 1
		case ']', '}':
			depth--
		case '[', '{':
			depth++
			if depth > MaxDepth {
				return fmt.Errorf("lists and objects are nested deeper than %d levels, the limit", MaxDepth)
			}
		}
	}
	return nil
}

// CheckUnicode refuses what encoding/json would silently replace by U+FFFD.
func (j JSON) CheckUnicode() error {
	for i := 0; i < len(j); {
		r, size := utf8.DecodeRune(j[i:])
		if r == utf8.RuneError && size == 1 {
			return fmt.Errorf("byte %d (0x%02x) is not UTF-8", i+1, j[i])
		}
		if r == '\\' {
			var ok bool
			if r, size, ok = unicodeEscape([]byte(j[i:])); !ok {
				size = 2
			} else if utf16.IsSurrogate(r) {
				return fmt.Errorf("%s at byte %d is half of a surrogate pair", j[i:i+size], i+1)
			}
		}
		i += size
	}
	return nil
}

// IsObject tells whether the value is an object.
func (j JSON) IsObject() bool { return j[0] == '{' }

// IsList tells whether the value is a list.
func (j JSON) IsList() bool { return j[0] == '[' }

// Text returns the value of a string; ok is false for other types.
func (j JSON) Text() (text string, ok bool) {
	if j[0] != '"' {
		return "", false
	}
	if bytes.IndexByte(j, '\\') < 0 && utf8.Valid(j) {
		return string(j[1 : len(j)-1]), true
	}
	var decoded string
	err := json.Unmarshal(j, &decoded)
	return decoded, err == nil
}

// Items returns the items of a list, and nothing for other types.
func (j JSON) Items() iter.Seq[JSON] {
	return func(yield func(JSON) bool) {
		if !j.IsList() {
			return
		}
		for item, rest := nextValue(j[1:]); item != nil && yield(item); {
			item, rest = nextValue(rest)
		}
	}
}

// Fields returns the fields of an object in the order of the text, and nothing for other types.
func (j JSON) Fields() iter.Seq2[string, JSON] {
	return func(yield func(string, JSON) bool) {
		if !j.IsObject() {
			return
		}
		for key, rest := nextValue(j[1:]); key != nil; key, rest = nextValue(rest) {
			var value JSON
			value, rest = nextValue(rest)
			if name, _ := key.Text(); !yield(name, value) {
				return
			}
		}
	}
}

// nextValue returns the next key or value inside a list or object, or nil at its end.
func nextValue(text []byte) (value JSON, rest []byte) {
	text = bytes.TrimLeft(text, ",: \t\r\n")
	end := 0
	switch text[0] {
	case ']', '}':
		return nil, nil
	case '"':
		end = stringEnd(text, 0)
	case '[', '{':
		for depth := 0; end == 0 || depth > 0; end++ {
			switch text[end] {
			case '"':
				end = stringEnd(text, end) - 1
			case '[', '{':
				depth++
			case ']', '}':
				depth--
			}
		}
	default:
		end = bytes.IndexAny(text, ",]} \t\r\n")
	}
	return text[:end], text[end:]
}

// stringEnd returns the index after the string that begins at start.
func stringEnd(text []byte, start int) int {
	for i := start + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}
