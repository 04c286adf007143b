// Package released builds the releases in shipping/compat/releases.txt from the git history.
package released

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Release is a line of releases.txt.
type Release struct {
	Commit, Version string
	Source, Binary  string       // paths that exist after Extract and after Build
	Extract, Build  func() error // each does its work once
}

// List returns the releases of the clone at root, oldest first. Their files go to the folder work.
func List(root, work string) ([]Release, error) {
	text, err := os.ReadFile(filepath.Join(root, "integration/shipping/compat/releases.txt"))
	if err != nil {
		return nil, err
	}
	var all []Release
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(fields) != 2 {
			return nil, fmt.Errorf("releases.txt: %q is not COMMIT VERSION", line)
		}
		dir := filepath.Join(work, fields[0])
		r := Release{Commit: fields[0], Version: fields[1], Source: dir, Binary: dir + ".bin"}
		r.Extract = sync.OnceValue(func() error { return extract(root, r.Commit, dir) })
		r.Build = sync.OnceValue(func() error {
			if err := r.Extract(); err != nil {
				return err
			}
			_, err := Output(dir, "go", "build", "-buildvcs=false", "-o", r.Binary, ".")
			return err
		})
		all = append(all, r)
	}
	if len(all) == 0 {
		return nil, errors.New("releases.txt lists no release")
	}
	return all, nil
}

// Last returns the newest release, the only one with which this tree shares a cluster.
func Last(root, work string) (Release, error) {
	all, err := List(root, work)
	if err != nil {
		return Release{}, err
	}
	return all[len(all)-1], nil
}

func extract(root, commit, dir string) error {
	archive, err := Output(root, "git", "archive", "--format=zip", "-0", commit)
	if err != nil {
		return fmt.Errorf("release %s is not in the git history; in a shallow clone run `git fetch --unshallow`: %w", commit, err)
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	return os.CopyFS(dir, files)
}

// Output runs a program in a source tree, and returns its standard output.
func Output(dir, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", program, args[0], err, &stderr)
	}
	return out, nil
}
