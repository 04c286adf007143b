package decode

import (
	"bytes"
	"encoding/hex"
	"unicode/utf16"
	"unicode/utf8"
)

// Matches reports whether a search finds a key or value: in its bytes, or in what they were decoded to.
func (v Result) Matches(raw []byte, test func([]byte) bool) bool {
	return matches(raw, test) || v.Format != "" && matches(v.Text, test) ||
		v.Numeric != nil && !bytes.Equal(v.Numeric, v.Text) && matches(v.Numeric, test)
}

func matches(text []byte, test func([]byte) bool) bool {
	if test(text) {
		return true
	}
	plain := unescaped(text)
	return plain != nil && test(plain)
}

// unescaped replaces the escapes that one JSON encoder writes and another does not: \u00eb and \/.
// It returns nil if there are none. Escapes such as \n stay, since other text has them too: C:\new.
func unescaped(text []byte) (plain []byte) {
	done := 0 // plain stands for text[:done]
	for at := 0; at < len(text); {
		distance := bytes.IndexByte(text[at:], '\\')
		if distance < 0 {
			break
		}
		at += distance
		r, size := optionalEscape(text[at:])
		if size == 0 {
			at += 2 // the second character may be an escaped backslash
			continue
		}
		if plain == nil {
			plain = make([]byte, 0, len(text))
		}
		plain = append(plain, text[done:at]...)
		plain = utf8.AppendRune(plain, r)
		at += size
		done = at
	}
	if plain == nil {
		return nil
	}
	return append(plain, text[done:]...)
}

const codeUnitSize = len(`\u0000`)

// optionalEscape reads such an escape at the start of text. Its size is 0 if there is none.
func optionalEscape(text []byte) (r rune, size int) {
	if bytes.HasPrefix(text, []byte(`\/`)) {
		return '/', 2
	}
	first, ok := codeUnit(text)
	if !ok {
		return 0, 0
	}
	if !utf16.IsSurrogate(first) {
		return first, codeUnitSize
	}
	second, _ := codeUnit(text[codeUnitSize:])
	r = utf16.DecodeRune(first, second)
	if r == utf8.RuneError {
		return 0, 0
	}
	return r, 2 * codeUnitSize
}

func codeUnit(text []byte) (unit rune, ok bool) {
	if len(text) < codeUnitSize || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	var b [2]byte
	if _, err := hex.Decode(b[:], text[2:codeUnitSize]); err != nil {
		return 0, false
	}
	return rune(b[0])<<8 | rune(b[1]), true
}
