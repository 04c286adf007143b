package records

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/decode"
)

func TestAValueIsPreviewedShownAndCopiedExactly(t *testing.T) {
	for name, c := range map[string]struct {
		raw                   string
		decoded               decode.Result
		preview, text, syntax string
		copied                string // if it is not raw
	}{
		"numbers and duplicate keys": {
			raw:     "{\"b\": 1.10,\r\n \"a\":18446744073709551617, \"b\":1E400}",
			preview: `{"b":1.10,"a":18446744073709551617,"b":1E400}`,
			text:    "{\n  \"b\": 1.10,\n  \"a\": 18446744073709551617,\n  \"b\": 1E400\n}", syntax: "json",
		},
		"hidden characters in JSON": {
			raw: "[\"a\u202eb\u0085\x7f\\n\"]", preview: `["a\u202eb\u0085\u007f\n"]`, text: "[\n  \"a\\u202eb\\u0085\\u007f\\n\"\n]", syntax: "json",
		},
		"hidden characters in text": {raw: "a\r\nb\u202e\x1b", preview: "a␍␊b\ufffd␛", text: "a␍\nb\ufffd␛"},
		"truncated JSON":            {raw: `{"a": [1`, preview: `{"a": [1`, text: `{"a": [1`},
		"two documents":             {raw: `{} {}`, preview: `{} {}`, text: `{} {}`},
		"JSON that is not UTF-8": {
			raw: "[\"\xff\"]", preview: "5b22 ff22 5d", syntax: "dump", copied: "5b22ff225d",
			text: "00000000  5b 22 ff 22 5d                                    |[\".\"]|\n",
		},
		"JSON read as text": {raw: `{"a": 1}`, decoded: decode.Result{Text: []byte(`{"a": 1}`), Format: "text"}, preview: `{"a": 1}`, text: `{"a": 1}`},
		"Avro": {
			raw: "\x00\x00\x00\x00\x07\x54", decoded: decode.Result{Text: []byte(`{"n":42}`), Numeric: []byte(`{"n":42}`), Format: "Avro #7"},
			preview: `{"n":42}`, text: "{\n  \"n\": 42\n}", syntax: "json", copied: `{"n":42}`,
		},
	} {
		if c.copied == "" {
			c.copied = c.raw
		}
		assert.Equal(t, c.preview, previewForm(c.decoded, []byte(c.raw)).Text, name)
		shown := listedForm(c.decoded, []byte(c.raw))
		assert.Equal(t, c.text, shown.Text, name)
		assert.Equal(t, c.syntax, shown.Syntax, name)
		copied, err := base64.StdEncoding.DecodeString(shown.Copy)
		require.NoError(t, err)
		assert.Equal(t, c.copied, string(copied), name)
	}
}

func TestAListHasOnlyTheStartOfALargeValueAndDoesNotOfferToCopyIt(t *testing.T) {
	for name, raw := range map[string]string{
		"text":                     strings.Repeat("€", 2000),
		"binary":                   strings.Repeat("\xff", 5000),
		"JSON that indents widely": strings.Repeat("[", 30) + strings.Repeat("1,", 1000) + "1" + strings.Repeat("]", 30),
	} {
		shown := listedForm(decode.Result{}, []byte(raw))
		assert.True(t, shown.Cut, name)
		assert.Empty(t, shown.Copy, name)
		assert.Empty(t, shown.Syntax, name)
		assert.LessOrEqual(t, len(shown.Text), 4096, name)
		assert.LessOrEqual(t, len(previewForm(decode.Result{}, []byte(raw)).Text), 303, name)
	}
}

func TestARowSaysWhenTheRecordsPageHasMore(t *testing.T) {
	f := consoletest.NewFake()
	f.Put(0, 0, "small", "v").Headers = []kgo.RecordHeader{{Key: "trace", Value: []byte("t-17")}}
	f.Put(0, 1, "large-value", strings.Repeat("v", 5000))
	f.Put(0, 2, "large-header", "v").Headers = []kgo.RecordHeader{{Key: "h", Value: []byte(strings.Repeat("v", 5000))}}
	many := f.Put(0, 3, "many-headers", "v")
	for i := range 51 {
		many.Headers = append(many.Headers, kgo.RecordHeader{Key: fmt.Sprint("header-", i)})
	}
	s := consoletest.Serve(t, f, nil)
	for key, more := range map[string]bool{"small": false, "large-value": true, "large-header": true, "many-headers": true} {
		assert.Equal(t, more, strings.Contains(s.Page(ordersMessages+"text="+key), "Show the whole record"), key)
	}
	page := s.Page(ordersMessages + "text=many-headers")
	assert.Contains(t, page, "the first 50 of 51")
	assert.NotContains(t, page, "header-50")
	assert.Contains(t, s.Page(linkNamed(t, page, "record-page")), "header-50")
}
