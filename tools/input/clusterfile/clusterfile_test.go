package clusterfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "clusters.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

const two = `clusters:
  - name: production
    bootstrap-server: [a:9092, b:9092]
    command-config: production.properties
    zookeeper: z:2181/kafka
    schema-registry: &registry
      url: https://registry:8081
      user: console
      password: 012345
  - name: 3.0
    bootstrap-server: c:9092,d:9092
    schema-registry: *registry
`

func TestRead(t *testing.T) {
	for _, text := range []string{two, "\ufeff" + strings.ReplaceAll(two, "\n", "\r\n"), "---\n" + two + "---\n"} {
		path := write(t, text)
		clusters, err := Read(path)
		require.NoError(t, err)
		registry := SchemaRegistry{URL: "https://registry:8081", User: "console", Password: "012345"}
		assert.Equal(t, []Cluster{
			{Name: "production", Bootstrap: "a:9092,b:9092", CommandConfig: filepath.Join(filepath.Dir(path), "production.properties"), ZooKeeper: "z:2181/kafka", SchemaRegistry: registry},
			{Name: "3.0", Bootstrap: "c:9092,d:9092", SchemaRegistry: registry},
		}, clusters)
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	const one = "clusters:\n  - name: a\n    bootstrap-server: a:9092\n"
	for text, want := range map[string]string{
		"":                                                         "lists no clusters",
		"clusters: []":                                             "lists no clusters",
		"cluster:\n":                                               `line 1: unknown key "cluster"; did you mean clusters?`,
		"clusters:\n  a: {}":                                       "line 1: clusters: expected a list",
		"clusters:\n  - a":                                         "line 2: expected `key: value` lines",
		"clusters:\n  - name: a":                                   "line 2: cluster a has no bootstrap-server",
		"clusters:\n  - zookeeper: z":                              "line 2: the cluster has no name",
		"clusters:\n  - name: ../a":                                `line 2: name: "../a" is not a valid cluster name`,
		one + "    command-confg: x":                               `line 4: unknown key "command-confg"; did you mean command-config?`,
		one + "    command-config:":                                "line 4: command-config: the value is empty",
		one + "    name: b":                                        "line 4: name is already set on line 2",
		one + "    zk-tls-config-file: x":                          "but no zookeeper",
		one + "    schema-registry: r:8081":                        "line 4: schema-registry: expected a URL",
		one + "    schema-registry: {usr: u}":                      `line 4: unknown key "usr"`,
		one + "---\n" + one:                                        "line 5: a second YAML document",
		one + "  - {name: A, bootstrap-server: b}":                 "line 4: a second cluster is named A",
		one + "    schema-registry: http://u:secret@r":             "the URL contains credentials",
		one + "    schema-registry: {url: 'http://r', user: u}":    "set both user and a password",
		one + "    schema-registry: {password: !secret x}":         "YAML tags are not supported",
		one + "    schema-registry: {url: 'http://r', ca-file: c}": "need an https:// URL",
		"clusters: &a\n  - *a":                                     "expected `key: value` lines",
		one + strings.Repeat("#", 256<<10):                         "the limit for a clusters file",
	} {
		_, err := Read(write(t, text))
		require.ErrorContains(t, err, want, "%.200s", text)
		assert.NotContains(t, err.Error(), "secret")
	}
}

func TestFindUsesTheConfigDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "barnabas"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "barnabas", "clusters.yaml"), []byte(two), 0o600))
	c, err := Find("", "3.0")
	require.NoError(t, err)
	assert.Equal(t, "c:9092,d:9092", c.Bootstrap)
	_, err = Find("", "staging")
	assert.ErrorContains(t, err, `no cluster named "staging", only production, 3.0`)
}
