package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// docDir has the manual at its paths in the source tree, so that relative links work, and so do the
// paths that findings cite.
const docDir = "share/doc/barnabas"

var (
	markdownLink = regexp.MustCompile(`\]\(([^)\s#]+)[^)\s]*\)`)
	markdownCode = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
)

// docs returns the license, the README and every file that the README links to, directly or through
// other pages. Links are followed, rather than directories listed, so that no link is dead and no
// untracked file enters a release.
func docs(tree fs.FS) (files []file, err error) {
	names := []string{"LICENSE", "README.md"}
	for i := 0; i < len(names); i++ {
		name := names[i]
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return nil, fmt.Errorf("a link in the manual must lead to a file: %w", err)
		}
		files = append(files, file{path: path.Join(docDir, name), text: text})
		if path.Ext(name) != ".md" {
			continue
		}
		for _, link := range markdownLink.FindAllStringSubmatch(markdownCode.ReplaceAllString(string(text), ""), -1) {
			if target := path.Join(path.Dir(name), link[1]); !strings.Contains(link[1], "://") && !slices.Contains(names, target) {
				names = append(names, target)
			}
		}
	}
	return files, nil
}
