// Package hintfile writes the files in which a log directory repeats a part of ZooKeeper. Only
// `barnabas recover` reads them. They are not flushed, since each start writes them again.
package hintfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Save gives the file of a name in each log directory a text. An empty text removes it.
func Save(dirs []string, name, text string) error {
	var failures []error
	for _, dir := range dirs {
		err := saveIn(dir, name, text)
		if !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

func saveIn(dir, name, text string) error {
	path := filepath.Join(dir, name)
	if saved, _ := os.ReadFile(path); string(saved) == text {
		return nil
	} else if text == "" {
		return os.Remove(path)
	}
	if _, err := os.Stat(filepath.Join(dir, "meta.properties")); err != nil {
		return err // its disk may not be mounted
	}
	if err := os.WriteFile(path+".tmp", []byte(text), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}
