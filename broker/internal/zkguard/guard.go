// Package zkguard keeps a broker from using a ZooKeeper whose data is older than its logs. Such a
// ZooKeeper could have it truncate to an outdated leader, apply an earlier retention, or repeat a
// topic deletion. Package zkstamp has the evidence; this one reads and writes it.
package zkguard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/commitlog"
	"barnabas/broker/internal/wait"
	"barnabas/broker/vfs"
	"barnabas/internal/zkstamp"
	"barnabas/zkstate"
)

const (
	// minInterval lets many changes share one stamp.
	minInterval = time.Second
	// maxInterval limits how long after a backup a broker can crash without a newer stamp. It would
	// not notice the restore of that backup, and could lead with a log that has fallen behind since.
	maxInterval = time.Minute
	stopTimeout = 2 * time.Second // how long a shutdown waits for ZooKeeper
)

// Guard compares and raises the stamp of one broker.
type Guard struct {
	zk  *zkstate.Client
	fs  vfs.FS
	log *logrus.Entry

	// required holds the stamps that ZooKeeper must have: those of the log directories at first, and
	// then the last one that this process has written.
	required atomic.Pointer[[]zkstamp.Stamp]
	stamped  bool
	wanted   chan struct{}

	// Set by Begin.
	own        zkstamp.Stamp
	dirs       func() []commitlog.DirInfo
	unwritable map[string]bool // directories whose last write failed

	failing sync.Once
	failed  chan struct{}
	err     error // set before failed is closed
}

// Check compares ZooKeeper with the stamps in the log directories, and writes nothing.
func Check(ctx context.Context, zk *zkstate.Client, disk vfs.FS, dirs []string, log *logrus.Entry) error {
	return withRemedy(zkstamp.Verify(readStamps(disk, dirs, log), syncedReader(ctx, zk)))
}

// Open is like Check, and repeats the comparison whenever zk reconnects, before anything else is
// read. Call it before the logs are opened and before anything is written to ZooKeeper.
func Open(ctx context.Context, zk *zkstate.Client, disk vfs.FS, dirs []string, log *logrus.Entry) (*Guard, error) {
	g := &Guard{zk: zk, fs: disk, log: log, wanted: make(chan struct{}, 1), failed: make(chan struct{}), unwritable: map[string]bool{}}
	stamps := readStamps(disk, dirs, log)
	g.required.Store(&stamps)
	g.stamped = len(stamps) > 0
	zk.CheckConnections(func(read func(string) ([]byte, error)) error {
		if err := g.verify(read); errors.Is(err, zkstamp.ErrBehind) {
			return err
		}
		g.Changed() // the server may have been stopped for a backup
		return nil  // a failed read is no evidence
	})
	return g, zk.RetryOnSessionLoss(ctx, "comparing ZooKeeper with the log directories", func() error {
		return g.verify(syncedReader(ctx, zk))
	})
}

// readStamps returns no stamps if the directories have no logs, since nothing can be lost then.
func readStamps(disk vfs.FS, dirs []string, log *logrus.Entry) []zkstamp.Stamp {
	var stamps []zkstamp.Stamp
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
		switch s, found, err := zkstamp.Read(disk, dir); {
		case err != nil:
			log.WithField("dir", dir).Warnf("Ignoring the unreadable file %s: %v", zkstamp.File, err)
		case found:
			stamps = append(stamps, s)
		}
	}
	if !hasLogs {
		return nil
	}
	return zkstamp.Highest(stamps)
}

func syncedReader(ctx context.Context, zk *zkstate.Client) func(string) ([]byte, error) {
	return func(path string) ([]byte, error) {
		r, err := readSynced(ctx, zk, path)
		return r.Data, err
	}
}

// readSynced reads a znode once the connected server has caught up with its leader. A missing znode
// is reported only in the result.
func readSynced(ctx context.Context, zk *zkstate.Client, path string) (zkstate.Result, error) {
	if _, err := zk.One(ctx, zkstate.Sync(path)); err != nil {
		return zkstate.Result{}, err
	}
	r, err := zk.One(ctx, zkstate.Get(path))
	if errors.Is(err, zkstate.ErrNoNode) {
		err = nil
	}
	return r, err
}

func withRemedy(err error) error {
	if !errors.Is(err, zkstamp.ErrBehind) {
		return err
	}
	return fmt.Errorf("%w. ZooKeeper was emptied or restored from a backup, or zookeeper.connect names another one. "+
		"With it, records could be deleted or truncated; the logs are unchanged. Correct zookeeper.connect, or stop all brokers "+
		"and run 'barnabas recover'. To start anyway and risk those records, delete the file %s in each log directory", err, zkstamp.File)
}

func (g *Guard) verify(read func(string) ([]byte, error)) error {
	err := zkstamp.Verify(*g.required.Load(), read)
	if !errors.Is(err, zkstamp.ErrBehind) {
		return err
	}
	g.failing.Do(func() {
		g.err = withRemedy(err)
		close(g.failed)
	})
	return g.err
}

// Failed is closed when ZooKeeper was found to be behind. The broker then has to stop.
func (g *Guard) Failed() <-chan struct{} { return g.failed }

// Err returns why Failed is closed, or nil.
func (g *Guard) Err() error {
	select {
	case <-g.failed:
		return g.err
	default:
		return nil
	}
}

// Stamped reports whether Open had a stamp to compare. Logs of Kafka and Barnabas 1.0.0 have none.
func (g *Guard) Stamped() bool { return g.stamped }

// Begin writes this process's first stamp. No other process may be registered as the broker.
func (g *Guard) Begin(ctx context.Context, cluster string, broker int32, dirs func() []commitlog.DirInfo) error {
	g.own, g.dirs = zkstamp.Stamp{Cluster: cluster, Broker: broker}, dirs
	if err := g.zk.RetryOnSessionLoss(ctx, "writing the broker's stamp", func() error { return g.advance(ctx) }); err != nil {
		return fmt.Errorf("writing %s: %w", zkstamp.Path(broker), err)
	}
	return nil
}

// Changed asks Run for a new stamp, because the broker has learned of a change in ZooKeeper. It does
// not block.
func (g *Guard) Changed() {
	select {
	case g.wanted <- struct{}{}:
	default:
	}
}

// Run writes a stamp after each change and at least every minute, until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-g.failed:
			return
		case <-g.wanted:
		case <-time.After(maxInterval):
		}
		err := g.advance(ctx)
		if err != nil {
			g.Changed()
		}
		if !failing && ctx.Err() == nil {
			g.warn(err)
		}
		failing = err != nil
		wait.For(ctx, minInterval)
	}
}

// End writes the last stamp of a broker that is still registered. Run must have returned.
func (g *Guard) End(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	g.warn(g.advance(ctx))
}

// warn logs a failed write, unless its cause is logged elsewhere.
func (g *Guard) warn(err error) {
	reported := []error{zkstate.ErrKRaftController, zkstate.ErrConnectionLoss, zkstate.ErrSessionExpired, zkstamp.ErrBehind}
	if err != nil && !slices.ContainsFunc(reported, func(cause error) bool { return errors.Is(err, cause) }) {
		g.log.WithError(err).Warnf("Could not write %s", zkstamp.Path(g.own.Broker))
	}
}

func (g *Guard) advance(ctx context.Context) error {
	next, err := g.raiseZnode(ctx)
	for errors.Is(err, zkstate.ErrBadVersion) || errors.Is(err, zkstate.ErrNodeExists) {
		next, err = g.raiseZnode(ctx)
	}
	if err != nil {
		return err
	}
	g.own = next
	g.required.Store(&[]zkstamp.Stamp{next})
	for _, dir := range g.dirs() {
		if dir.Err != nil {
			continue
		}
		// A directory that keeps its earlier stamp stays usable.
		err := zkstamp.Write(g.fs, dir.Path, next)
		if err != nil && !g.unwritable[dir.Path] {
			g.log.WithField("dir", dir.Path).WithError(err).Warnf("Could not write the file %s", zkstamp.File)
		}
		g.unwritable[dir.Path] = err != nil
	}
	return nil
}

// raiseZnode writes the next stamp by compare-and-set, so that it never covers up an older one.
func (g *Guard) raiseZnode(ctx context.Context) (zkstamp.Stamp, error) {
	path := zkstamp.Path(g.own.Broker)
	r, err := readSynced(ctx, g.zk, path)
	if err != nil {
		return g.own, err
	}
	next := g.own.Next(r.Data)
	write := zkstate.Set(path, next.Encode(), r.Stat.Version)
	if r.Err != nil {
		// A restore breaks the connection, and is noticed then. So unless the cluster id has gone
		// too, the znode is new or was deleted by hand.
		if id, _ := g.zk.ClusterID(ctx); id == g.own.Cluster {
			if err := g.zk.CreateRecursive(ctx, zkstamp.Dir, nil); err != nil {
				return g.own, err
			}
			_, err = g.zk.One(ctx, zkstate.Create(path, next.Encode()))
			return next, err
		}
	}
	if !g.own.IsIn(r.Data) {
		if err := g.verify(syncedReader(ctx, g.zk)); err != nil {
			return g.own, err
		}
	}
	_, err = g.zk.One(ctx, write)
	return next, err
}
