package recordrow

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config/textfile"
)

func TestNothingOfARowIsDroppedOrReplaced(t *testing.T) {
	for line, want := range map[string]string{
		"{\"key\":\"M\xfcller\",\"value\":\"v\"}":         "byte 10 (0xfc) is not UTF-8",
		`{"value":"\ud83d!"}`:                             `\ud83d at byte 11 is half of a surrogate pair`,
		`{"kye":"a","value":"b"}`:                         `unknown field "kye"`,
		`{"value":"a","Value":"b"}`:                       `field "value" is given twice`,
		`{"value":"a","headers":[{"key":"k","val":"v"}]}`: `header 0: unknown field "val"`,
		`{"value":"a","timestamp":1700000000000000}`:      "is not milliseconds",
		`{"value":"a","timestamp":-2}`:                    "is not milliseconds",
		`null`:                                            "expected an object",
		strings.Repeat("[", 101):                          "nested deeper than 100 levels",
	} {
		_, err := Parse([]byte(line))
		assert.ErrorContains(t, err, want, line)
	}
	parsed, err := Parse([]byte(` {"Key":"\\ud83d","value":"\ud83d\ude00\ufffd"} `))
	require.NoError(t, err)
	assert.Equal(t, []string{`\ud83d`, "\U0001f600\ufffd"}, []string{*parsed.Key, *parsed.Value})
}

func TestTheHeadersOfARowAreLimitedByTheirCount(t *testing.T) {
	const header = `{"key":""}`
	_, err := Parse([]byte(`{"value":null,"headers":[` + strings.Repeat(header+",", textfile.MaxHeaders) + header + `]}`))
	assert.EqualError(t, err, "the row has more than 1000000 headers, which is the limit for one record")
}
