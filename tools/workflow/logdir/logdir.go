// Package logdir inspects the log directories of stopped brokers: it finds problems in their logs,
// and predicts what recovery at startup would do. It changes nothing. The log engine itself runs
// the recovery, on a file system that keeps writes in memory.
package logdir

import (
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
)

// Log is a partition's log in a log directory.
type Log struct {
	Dir       string
	Partition topicref.TopicPartition
	Future    bool // a future log, which will replace the current one
}

const logSuffix = ".log"

// Find lists the logs in a log directory, sorted by name. path may also be one partition's
// directory.
func Find(path string) ([]Log, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	entries, err := vfs.OS.ReadDir(path)
	if err != nil {
		return nil, err
	}
	holdsSegments := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), logSuffix) && !e.IsDir() })
	// A log has no segment before its first append.
	_, err = vfs.OS.Stat(filepath.Join(filepath.Dir(path), lockName))
	hasID := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "partition.metadata" })
	unused := (err == nil || hasID) && !slices.ContainsFunc(entries, isForeignDir)
	if tp, future, ok := commitlog.PartitionOfDir(filepath.Base(path)); ok && (holdsSegments || unused) {
		return []Log{{path, tp, future}}, nil
	}
	var logs []Log
	for _, e := range entries {
		tp, future, ok := commitlog.PartitionOfDir(e.Name())
		if !ok || !e.IsDir() && e.Type() != fs.ModeSymlink { // a dangling link is an error below
			continue
		}
		l := Log{filepath.Join(path, e.Name()), tp, future}
		within, err := vfs.OS.ReadDir(l.Dir)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(within, isForeignDir) { // broker-1 may be a log directory
			logs = append(logs, l)
		}
	}
	return logs, nil
}

// isForeignDir reports whether an entry is a subdirectory that a partition's directory never has.
func isForeignDir(e fs.DirEntry) bool { return e.IsDir() && e.Name() != commitlog.QuarantineDir }

// Segments returns the log's segment files in order, and their total size.
func (l Log) Segments() (files []string, bytes int64, err error) {
	entries, err := vfs.OS.ReadDir(l.Dir)
	if err != nil {
		return nil, 0, err
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), logSuffix) || e.IsDir() {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, 0, err
		}
		files, bytes = append(files, filepath.Join(l.Dir, e.Name())), bytes+info.Size()
	}
	return files, bytes, nil // by name, and so by offset
}

// Problems verifies the log and returns its problems.
func (l Log) Problems() ([]commitlog.Problem, error) { return commitlog.VerifyReplica(vfs.OS, l.Dir) }

// Checkpoints are those of a log directory, read once for all its logs.
type Checkpoints struct{ *commitlog.Checkpoints }

// ReadCheckpoints reads the checkpoints of a log directory.
func ReadCheckpoints(dir string) (Checkpoints, error) {
	c, err := commitlog.ReadCheckpoints(vfs.OS, dir)
	return Checkpoints{c}, err
}

// ProblemsOf is Log.Problems for a log in that directory.
func (c Checkpoints) ProblemsOf(l Log) ([]commitlog.Problem, error) {
	return c.VerifyReplica(vfs.OS, l.Dir)
}

// InUse reports whether a broker holds the lock of a log directory.
func InUse(dir string) (bool, error) { return vfs.Held(filepath.Join(dir, lockName)) }

const (
	lockName  = ".lock"
	cleanName = ".kafka_cleanshutdown"
)

// Outcome is the state of a log after the simulated startup.
type Outcome struct {
	Start, End int64 // the log start and end offsets
	Recovery   commitlog.Recovery
	OutOfUse   error // why the log would be offline, or nil
}

// Rehearsal is the result of a simulated startup.
type Rehearsal struct {
	Clean bool // the last shutdown was clean, so nothing is recovered
	Logs  map[string]Outcome
}

// Rehearse simulates a broker's startup for logs, which must all be in the log directory dir.
func Rehearse(dir string, logs []Log) (Rehearsal, error) {
	r := Rehearsal{Logs: map[string]Outcome{}}
	scratch := vfs.NewScratch(vfs.OS, time.Now)
	entries, err := vfs.OS.ReadDir(dir)
	if err != nil {
		return r, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		r.Clean = r.Clean || e.Name() == cleanName
		if e.IsDir() && !slices.ContainsFunc(logs, func(l Log) bool { return l.Dir == path }) {
			if err := scratch.RemoveAll(path); err != nil { // this log was not requested
				return r, err
			}
		}
	}
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	engine, err := commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: []string{dir}, FS: scratch,
		Default: commitlog.DefaultConfig(), Now: time.Now, Log: logrus.NewEntry(quiet)}, time.Now())
	if err != nil {
		return r, err
	}
	for _, d := range engine.Dirs() {
		if d.Err != nil {
			return r, fmt.Errorf("log directory %s would go offline at startup: %w", d.Path, d.Err)
		}
	}
	for _, l := range append(engine.All(), engine.AllFuture()...) {
		r.Logs[l.Dir()] = Outcome{l.StartOffset(), l.EndOffset(), l.Recovery(), l.Err()}
	}
	return r, engine.Close()
}
