package textfile

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func tree(j JSON) any {
	switch text, isText := j.Text(); {
	case isText:
		return text
	case j.IsList():
		list := []any{}
		for item := range j.Items() {
			list = append(list, tree(item))
		}
		return list
	case j.IsObject():
		object := map[string]any{}
		for name, value := range j.Fields() {
			object[name] = tree(value)
		}
		return object
	}
	if value, literal := map[string]any{"true": true, "false": false, "null": nil}[string(j)]; literal {
		return value
	}
	return json.Number(j)
}

func FuzzWalkingJSONAgreesWithTheLibrary(f *testing.F) {
	for _, seed := range []string{`{}`, ` [ ] `, `-1e3`, `{"a" : [1 ,{"]":"\\"},"\"}",null] , "a\u0062":true,"":{}}`, `{"a":1,"a":2}`, "[\n[[]],\t0\r]"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if CheckDepth(data) != nil || !json.Valid(data) || !utf8.Valid(data) {
			return
		}
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		var want any
		require.NoError(t, d.Decode(&want))
		require.Equal(t, want, tree(bytes.TrimSpace(data)))
	})
}

func TestNestingIsLimited(t *testing.T) {
	assert.NoError(t, CheckDepth([]byte(strings.Repeat("[", MaxDepth)+`"[[\"["`)))
	assert.ErrorContains(t, CheckDepth([]byte(strings.Repeat("[", MaxDepth+1))), "deeper than 100 levels")
}
