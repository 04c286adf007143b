package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAdviceIsLaidOutInParagraphsAndCommands(t *testing.T) {
	text := func(s string) adviceBlock { return adviceBlock{Spans: []span{{Text: s}}} }
	assert.Equal(t, advice{First: []adviceBlock{{Spans: []span{{Text: "use "}, {"barnabas elect", true}, {Text: ". Then wait."}}}}},
		adviceOf("use `barnabas elect`. Then wait"))
	assert.Equal(t, advice{First: []adviceBlock{text("restart group a`b.")}}, adviceOf("restart group a`b"))
	command := "barnabas group reset 'a. b' " + strings.Repeat("x", 150)
	assert.Equal(t, advice{First: []adviceBlock{text("restart it.")}, Rest: []adviceBlock{text("Or skip with "), {Command: command}, text("or "), {Command: command}}},
		adviceOf("restart it. Or skip with `"+command+"` or `"+command+"`"))
}
