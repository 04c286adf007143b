package decode

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyOptionalEscapesAreReplaced(t *testing.T) {
	for text, want := range map[string]string{
		`{"name":"Zo\u00eb"}`: `{"name":"Zoë"}`,
		`\u5C71\u7530`:        `山田`,
		`a \ud83c\udf89 b`:    `a 🎉 b`,
		`\u003cb\u003e \/ \"`: `<b> / \"`,
		`\\\u00eb`:            `\\ë`,
		`\ud83c\u00eb`:        `\ud83cë`,
		`\u00eb\`:             `ë\`,
		`\\u00eb`:             "",
		`\ud83c`:              "",
		`\u00e`:               "",
		`C:\users\new`:        "",
		`plain`:               "",
	} {
		assert.Equal(t, want, string(unescaped([]byte(text))), text)
	}
}

func TestASearchFindsEscapedAndUnescapedText(t *testing.T) {
	escaped := []byte(`{"name":"Zo\u00eb"}`)
	for text, want := range map[string]bool{"Zoë": true, `Zo\u00eb`: true, "Zoe": false} {
		test := func(b []byte) bool { return bytes.Contains(b, []byte(text)) }
		assert.Equal(t, want, Result{}.Matches(escaped, test), text)
		assert.Equal(t, want, Result{Format: "base64", Text: escaped}.Matches(nil, test), text)
		assert.Equal(t, want, Result{Numeric: escaped}.Matches(nil, test), text)
	}
}

func TestTextWithoutSuchEscapesIsSearchedOnceAndNotCopied(t *testing.T) {
	text, searches := []byte(`{"name":"Zoë","says":"\"a\"\n"}`), 0
	Result{}.Matches(text, func([]byte) bool { searches++; return false })
	assert.Equal(t, 1, searches)
	assert.Zero(t, testing.AllocsPerRun(10, func() { unescaped(text) }))
}
