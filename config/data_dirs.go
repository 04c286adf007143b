package config

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

const homeReference = "${user.home}"

// TarballDataDir holds the data of the servers that run with the tarball's configs.
const TarballDataDir = homeReference + "/.local/share/barnabas"

// temporaryDataDir is where the tarball's configs of 1.5.0 and before have the data. Tests change it.
var temporaryDataDir = "/var/tmp/barnabas"

// ExpandHome resolves ${user.home} at the start of a data directory's name. It refuses a directory in
// [TarballDataDir] that is absent while its data is still in /var/tmp.
func ExpandHome(dir string) (string, error) {
	rest, found := strings.CutPrefix(dir, homeReference+"/")
	if !found || hasData(dir) { // Kafka and Apache ZooKeeper take the name as a relative path
		return dir, nil
	}
	home := os.Getenv("HOME")
	if home == "" {
		self, err := user.Current()
		if err != nil || self.HomeDir == "" {
			return "", fmt.Errorf("%s is unknown; set HOME, or write an absolute path", homeReference)
		}
		home = self.HomeDir
	}
	expanded := filepath.Join(home, rest)
	name, ofTarball := strings.CutPrefix(dir, TarballDataDir+"/")
	old := filepath.Join(temporaryDataDir, name)
	if _, err := os.Stat(expanded); ofTarball && os.IsNotExist(err) && isOwn(old) && hasData(old) {
		return "", fmt.Errorf("the data is still in %s, where the system may delete it. Stop the server that uses it, and run: mkdir -p %q && mv %q %q",
			old, filepath.Dir(expanded), old, expanded)
	}
	return expanded, nil
}

func isOwn(path string) bool {
	info, err := os.Stat(path)
	return err == nil && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}

func hasData(dir string) bool {
	entries, _ := os.ReadDir(dir) // the start reports a directory that cannot be read
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" && e.Name() != ".lock" })
}

// AsJavaReads returns what Java makes of UTF-8 text in a .properties file, which it reads as Latin-1.
func AsJavaReads(text string) string {
	var latin1 strings.Builder
	for _, b := range []byte(text) {
		latin1.WriteRune(rune(b))
	}
	return latin1.String()
}

// findLogDir returns the directory that an item of log.dirs stands for.
func findLogDir(dir string) (string, error) {
	misread := AsJavaReads(dir)
	switch {
	case misread == dir || !hasData(misread) || sameFile(dir, misread):
		return ExpandHome(dir)
	case hasData(dir):
		return "", fmt.Errorf("both %q and %q, which is how Kafka reads that name, have data; move away the one that is outdated", dir, misread)
	}
	return misread, nil
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// findLogDirs replaces the names in log.dirs, or in log.dir, by the directories that they stand for.
func findLogDirs(set map[string]string) error {
	name := "log.dir"
	if _, given := set["log.dirs"]; given {
		name = "log.dirs"
	}
	written := SplitList(set[name])
	found := make([]string, len(written))
	for i, dir := range written {
		var err error
		if found[i], err = findLogDir(dir); err != nil {
			return &InvalidError{Name: name, Value: set[name], Reason: err.Error()}
		}
	}
	if !slices.Equal(found, written) {
		set[name] = strings.Join(found, ",")
	}
	return nil
}
