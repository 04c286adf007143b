package core

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"barnabas/internal/host/vfs"
)

// dataDir is where one cluster's history and plans are stored. The console holds its lock.
type dataDir struct {
	Path  string // "": nothing is stored
	Fault error  // why path is ""; nil if no directory was configured
	lock  io.Closer
}

// OpenDataDir creates and locks cfg.DataDir.
func OpenDataDir(cfg Config) (dataDir, error) {
	if cfg.DataDir == "" {
		return dataDir{}, nil
	}
	lock, err := lockDataDir(cfg.DataDir)
	if err == nil {
		return dataDir{Path: cfg.DataDir, lock: lock}, nil
	}
	if !cfg.DataDirOptional {
		return dataDir{}, err
	}
	cfg.Log.Warnf("The console cannot store history and plans, and loses them when it stops: %v", err)
	return dataDir{Fault: err}, nil
}

func lockDataDir(path string) (io.Closer, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data directory %s: %w", path, err)
	}
	lock, err := vfs.OS.Lock(filepath.Join(path, "console.lock"))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("the data directory %s is in use by another console", path)
	}
	if err == nil { // the lock file may be writable in a directory that is not
		if err = checkWritable(path); err != nil {
			err = errors.Join(err, lock.Close())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("the data directory %s is not writable: %w", path, err)
	}
	return lock, nil
}

func checkWritable(dir string) error {
	probe := filepath.Join(dir, "console.probe")
	if err := os.WriteFile(probe, nil, 0o600); err != nil {
		return err
	}
	return os.Remove(probe)
}

func (d dataDir) Close() {
	if d.lock != nil {
		_ = d.lock.Close() // nothing was written to it
	}
}
