package textfile

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// These limits keep an error message to one screen, however large the input that it quotes.
const (
	excerptBytes = 300
	listedItems  = 10
	screenLines  = 20
	screenBytes  = 1600
)

// Excerpt shortens a value that an error message quotes.
func Excerpt(text string) string {
	if len(text) <= excerptBytes {
		return text
	}
	head := prefix(text, excerptBytes)
	return fmt.Sprintf("%s... (%d more bytes)", head, len(text)-len(head))
}

// List joins the first few items for an error message, and counts the others.
func List[T any](items []T, separator string) string {
	var parts []string
	for size := 0; len(parts) < min(len(items), listedItems) && size < screenBytes/2; {
		part := Excerpt(fmt.Sprint(items[len(parts)]))
		parts, size = append(parts, part), size+len(part)
	}
	text := strings.Join(parts, separator)
	if more := len(items) - len(parts); more > 0 {
		if separator != "\n" {
			separator = " "
		}
		text += fmt.Sprintf("%sand %d more", separator, more)
	}
	return text
}

// Screenful shortens a whole error message. It keeps the end of a long line too, since the cause
// often follows the quoted input.
func Screenful(message string) string {
	rest := ""
	if lines := strings.SplitN(message, "\n", screenLines+1); len(lines) > screenLines && lines[screenLines] != "" {
		more := strings.Count(strings.TrimSuffix(lines[screenLines], "\n"), "\n") + 1
		message, rest = strings.Join(lines[:screenLines], "\n"), fmt.Sprintf("\nand %d more lines", more)
		if more == 1 {
			rest = "\nand 1 more line"
		}
	}
	if len(message) > screenBytes {
		head, tail := prefix(message, screenBytes/2), strings.ToValidUTF8(message[len(message)-excerptBytes:], "")
		message = fmt.Sprintf("%s... (%d more bytes) ...%s", head, len(message)-len(head)-len(tail), tail)
	}
	return message + rest
}

// prefix returns at most n bytes of a longer text, without splitting a UTF-8 character.
func prefix(text string, n int) string {
	for least := n - utf8.UTFMax; n > least && !utf8.RuneStart(text[n]); {
		n--
	}
	return text[:n]
}
