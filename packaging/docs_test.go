package main

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func packagedDocs(t *testing.T, tree fs.FS) (names []string) {
	t.Helper()
	files, err := docs(tree)
	require.NoError(t, err)
	for _, f := range files {
		names = append(names, strings.TrimPrefix(f.path, docDir+"/"))
	}
	return names
}

// Findings and log lines cite pages in docs/. integration/tools/manual checks that those exist.
func TestEveryPageOfTheManualIsPackaged(t *testing.T) {
	tree := os.DirFS("..")
	packaged := packagedDocs(t, tree)
	require.NoError(t, fs.WalkDir(tree, "docs", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") {
			assert.Contains(t, packaged, name, "no chain of links leads to it from the README")
		}
		return err
	}))
}

func TestDocsAreWhatLinksLeadTo(t *testing.T) {
	tree := fstest.MapFS{
		"LICENSE":       {},
		"README.md":     {Data: []byte("[a](docs/a.md#top) [here](#here) [web](https://example.com/x.md) `[code](no.md)`")},
		"docs/a.md":     {Data: []byte("[back](../README.md) ![picture](a.png) [rules](../rules.yml)")},
		"docs/a.png":    {},
		"docs/notes.md": {},
		"rules.yml":     {Data: []byte("sum[5m](x)")},
	}
	assert.Equal(t, []string{"LICENSE", "README.md", "docs/a.md", "docs/a.png", "rules.yml"}, packagedDocs(t, tree))

	delete(tree, "docs/a.png")
	_, err := docs(tree)
	assert.ErrorContains(t, err, "docs/a.png")
}
