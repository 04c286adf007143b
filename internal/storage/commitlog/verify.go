package commitlog

import (
	"path/filepath"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/inspect"
)

// Problem is something that Verify found wrong: File, Position and Cause.
type Problem = inspect.Problem

// Checkpoints are the offset checkpoints of one log directory, with their own Problems.
type Checkpoints = inspect.Checkpoints

// Verify checks one partition's directory (segments, indexes, leader epochs, producer snapshots)
// and returns the problems. It changes nothing. The error is for a directory that cannot be read.
//
// The last segment of a log that is open, or was not closed cleanly, may have a torn tail, and
// indexes that end early or in zeros. Those are reported too.
func Verify(f vfs.FS, dir string) ([]Problem, error) { return inspect.Verify(f, dir) }

// ReadCheckpoints reads the checkpoints of a log directory, to verify many of its replicas.
func ReadCheckpoints(f vfs.FS, dir string) (*Checkpoints, error) {
	return inspect.ReadCheckpoints(f, dir)
}

// VerifyReplica is Verify, and also reports lost segments, the ranges that wait for repair, and a
// log start offset that the leader epochs contradict.
func VerifyReplica(f vfs.FS, dir string) ([]Problem, error) {
	c, err := ReadCheckpoints(f, filepath.Dir(dir))
	if err != nil {
		return nil, err
	}
	return c.VerifyReplica(f, dir)
}
