package container

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

const formerHomeVariable = "BARNABAS_FORMER_HOME"

// homeFiles has the files that are read from a home, and the variables that name other places.
var homeFiles = []struct{ folder, file, variable string }{
	{".aws", "config", "AWS_CONFIG_FILE"},
	{".aws", "credentials", "AWS_SHARED_CREDENTIALS_FILE"},
	{".config", "", "XDG_CONFIG_HOME"},
}

// UseFormerHome makes the process read .aws and .config from BARNABAS_FORMER_HOME if HOME lacks
// them. The minimal image sets that variable, so that mounts for its earlier releases keep working.
func UseFormerHome() {
	former := os.Getenv(formerHomeVariable)
	if former == "" {
		return
	}
	for _, f := range homeFiles {
		onlyInFormer := isAbsent(os.Getenv("HOME"), f.folder) && !isAbsent(former, f.folder)
		if onlyInFormer && os.Getenv(f.variable) == "" {
			_ = os.Setenv(f.variable, filepath.Join(former, f.folder, f.file)) // fails only for an invalid name
		}
	}
}

func isAbsent(home, folder string) bool {
	_, err := os.Stat(filepath.Join(home, folder))
	return errors.Is(err, fs.ErrNotExist)
}
