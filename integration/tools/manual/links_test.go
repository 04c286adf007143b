package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const root = "../../.."

var (
	link       = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInSlugs = regexp.MustCompile(`[^\pL\pN _-]`)
	citation   = regexp.MustCompile(`\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	code       = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// anchors are the fragments that GitHub makes of a page's headings.
func anchors(page string) (all []string) {
	for _, match := range heading.FindAllStringSubmatch(page, -1) {
		all = append(all, strings.ReplaceAll(notInSlugs.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-"))
	}
	return all
}

func TestLinksResolveAndEveryPageIsLinked(t *testing.T) {
	var pages []string
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".md" && !strings.Contains(path, "testdata") {
			pages = append(pages, path)
		}
		return err
	}))
	require.Contains(t, pages, filepath.Join(root, "README.md"))

	linked := map[string]bool{}
	for _, page := range pages {
		for _, match := range link.FindAllStringSubmatch(code.ReplaceAllString(read(t, page), ""), -1) {
			if strings.Contains(match[1], "://") {
				continue
			}
			file, fragment, _ := strings.Cut(match[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			linked[target] = true
			if _, err := os.Stat(target); assert.NoError(t, err, "link in %s", page) && fragment != "" {
				assert.Contains(t, anchors(read(t, target)), fragment, "link in %s to %s", page, target)
			}
		}
	}
	for _, page := range pages {
		if strings.HasPrefix(page, filepath.Join(root, "docs")) {
			assert.True(t, linked[page], "no page links to %s", page)
		}
	}
}

// The tests of ./packaging check that a release holds every page in docs/.
func TestThePagesThatTheProductCitesExist(t *testing.T) {
	sources := []string{".go", ".html", ".js", ".json", ".yml", ".yaml", ".properties", ".service", ".sh"}
	cited := 0
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !slices.Contains(sources, filepath.Ext(path)) || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "testdata") {
			return err
		}
		for _, match := range citation.FindAllStringSubmatch(read(t, path), -1) {
			cited++
			if page := filepath.Join(root, match[1]); assert.FileExists(t, page, "cited in %s", path) && match[2] != "" {
				assert.Contains(t, anchors(read(t, page)), match[2], "%s cites %s", path, match[0])
			}
		}
		return nil
	}))
	require.NotZero(t, cited)
}
