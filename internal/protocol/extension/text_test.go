package extension

import (
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
)

func TestClientText(t *testing.T) {
	for in, want := range map[string]string{
		`CN=a\,b <c>`: `CN=a\,b <c>`, "größe-日本": "größe-日本", "a\x1b[0m\r\n\x7f": `a\x1b[0m\x0d\x0a\x7f`, "\xff\xc3": `\xff\xc3`,
		"\u202ex\u009b\u200b": `\u202ex\u009b\u200b`,
	} {
		assert.Equal(t, want, ClientText(in))
	}
	long := strings.Repeat("x", 300)
	assert.NotEqual(t, ClientText(long+"1"), ClientText(long+"2"))
}

func FuzzClientText(f *testing.F) {
	for _, unit := range []string{"x", "日", "\x00", "\xff", "\U000e0001"} {
		for _, n := range []int{0, 64, 65, 85, 86, 256, 257, 32767} {
			f.Add(strings.Repeat(unit, n))
		}
	}
	f.Fuzz(func(t *testing.T, in string) {
		out := ClientText(in)
		assert.LessOrEqual(t, len(out), MaxClientText)
		assert.True(t, utf8.ValidString(out))
		assert.False(t, strings.ContainsFunc(out, func(r rune) bool { return !strconv.IsPrint(r) }))
		assert.Equal(t, out, ClientText(out))
	})
}
