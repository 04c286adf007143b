package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestYAMLCollectionsGetTheSeparatorsOfTheirKeys(t *testing.T) {
	set, err := readFile(writeTempFile(t, "server.yaml", `---
super:
  users:
    - User:CN=a,O=b
    - User:admin
listener.security.protocol.map: {IN: PLAINTEXT, OUT: SSL}
a: &a {x: 1, y: 1}
b: &b {x: 2, z: 2}
c: {<<: [*a, *b], y: 3}
c.y: 3
---
`))
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"super.users": "User:CN=a,O=b;User:admin", "listener.security.protocol.map": "IN:PLAINTEXT,OUT:SSL",
		"a.x": "1", "a.y": "1", "b.x": "2", "b.z": "2", "c.x": "1", "c.y": "3", "c.z": "2"}, set)
}

func TestAmbiguousYAMLIsRefusedWithLineAndKey(t *testing.T) {
	aliases := "a0: &a0 {x: 1, y: 1}\n"
	for i := 1; i < 40; i++ {
		aliases += fmt.Sprintf("a%d: &a%[1]d {x: *a%d, y: *a%[2]d}\n", i, i-1)
	}
	for text, want := range map[string]string{
		"log.retention.hours: 1\nlog:\n  retention:\n    hours: 9999\n": "server.yaml, line 4: log.retention.hours: set to another value in line 1",
		"log:\n  dir: a\n  dir: b\n":                                    "line 3: log.dir: already set in line 2",
		"a: 1\n---\nb: 2\n":                                             "line 3: a second YAML document",
		"log.dirs: [a, ~]":                                              "line 1: log.dirs: an item has no value",
		"ssl.key.password: !secret":                                     "ssl.key.password: YAML tags are not supported",
		"ssl.key.password: &secret":                                     "ssl.key.password: an anchor without a value",
		"broker.id: {{ id }}":                                           "broker.id: a key must be a plain value",
		"broker.id=1\n":                                                 "a file of key=value lines must not be named .yaml",
		"a: &a {<<: *a}":                                                "nested deeper than 100 levels",
		strings.Repeat("{a: ", 101) + "1" + strings.Repeat("}", 101):    "nested deeper than 100 levels",
		"a: [" + strings.Repeat("1,", 250_000):                          "more than 250000 lines and list items",
		aliases:                                                         "with aliases expanded, the limit",
	} {
		_, err := readFile(writeTempFile(t, "server.yaml", text))
		assert.ErrorContains(t, err, want, "%.100s", text)
	}
}

func TestAnErrorTruncatesALongValue(t *testing.T) {
	_, err := Load(writeTempFile(t, "server.properties", "listeners="+strings.Repeat("x", 100_000)), nil)
	require.ErrorContains(t, err, "is not of the form NAME://host:port")
	assert.Less(t, len(err.Error()), 2000)
}
