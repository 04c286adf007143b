package zkguard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/sirupsen/logrus"

	"barnabas/config"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/zkstamp"
)

const allowKey = "barnabas.zookeeper.allow.older"

// Start is the result of comparing ZooKeeper with the log directories of a broker that may start.
type Start struct {
	// Stamped is set if there was a stamp to compare. Logs of Kafka and Barnabas 1.0.0 have none.
	Stamped bool
	// Behind is set if ZooKeeper lacks the last stamp, so it may lack a block of producer ids.
	Behind bool
	// Restored narrows Behind to a ZooKeeper that has an earlier stamp. Its ISRs may have this broker,
	// although the others went on without it.
	Restored bool

	copies   []zkstamp.Copy
	required []zkstamp.Stamp // what ZooKeeper was found to have
}

// IsUpgrade reports whether Kafka or a release before 1.2.0 ran last. Those stamp no definitions.
func (s Start) IsUpgrade() bool {
	return !slices.ContainsFunc(s.copies, func(c zkstamp.Copy) bool { return c.Definitions != 0 })
}

// Check compares ZooKeeper with the stamps in the log directories, and writes nothing.
func Check(ctx context.Context, zk *zkstate.Client, disk vfs.FS, v *config.Values, log *logrus.Entry) (Start, error) {
	copies, hasMeta := readCopies(disk, v.LogDirs(), log)
	s := Start{Stamped: len(copies) > 0, copies: copies}
	for _, c := range copies {
		stored, err := c.Compare(syncedReader(ctx, zk))
		switch {
		case err == nil && stored.Count < c.Count:
			log.Infof("ZooKeeper is an earlier copy: it has stamp %d, and this broker has written %d. It lacks no change that the logs "+
				"depend on. Replicated partitions get a leader once their logs have been compared", stored.Count, c.Count)
		case err == nil:
		case !errors.Is(err, zkstamp.ErrBehind):
			return s, err
		case v.Bool(allowKey):
			log.Warnf("%v. Starting anyway, because %s=true; records may be deleted or truncated", err, allowKey)
		case !hasMeta:
			log.Warnf("%v. Starting anyway, because meta.properties was removed; records may be deleted or truncated. "+
				"To get the earlier topics back, stop all brokers and run 'barnabas recover'", err)
		default:
			return s, withRemedy(err)
		}
		s.Behind = s.Behind || stored.Count < c.Count
		if stored.Count > 0 {
			s.Restored, s.required = s.Restored || stored.Count < c.Count, append(s.required, stored)
		}
	}
	return s, nil
}

// readCopies returns no stamps if the directories have no logs, since nothing can be lost then.
// hasMeta is set if a directory with a stamp has its meta.properties.
func readCopies(disk vfs.FS, dirs []string, log *logrus.Entry) (copies []zkstamp.Copy, hasMeta bool) {
	hasLogs := false
	for _, dir := range dirs {
		entries, err := disk.ReadDir(dir)
		if err != nil {
			continue // the directory is new, or the log manager takes it offline
		}
		hasLogs = hasLogs || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			_, _, ok := commitlog.PartitionOfDir(e.Name())
			return ok
		})
		switch c, found, err := zkstamp.Read(disk, dir); {
		case err != nil:
			log.WithField("dir", dir).Warnf("Ignoring the unreadable file %s: %v", zkstamp.File, err)
		case found:
			copies = append(copies, c)
			hasMeta = hasMeta || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "meta.properties" })
		}
	}
	if !hasLogs {
		return nil, hasMeta
	}
	return zkstamp.Highest(copies), hasMeta
}

func withRemedy(err error) error {
	return fmt.Errorf("%w. ZooKeeper was emptied or restored from a backup, or zookeeper.connect names another one. "+
		"With it, records could be deleted or truncated; the logs are unchanged. Correct zookeeper.connect, or stop all brokers "+
		"and run 'barnabas recover'. To start anyway and risk those records, delete meta.properties in each log directory; "+
		"if the cluster id is the same, %s=true is enough", err, allowKey)
}
