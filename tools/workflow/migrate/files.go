package migrate

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// readOnce matches the configs and Java options that name a file that Kafka reads at its start and
// that says who can connect, or as which principal the broker does. ZooKeeper's stores and keytabs
// are not among them: the check tries those logins.
var readOnce = regexp.MustCompile(`^((listener\.name\..*\.)?(ssl\.(key|trust)store\.location|sasl\.oauthbearer\.jwks\.endpoint\.url)|` +
	`java\.security\.(auth\.login\.config|krb5\.conf|properties)|javax\.net\.ssl\.(key|trust)Store)$`)

// accessFiles lists the files that the layers name; a later layer overrides an earlier one. A file
// that does not exist is either not used, or refused by the validations of the start.
func accessFiles(layers ...map[string]string) (files []string) {
	effective := map[string]string{}
	for _, layer := range layers {
		maps.Copy(effective, layer)
	}
	for _, name := range slices.Sorted(maps.Keys(effective)) {
		if !readOnce.MatchString(name) {
			continue
		}
		file := strings.TrimPrefix(strings.Trim(effective[name], `="' `), "file:")
		if _, err := os.Stat(file); err == nil {
			files = union(files, []string{file})
		}
	}
	return files
}

// path names a file as the process sees it, with its working directory and its mounts.
func (p *Process) path(name string) string {
	if filepath.IsAbs(name) {
		return p.dir + "/root" + name
	}
	return p.dir + "/cwd/" + name // not cleaned: ".." must follow the link
}

// hasRead reports whether the file that has this name here is the one that the process has read at
// its start. The name may lead elsewhere from another working directory or container.
func (p *Process) hasRead(name string) bool {
	here, err := os.Stat(name)
	there, errThere := os.Stat(p.path(name))
	return err == nil && errThere == nil && os.SameFile(here, there) && !p.changedSinceStart(name)
}

// changedSinceStart goes by the change time of the file and of the links in its name. Unlike the
// modification time, cp -p and mv do not keep that.
func (p *Process) changedSinceStart(name string) bool {
	var s unix.Stat_t
	newer := func() bool { return time.Unix(s.Ctim.Unix()).After(p.started) }
	if unix.Stat(p.path(name), &s) != nil || newer() {
		return true
	}
	for ; !slices.Contains([]string{".", "/"}, name); name = filepath.Dir(name) {
		if unix.Lstat(p.path(name), &s) == nil && s.Mode&unix.S_IFMT == unix.S_IFLNK && newer() {
			return true
		}
	}
	return false
}
