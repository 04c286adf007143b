package clients

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config/textfile"
)

func TestTheHeadersSeparatorIsAPatternUnlessOnlyTextCanWork(t *testing.T) {
	for separator, headers := range map[string]string{
		",": "a:1,b:2,,", `\|`: "a:1|b:2", `[,;]\s*`: "a:1; b:2",
		"|": "a:1|b:2", ".": "a:1.b:2", "$": "a:1$b:2", "*": "a:1*b:2",
	} {
		pairs, _ := newHeadersSeparator(separator, ":").split(headers)
		assert.Equal(t, []string{"a:1", "b:2"}, pairs, separator)
	}
	pairs, _ := newHeadersSeparator(",", ":").split("")
	assert.Equal(t, []string{""}, pairs)
}

func TestTheHeadersOfALineAreLimitedByTheirCount(t *testing.T) {
	for _, separator := range []string{",", "|"} { // a pattern, and text
		r := &lineReader{parseHeaders: true, headersDelimiter: "\t", headersKeyValue: ":", headersSeparator: newHeadersSeparator(separator, ":")}
		line := strings.Repeat(":"+separator, textfile.MaxHeaders-1) + ":\tvalue"
		record, err := r.record(line, 1)
		require.NoError(t, err)
		assert.Equal(t, textfile.MaxHeaders, len(record.Headers))
		_, err = r.record(":"+separator+line, 2)
		assert.EqualError(t, err, "Line number 2 has more than 1000000 headers, which is the limit for one record")
	}
}
