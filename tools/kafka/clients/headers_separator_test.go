package clients

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheHeadersSeparatorIsAPatternUnlessOnlyTextCanWork(t *testing.T) {
	for separator, headers := range map[string]string{
		",": "a:1,b:2,,", `\|`: "a:1|b:2", `[,;]\s*`: "a:1; b:2",
		"|": "a:1|b:2", ".": "a:1.b:2", "$": "a:1$b:2", "*": "a:1*b:2",
	} {
		assert.Equal(t, []string{"a:1", "b:2"}, newHeadersSeparator(separator, ":").split(headers), separator)
	}
	assert.Equal(t, []string{""}, newHeadersSeparator(",", ":").split(""))
}
