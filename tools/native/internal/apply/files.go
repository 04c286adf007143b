package apply

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/yaml.v3"

	"barnabas/tools/input/yamlfile"
	"barnabas/tools/workflow/definitions"
)

// readFiles reads files, and the YAML files in and below directories.
func readFiles(paths []string) (*definitions.Set, error) {
	r := fileReader{definitions.NewSet(), map[string]int{}}
	for _, path := range paths {
		files, err := r.read(path, true)
		if err != nil {
			return nil, err
		}
		if files == 0 {
			return nil, fmt.Errorf("%s has no .yaml or .yml file", path)
		}
	}
	return r.set, r.set.Check()
}

type fileReader struct {
	set *definitions.Set
	// seen has the number of files at each real path, so that a file that is given twice is read once.
	seen map[string]int
}

// read returns the number of files at a path. It follows links, since pruning would remove what a
// skipped file lists.
func (r fileReader) read(path string, given bool) (files int, err error) {
	if path == "-" {
		path = "/dev/stdin"
	}
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	if ext := strings.ToLower(filepath.Ext(path)); !given && !info.IsDir() && ext != ".yaml" && ext != ".yml" {
		return 0, nil
	}
	id := realPath(path)
	if files, seen := r.seen[id]; seen {
		return files, nil
	}
	if !info.IsDir() {
		r.seen[id] = 1
		return 1, yamlfile.ReadLarge(path, func(root *yaml.Node, _ string) error { return r.set.Add(path, root) })
	}
	r.seen[id] = 0 // ends a cycle of links
	entries, err := os.ReadDir(path)
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") { // such as .git, a pipeline's own YAML, and editors' lock files
			continue
		}
		n, err := r.read(filepath.Join(path, entry.Name()), false)
		if err != nil {
			return 0, err
		}
		files += n
	}
	r.seen[id] = files
	return files, nil
}

// realPath returns the path itself if it has no target, as that of a pipe.
func realPath(path string) string {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	target, err := filepath.EvalSymlinks(absolute)
	if err != nil {
		return path
	}
	return target
}
