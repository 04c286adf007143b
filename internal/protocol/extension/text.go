package extension

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"unicode/utf8"
)

const maxText = 1024

// Clip shortens a file name or an error's text to the limit of a message.
func Clip(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "..."
}

// MaxClientText is the most bytes that ClientText returns.
const MaxClientText = 256

// ClientText makes text that a client chose safe to store and to show. Invalid UTF-8 and characters
// that do not print become escapes such as \x1b. Long text is shortened and ends with a checksum of
// the whole, so that different ids stay different. The result is its own ClientText.
func ClientText(s string) string {
	plain := len(s) <= MaxClientText
	for i := 0; plain && i < len(s); i++ {
		plain = s[i] >= ' ' && s[i] <= '~'
	}
	if plain {
		return s
	}
	const suffix = len("...12345678")
	var out strings.Builder
	fits := 0 // the length at which the suffix still has space
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case size == 1 && (r < ' ' || r > '~'):
			fmt.Fprintf(&out, `\x%02x`, s[i])
		case !strconv.IsPrint(r):
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		default:
			out.WriteRune(r)
		}
		i += size
		if out.Len() <= MaxClientText-suffix {
			fits = out.Len()
		} else if out.Len() > MaxClientText {
			return fmt.Sprintf("%s...%08x", out.String()[:fits], crc32.ChecksumIEEE([]byte(s)))
		}
	}
	return strings.Clone(out.String()) // without the builder's spare capacity
}
