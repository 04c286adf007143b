package core

import "strings"

// Advice is written for a terminal, and sets commands apart by backticks.

// span is a part of a text.
type span struct {
	Text string
	Code bool
}

// spansOf splits a text at its backticks. If these are not in pairs, they stay text.
func spansOf(text string) (spans []span) {
	if strings.Count(text, "`")%2 != 0 {
		return []span{{Text: text}}
	}
	for i, part := range strings.Split(text, "`") {
		if part != "" {
			spans = append(spans, span{part, i%2 == 1})
		}
	}
	return spans
}

// adviceBlock is either a paragraph or a command on a line of its own.
type adviceBlock struct {
	Spans   []span
	Command string
}

// advice is the first sentence of a finding's advice, and the others.
type advice struct{ First, Rest []adviceBlock }

// longestInlineCommand is above the length of a command's name, and below that of a command with an address.
const longestInlineCommand = 60

// adviceOf lays out a finding's advice, which has no final period. If it is long, the sentences after
// the first can be folded away.
func adviceOf(text string) (a advice) {
	const foldedFrom = 300
	blocks := &a.First
	var paragraph []span
	endParagraph := func() {
		if len(paragraph) > 0 {
			*blocks = append(*blocks, adviceBlock{Spans: paragraph})
		}
		paragraph = nil
	}
	addText := func(text string) {
		if len(paragraph) == 0 { // a command on its own line has no punctuation after it
			text = strings.TrimLeft(text, ".,; ")
		}
		if text != "" {
			paragraph = append(paragraph, span{Text: text})
		}
	}
	for _, s := range spansOf(text + ".") {
		first, rest, ends := strings.Cut(s.Text, ". ")
		switch {
		case s.Code && len(s.Text) > longestInlineCommand:
			endParagraph()
			*blocks = append(*blocks, adviceBlock{Command: s.Text})
		case s.Code:
			paragraph = append(paragraph, s)
		case ends && blocks == &a.First && len(text) >= foldedFrom:
			addText(first + ".")
			endParagraph()
			blocks = &a.Rest
			addText(rest)
		default:
			addText(s.Text)
		}
	}
	endParagraph()
	return a
}
