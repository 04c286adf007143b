package yamlfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"
)

func TestAnErrorNamesWhatPastingHasAdded(t *testing.T) {
	for text, want := range map[string]string{
		"name:\n\teast\n":       "line 2 is indented with a tab",
		"name:\u00a0east\n":     "line 1 has a no-break or invisible space (U+00A0)",
		"\n\u200bname: east\n":  "line 2 has a no-break or invisible space (U+200B)",
		"```yaml\nname: east\n": "line 1 is a Markdown code fence",
	} {
		path := filepath.Join(t.TempDir(), "f.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		assert.ErrorContains(t, Read(path, "a test", func(root *yaml.Node, _ string) error { return Mapping(root, Keys{"name": Text(new(string))}) }), want)
	}
}
