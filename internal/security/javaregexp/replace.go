// Package javaregexp implements the replacement syntax of java.util.regex.
package javaregexp

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Replace replaces all matches, or only the first. In the replacement, $1 and ${name} refer to
// groups, and a backslash escapes the next character. A group number takes as many digits as still
// name an existing group; a number that names no group is literal text.
func Replace(re *regexp.Regexp, text, replacement string, all bool) string {
	limit := 1
	if all {
		limit = -1
	}
	pieces := parse(re, replacement)
	var out strings.Builder
	at := 0
	for _, match := range re.FindAllStringSubmatchIndex(text, limit) {
		out.WriteString(text[at:match[0]])
		for _, p := range pieces {
			out.WriteString(p.literal)
			if p.isGroup && p.group >= 0 && match[2*p.group] >= 0 {
				out.WriteString(text[match[2*p.group]:match[2*p.group+1]])
			}
		}
		at = match[1]
	}
	out.WriteString(text[at:])
	return out.String()
}

// CheckReplacement returns an error if Java would reject the replacement: each $ must refer to an
// existing group, and no single backslash may end it.
func CheckReplacement(re *regexp.Regexp, replacement string) error {
	for _, p := range parse(re, replacement) {
		if p.stray || p.isGroup && p.group < 0 {
			return fmt.Errorf("replacement %q speaks of a group that is not there", replacement)
		}
	}
	return nil
}

// piece is a part of a replacement: literal text or a group (-1 for an unknown name). stray marks
// text that Java rejects.
type piece struct {
	literal        string
	isGroup, stray bool
	group          int
}

func parse(re *regexp.Regexp, text string) (pieces []piece) {
	for text != "" {
		plain := strings.IndexAny(text, `\$`)
		switch {
		case plain < 0:
			return append(pieces, piece{literal: text})
		case plain > 0:
			pieces, text = append(pieces, piece{literal: text[:plain]}), text[plain:]
		case text == `\`:
			return append(pieces, piece{literal: text, stray: true})
		case text[0] == '\\':
			pieces, text = append(pieces, piece{literal: text[1:2]}), text[2:]
		default:
			var p piece
			p, text = reference(re, text[1:])
			pieces = append(pieces, p)
		}
	}
	return pieces
}

// reference parses the group reference after a $.
func reference(re *regexp.Regexp, text string) (p piece, rest string) {
	if braced, ok := strings.CutPrefix(text, "{"); ok {
		if name, rest, ended := strings.Cut(braced, "}"); ended {
			return piece{isGroup: true, group: re.SubexpIndex(name)}, rest
		}
	}
	digits := 0
	for end := 1; end <= len(text); end++ {
		n, err := strconv.ParseUint(text[:end], 10, 16)
		if err != nil || int(n) > re.NumSubexp() {
			break
		}
		digits, p = end, piece{isGroup: true, group: int(n)}
	}
	if digits == 0 {
		return piece{literal: "$", stray: true}, text
	}
	return p, text[digits:]
}
