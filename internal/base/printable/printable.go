// Package printable makes untrusted text, such as a group's name or a record, safe to show in a
// terminal, a page or a spreadsheet. Control characters can move the cursor, and bidirectional
// formatting characters can reverse the text that follows them.
package printable

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

const byteOrderMark = 0xfeff

// Hidden reports whether r is a control character, changes the direction of text, or is a byte
// order mark.
func Hidden(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && (r == byteOrderMark || unicode.Is(unicode.Bidi_Control, r))
}

// Rune maps an ASCII control character to its symbol, such as ␛, and any other hidden character
// to U+FFFD.
func Rune(r rune) rune {
	const symbols, deleteSymbol = 0x2400, 0x2421
	switch {
	case r < ' ':
		return symbols + r
	case r == unicode.MaxASCII:
		return deleteSymbol
	case Hidden(r):
		return utf8.RuneError
	}
	return r
}

// Line replaces all hidden characters of text.
func Line(text string) string { return strings.Map(Rune, text) }

// Except replaces the hidden characters of text that are not in kept.
func Except(text, kept string) string {
	return strings.Map(func(r rune) rune {
		if Hidden(r) && !strings.ContainsRune(kept, r) {
			return Rune(r)
		}
		return r
	}, text)
}
