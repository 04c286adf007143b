package migrate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/workflow/logdir"
)

// Logs is the result of verifying one log directory.
type Logs struct {
	Dir      string
	Meta     commitlog.Meta
	InUse    bool
	Problems []commitlog.Problem
	Err      error // why it could not be read
}

// VerifyLogs adds a log directory to the Facts. It reads every segment.
func (f *Facts) VerifyLogs(ctx context.Context, dir string) {
	l := Logs{Dir: dir}
	l.Err = l.verify(ctx)
	f.Logs = append(f.Logs, l)
}

func (l *Logs) verify(ctx context.Context) (err error) {
	var found bool
	if l.Meta, found, err = commitlog.ReadMeta(vfs.OS, l.Dir); err != nil {
		return err
	} else if !found {
		return errors.New("it has no meta.properties, so it is not a broker's log directory")
	}
	if l.InUse, err = logdir.InUse(l.Dir); err != nil {
		return err
	}
	logs, err := logdir.Find(l.Dir)
	if err != nil {
		return err
	}
	checkpoints, err := logdir.ReadCheckpoints(l.Dir)
	if err != nil {
		return err
	}
	l.Problems = checkpoints.Problems
	for _, log := range logs {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		problems, err := checkpoints.ProblemsOf(log)
		if l.InUse && (err != nil || len(problems) > 0) {
			problems, err = persistentProblems(log, problems)
		}
		if err != nil {
			return err
		}
		l.Problems = append(l.Problems, problems...)
	}
	return nil
}

// persistentProblems verifies a log of a running broker again, and keeps the problems that are
// found twice in closed segments. Appends, retention and compaction change files while they are
// read.
func persistentProblems(log logdir.Log, first []commitlog.Problem) ([]commitlog.Problem, error) {
	segments, _, err := log.Segments()
	var second []commitlog.Problem
	if err == nil {
		second, err = log.Problems()
	}
	if _, gone := vfs.OS.Stat(log.Dir); errors.Is(gone, fs.ErrNotExist) || len(segments) == 0 && err == nil {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	active := strings.TrimSuffix(segments[len(segments)-1], ".log")
	return slices.DeleteFunc(second, func(p commitlog.Problem) bool {
		return strings.HasPrefix(p.File, active) || !slices.Contains(first, p)
	}), nil
}

func (j *judge) logs() {
	if len(j.Logs) == 0 {
		j.notChecked("the records and indexes in the logs: pass --log-dir, or run `barnabas log verify` after stopping a broker, as the steps do")
	}
	for _, l := range j.Logs {
		switch {
		case l.Err != nil:
			j.add(finding.Finding{Rule: "logs_not_read", Severity: finding.Unknown, Subjects: []string{l.Dir},
				Summary: "the log directory could not be verified: " + l.Err.Error(),
				Advice:  "pass a directory of log.dirs, as a user that may read it"})
		case l.Meta.ClusterID != "" && l.Meta.ClusterID != j.Snapshot.ClusterID:
			j.add(finding.Finding{Rule: "logs_of_other_cluster", Severity: finding.Blocker, Subjects: []string{l.Dir},
				Summary: fmt.Sprintf("the log directory belongs to cluster %s, and the brokers are cluster %s", l.Meta.ClusterID, j.Snapshot.ClusterID),
				Advice:  "correct --log-dir or --bootstrap-server"})
		case l.InUse:
			j.notChecked("the active segments in %s, which a broker is writing", l.Dir)
		}
		records := finding.Finding{Rule: "log_damaged", Severity: finding.Blocker, Summary: "these segments are damaged; Kafka does not notice that until they are read",
			Advice: "if the partition has another in-sync replica, stop the broker, move the partition's directory away, and let Kafka copy it again"}
		derived := finding.Finding{Rule: "log_index_damaged", Severity: finding.Warning, Summary: "these indexes, snapshots or checkpoints do not match the records",
			Advice: "check the disk; Barnabas rebuilds such files when it finds them"}
		for _, p := range l.Problems {
			f := &derived
			if p.InRecords {
				f = &records
			}
			f.Subjects = append(f.Subjects, p.String())
		}
		for _, f := range []finding.Finding{records, derived} {
			if len(f.Subjects) > 0 {
				j.add(f)
			}
		}
	}
}
