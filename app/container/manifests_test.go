package container

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"
)

// A namespace that enforces the Pod Security level "restricted" admits no pod without these fields.
func TestTheManifestsMeetTheRestrictedPodSecurityLevel(t *testing.T) {
	files, err := filepath.Glob("../../packaging/image/*.yaml")
	require.NoError(t, err)
	containers := 0
	for _, file := range files {
		f, err := os.Open(file)
		require.NoError(t, err)
		defer f.Close()
		for documents := yaml.NewDecoder(f); ; {
			type secured struct {
				Context    map[string]any `yaml:"securityContext"`
				Containers []secured
			}
			var set struct {
				Spec struct{ Template struct{ Spec secured } }
			}
			if err = documents.Decode(&set); errors.Is(err, io.EOF) {
				break
			}
			require.NoError(t, err, file)
			pod := set.Spec.Template.Spec
			for _, c := range pod.Containers {
				containers++
				assert.Equal(t, true, pod.Context["runAsNonRoot"], file)
				assert.Equal(t, map[string]any{"type": "RuntimeDefault"}, pod.Context["seccompProfile"], file)
				assert.Equal(t, false, c.Context["allowPrivilegeEscalation"], file)
				assert.Equal(t, map[string]any{"drop": []any{"ALL"}}, c.Context["capabilities"], file)
			}
		}
	}
	assert.GreaterOrEqual(t, containers, 2)
}
