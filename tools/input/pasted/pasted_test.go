package pasted

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyAKnownOptionIsRepaired(t *testing.T) {
	known := func(name string) bool { return slices.Contains([]string{"list", "topic", "o"}, name) }
	for word, want := range map[string]string{
		"–list":                        "--list",
		"—list":                        "--list",
		"-–list":                       "--list",
		"\u2212\u2212list":             "--list",
		"–o":                           "-o",
		"\u00a0\u00a0--list\u200b":     "--list",
		"–topic=a–b\u00a0c":            "--topic=a–b\u00a0c",
		"--topic\u00a0a–b\u00a0--list": "--topic|a–b|--list",
		"--topic\u00a0a\u200db":        "--topic|a\u200db",
		"-list":                        "-list",
		"--topic=a\u00a0b":             "--topic=a\u00a0b",
		"–other":                       "–other",
		"\u00a0list":                   "\u00a0list",
		"–":                            "–",
		"":                             "",
	} {
		args := []string{"before", word, "after"}
		assert.Equal(t, "before|"+want+"|after", strings.Join(Option(args, 1, known), "|"))
		assert.Equal(t, word, args[1])
	}
}

func TestJSONIsRepairedOnlyOutsideStrings(t *testing.T) {
	for text, want := range map[string]string{
		"{“topic”:\u00a0“a–b”,\u200b„n“:–1}": `{"topic": "a–b","n":-1}`,
		`{”a”:“it’s \" here"}`:               `{"a":"it’s \" here"}`,
		"{\u00a0\"a\":\"“b”\u00a0\"}":        "{ \"a\":\"“b”\u00a0\"}",
		`{"a":"“b”"}`:                        `{"a":"“b”"}`,
		`{“a”:}`:                             `{“a”:}`,
	} {
		assert.Equal(t, want, string(JSON([]byte(text))))
	}
}

func TestJSONThatCannotBeRepairedIsExplained(t *testing.T) {
	for text, want := range map[string]string{
		"{\n‘a’:1}":          `at line 2, which has a curly quote (‘, U+2018) at column 1`,
		"{\n\"a”:1\n}":       `at line 2, which has a curly quote (”, U+201D) at column 3`,
		"{“a”:1,\n\"b\":2,}": `invalid character '}' looking for beginning of object key string at line 2`,
	} {
		assert.Contains(t, JSONFault([]byte(text)), want)
	}
	for _, text := range []string{"", `{"a":}`, "{\"a\":\"–\",\n}", `{"a":"–"}`, `{"a":"é`} {
		assert.Empty(t, JSONFault([]byte(text)), text)
	}
}

func TestNotesNameTheCharacterAndItsPlaceButNoValue(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client")
	require.NoError(t, os.WriteFile(file, []byte("\ufeff# a – comment\n\u00a0\nuser=jörg\npassword=“s3cret”\n"), 0o600))
	assert.Equal(t, `
Note: the argument "a–b" has a typographic dash (–, U+2013) at character 2. If it was pasted, type - in its place.
Note: the text after --password has a no-break or wide space (U+00A0) at character 7. If it was pasted, delete it, or type a space.
Note: line 4 of `+file+` has a curly quote (“, U+201C) at column 10. If it was pasted, type " in its place.`,
		Notes([]string{"a–b", "--password", "s3cret\u00a0", "--command-config=" + file}, file))
	assert.NotContains(t, Notes([]string{"--config", "“password=s3cret”", "x=s3cret–"}), "s3cret")
	assert.Empty(t, Notes([]string{"--group", "jörg", "--command-config", os.DevNull, "--config", "a=b"}, ""))
}

func TestAPastedNameStandsForAPlainOne(t *testing.T) {
	assert.Equal(t, "my-topic", Name("“my–to\u200bpic”\u00a0"))
}

func TestInCurlyQuotesNeedsOneAtEachEnd(t *testing.T) {
	for text, want := range map[string]bool{"“world”": true, "‘a’": true, "„“": true, "“": false, "“a": false, "users’": false, `"a"`: false, "": false} {
		assert.Equal(t, want, InCurlyQuotes(text), text)
	}
}
