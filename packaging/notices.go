package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var noticeName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([-_][\w-]+)?(\.(txt|md))?$`)

// licenseNotices gathers the license files of Go and of every module in the target's binary. A
// package may have its own, so each directory from the package up to the module's root is read.
func licenseNotices(target string) ([]byte, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}"
	listed, err := output(goEnv(target), "go", "list", "-deps", "-f", format, ".")
	if err != nil {
		return nil, err
	}
	goRoot, err := output(nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	listed += fmt.Sprintf("Go\t%s\t%[1]s\n", strings.TrimSpace(goRoot))

	paths := map[string]string{} // by heading
	for line := range strings.Lines(listed) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		if len(fields) != 3 {
			continue
		}
		module, root, found := fields[0], fields[1], false
		for dir := fields[2]; strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
			entries, err := os.ReadDir(dir)
			if err != nil {
				return nil, err
			}
			for _, entry := range entries {
				if path := filepath.Join(dir, entry.Name()); !entry.IsDir() && noticeName.MatchString(entry.Name()) {
					paths[module+": "+path[len(root)+1:]], found = path, true
				}
			}
		}
		if !found {
			return nil, fmt.Errorf("%s has no license file in %s", module, root)
		}
	}
	notices := []byte("The barnabas binary contains the following software.\n")
	for _, heading := range slices.Sorted(maps.Keys(paths)) {
		text, err := os.ReadFile(paths[heading])
		if err != nil {
			return nil, err
		}
		notices = fmt.Appendf(notices, "\n==== %s ====\n\n%s\n", heading, text)
	}
	return notices, nil
}
