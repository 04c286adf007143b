package host

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// imageConfig has the fields of an OCI image's config that Kubernetes uses.
type imageConfig struct {
	User                 string
	Env, Entrypoint, Cmd []string
	Volumes              map[string]struct{}
}

// entry is a file of an archive, or a directory if its name ends in a slash.
type entry struct {
	name    string
	mode    int64
	owner   int
	content []byte
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return content
}

func archive(t *testing.T, entries ...entry) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range entries {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.content))}))
		_, err := w.Write(e.content)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return out.Bytes()
}

// writeImage writes the image localhost/NAME to dir. It is not compressed, which would be slow to
// undo in the guest.
func writeImage(t *testing.T, dir, name string, config imageConfig, files ...entry) {
	layer := archive(t, files...)
	description, err := json.Marshal(map[string]any{
		"architecture": "amd64", "os": "linux", "config": config,
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
	})
	require.NoError(t, err)
	manifest := fmt.Appendf(nil, `[{"Config":"config.json","RepoTags":["localhost/%s"],"Layers":["layer.tar"]}]`, name)
	image := archive(t, entry{name: "manifest.json", content: manifest}, entry{name: "config.json", content: description},
		entry{name: "layer.tar", content: layer})
	require.NoError(t, os.WriteFile(filepath.Join(dir, name+".tar"), image, 0o644))
}

// writeMinimalImage writes what the last stage of a source tree's Dockerfile builds, without the CA
// certificates. Docker would need many minutes for it in the guest.
func writeMinimalImage(t *testing.T, dir, name, source, binary string) {
	_, stage, found := strings.Cut(string(readFile(t, source+"/Dockerfile")), "FROM scratch AS minimal\n")
	require.True(t, found, "the Dockerfile of %s has no stage minimal", name)
	var config imageConfig
	for line := range strings.Lines(stage) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch instruction {
		case "USER":
			config.User = rest
		case "ENV":
			config.Env = append(config.Env, strings.Fields(rest)...)
		case "VOLUME":
			config.Volumes = map[string]struct{}{rest: {}}
		case "ENTRYPOINT":
			require.NoError(t, json.Unmarshal([]byte(rest), &config.Entrypoint))
		case "CMD":
			require.NoError(t, json.Unmarshal([]byte(rest), &config.Cmd))
		}
	}
	writeImage(t, dir, name, config,
		entry{name: "barnabas", mode: 0o755, content: readFile(t, binary)},
		entry{name: "tmp/", mode: 0o1777},
		entry{name: "var/", mode: 0o755},
		entry{name: "var/lib/", mode: 0o755},
		entry{name: "var/lib/barnabas/", mode: 0o755, owner: 65532})
}
