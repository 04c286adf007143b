package startcheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"barnabas/broker/logdirs"
	"barnabas/internal/base/preflight"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
)

// checkLogDirs reports which log directories would be offline at startup. The broker can start if
// at least one is online.
func checkLogDirs(dirs []string, r *preflight.Report) {
	dirs = logdirs.Absolute(dirs)
	var offline []error
	dirOf := map[string]string{}
	for i, dir := range dirs {
		if slices.Contains(dirs[:i], dir) {
			r.Refuse(preflight.LogDirs, fmt.Errorf("log directory %s is listed twice", dir))
		}
		exists, err := preflight.WritableDir(dir, ".lock")
		var replicas []string
		if exists {
			replicas, err = checkLogs(dir)
		}
		for _, name := range replicas {
			if other := dirOf[name]; other != "" && other != dir {
				r.Add(preflight.LogDirs, preflight.Warning, fmt.Sprintf("%s is in both %s and %s; move away the copy that the broker does not use", name, other, dir))
			}
			dirOf[name] = dir
		}
		if err != nil {
			offline = append(offline, fmt.Errorf("log directory %s would be offline: %w", dir, err))
			continue
		}
		if !exists {
			r.Add(preflight.LogDirs, preflight.Info, fmt.Sprintf("log directory %s does not exist and would be created", dir))
		}
		_, _, err = commitlog.ReadMeta(vfs.OS, dir)
		r.Refuse(preflight.LogDirs, err)
	}
	level := preflight.Warning
	if len(offline) == len(dirs) {
		level = preflight.Refused
	}
	for _, err := range offline {
		r.Add(preflight.LogDirs, level, err.Error())
	}
}

// loaded matches the files that a broker reads. Others, such as an operator's copies, may belong to
// any user.
var loaded = regexp.MustCompile(`^(\d+\.(log|index|timeindex|txnindex|snapshot)|partition\.metadata|[a-z-]+-checkpoint)$`)

// checkLogs returns the replicas of a log directory, and the first file that would take it offline.
func checkLogs(dir string) (replicas []string, err error) {
	entries, err := readable(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		_, _, isLog := commitlog.PartitionOfDir(e.Name())
		if !isLog || !e.IsDir() && e.Type() != fs.ModeSymlink {
			continue
		}
		path := filepath.Join(dir, e.Name())
		files, err := readable(path)
		if errors.Is(err, fs.ErrNotExist) && e.IsDir() {
			continue // the running broker has deleted it
		} else if err != nil {
			return nil, err
		}
		var active []string
		for _, f := range files {
			if loaded.MatchString(f.Name()) && strings.HasSuffix(f.Name(), ".log") {
				active = []string{f.Name()}
			}
		}
		if _, err := preflight.WritableDir(path, active...); err != nil {
			return nil, err
		}
		replicas = append(replicas, e.Name())
	}
	return replicas, nil
}

// readable lists a directory, if this user can read the files in it that a broker loads.
func readable(dir string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); loaded.MatchString(e.Name()) {
			if err := unix.Access(path, unix.R_OK); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("user %d cannot read %s: %w", os.Getuid(), path, err)
			}
		}
	}
	return entries, err
}
