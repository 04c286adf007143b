// Package pasted deals with the characters that web pages and word processors put in place of ASCII:
// curly quotes, long dashes, and no-break or invisible spaces. It replaces them only in syntax, where
// they had no meaning. In a value they may be meant, so there they are only pointed out after a failure.
package pasted

import (
	"fmt"
	"strings"
	"unicode"
)

type kind uint8

const (
	plain kind = iota
	doubleQuote
	singleQuote
	dash
	space
	invisible
)

var kinds = [...]struct{ name, ascii string }{
	doubleQuote: {"a curly quote", `"`},
	singleQuote: {"a curly quote", "'"},
	dash:        {"a typographic dash", "-"},
	space:       {"a no-break or wide space", " "},
	invisible:   {"an invisible character", ""},
}

func kindOf(r rune) kind {
	switch {
	case r <= unicode.MaxASCII:
		return plain
	case strings.ContainsRune("“”„‟″«»＂", r):
		return doubleQuote
	case strings.ContainsRune("‘’‚‛′", r):
		return singleQuote
	case r >= '\u2010' && r <= '\u2015', r == '\u2212', r == '\uff0d':
		return dash
	case unicode.In(r, unicode.Zs, unicode.Zl, unicode.Zp):
		return space
	case unicode.Is(unicode.Cf, r):
		return invisible
	}
	return plain
}

func isTypographic(r rune) bool { return kindOf(r) != plain }

// IsBlank reports whether r is a space or an invisible character outside ASCII.
func IsBlank(r rune) bool { return kindOf(r) == space || kindOf(r) == invisible }

// InCurlyQuotes reports whether text starts and ends with a curly quote, which a shell does not remove.
func InCurlyQuotes(text string) bool {
	isQuote := func(r rune) bool { return kindOf(r) == doubleQuote || kindOf(r) == singleQuote }
	runes := []rune(text)
	return len(runes) >= 2 && isQuote(runes[0]) && isQuote(runes[len(runes)-1])
}

// Describe names a character for an error message.
func Describe(r rune) string {
	switch k := kindOf(r); {
	case k == plain && r >= '！' && r <= '～':
		return fmt.Sprintf("%q (%U, a full-width %q)", r, r, r-'！'+'!')
	case k == plain:
		return fmt.Sprintf("%q (%U)", r, r)
	case IsBlank(r):
		return fmt.Sprintf("%s (%U)", kinds[k].name, r)
	default:
		return fmt.Sprintf("%s (%c, %U)", kinds[k].name, r, r)
	}
}

// Name returns the name that a pasted one probably stands for: with plain dashes, and without the
// quotes and blanks around it.
func Name(text string) string {
	var name strings.Builder
	for _, r := range text {
		if k := kindOf(r); k == plain {
			name.WriteRune(r)
		} else {
			name.WriteString(kinds[k].ascii)
		}
	}
	return strings.Trim(name.String(), `"' `)
}
