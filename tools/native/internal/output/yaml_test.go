package output

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"
)

func yamlOf(t *testing.T, value any) string {
	var out strings.Builder
	require.NoError(t, asYAML(&out, value))
	return strings.TrimSpace(out.String())
}

func TestTextStaysTextInYAML(t *testing.T) {
	for _, text := range []string{"no", "ON", "y", "12:30", "1_000", "0b1", "1:02:03.5", "2026-13-45", "=", "<<", "null", "~", "1e3", "", "a\x7fb", " a\nb", "\u0085", "\u2028"} {
		encoded := yamlOf(t, text)
		assert.True(t, strings.HasPrefix(encoded, `"`), "%q is %s", text, encoded)
		var back map[string]any
		require.NoError(t, yaml.Unmarshal([]byte(yamlOf(t, map[string]string{text: text})), &back))
		assert.Equal(t, map[string]any{text: text}, back)
	}
	assert.Equal(t, "- 127.0.0.1:9092\n- 5\n- 1.0e-7\n- true\n- null\n- []", yamlOf(t, []any{"127.0.0.1:9092", 5, 1e-7, true, nil, []int{}}))
}
