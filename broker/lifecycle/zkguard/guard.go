// Package zkguard keeps a broker from using a ZooKeeper whose data is older than its logs. Such a
// ZooKeeper could have it truncate to an outdated leader, apply an earlier retention, or repeat a
// topic deletion. Package zkstamp has the evidence; this one reads and writes it.
package zkguard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/config"
	"barnabas/internal/base/wait"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/zkstamp"
)

const (
	// minInterval lets many changes share one stamp. A backup between a change and its stamp counts
	// as one without the change.
	minInterval = 250 * time.Millisecond
	// maxInterval limits how long after a backup a broker can crash without a newer stamp. It would
	// not notice the restore of that backup, and could lead with a log that has fallen behind since.
	maxInterval = time.Minute
	stopTimeout = 2 * time.Second // how long a shutdown waits for ZooKeeper
)

// Guard compares and raises the stamp of one broker.
type Guard struct {
	Start Start
	// Needs is told of the partitions' states.
	Needs *zkstamp.Needs

	zk  *zkstate.Client
	fs  vfs.FS
	log *logrus.Entry

	// required holds the stamps that ZooKeeper must have: those that it had at the start, and
	// then the last one that this process has written.
	required   atomic.Pointer[[]zkstamp.Stamp]
	allowOlder bool
	wanted     chan struct{}

	// Set by Begin.
	own        zkstamp.Stamp
	logs       *commitlog.Manager
	unwritable map[string]bool // directories whose last write failed

	failing sync.Once
	failed  chan struct{}
	err     error // set before failed is closed
}

// Open is like Check, and compares again whenever zk reconnects, before anything else is read. Call it
// before the logs are opened and before anything is written to ZooKeeper.
func Open(ctx context.Context, zk *zkstate.Client, disk vfs.FS, v *config.Values, log *logrus.Entry) (*Guard, error) {
	g := &Guard{zk: zk, fs: disk, log: log, allowOlder: v.Bool(allowKey),
		wanted: make(chan struct{}, 1), failed: make(chan struct{}), unwritable: map[string]bool{}}
	err := zk.RetryOnSessionLoss(ctx, "comparing ZooKeeper with the log directories", func() (err error) {
		g.Start, err = Check(ctx, zk, disk, v, log)
		return err
	})
	if err != nil {
		return nil, err
	}
	var previous zkstamp.Copy
	for _, c := range g.Start.copies {
		if c.Count > previous.Count {
			previous = c
		}
	}
	g.Needs = zkstamp.NewNeeds(previous)
	g.required.Store(&g.Start.required)
	zk.CheckConnections(func(read func(string) ([]byte, error)) error {
		if err := g.verify(read); errors.Is(err, zkstamp.ErrBehind) {
			return err
		}
		g.Changed() // the server may have been stopped for a backup
		return nil  // a failed read is no evidence
	})
	return g, nil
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

func (g *Guard) verify(read func(string) ([]byte, error)) error {
	if g.allowOlder {
		return nil
	}
	err := zkstamp.Verify(*g.required.Load(), read)
	if !errors.Is(err, zkstamp.ErrBehind) {
		return err
	}
	g.failing.Do(func() {
		g.err = fmt.Errorf("%w. ZooKeeper was emptied or restored from a backup; the logs are unchanged. The broker can start again "+
			"if ZooKeeper lacks no change that they depend on. Otherwise stop all brokers and run 'barnabas recover'", err)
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

// Begin writes this process's first stamp. No other process may be registered as the broker.
func (g *Guard) Begin(ctx context.Context, cluster string, broker int32, logs *commitlog.Manager) error {
	g.own, g.logs = zkstamp.Stamp{Cluster: cluster, Broker: broker}, logs
	if err := g.zk.RetryOnSessionLoss(ctx, "writing the broker's stamp", func() error { return g.advance(ctx) }); err != nil {
		return fmt.Errorf("writing %s: %w", zkstamp.Path(broker), err)
	}
	return nil
}

// Changed asks Run for a new stamp, because the broker has learned of a change in ZooKeeper. It does
// not block.
func (g *Guard) Changed() {
	wait.Signal(g.wanted)
}

// Run writes a stamp after each change and at least every minute, until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	events := g.zk.Subscribe() // the watches are those of the components that apply the changes
	var watching sync.WaitGroup
	defer watching.Wait()
	defer events.Close()
	watching.Go(func() {
		for e := range events.C() {
			if slices.Contains(changeParents, e.Path) {
				g.Changed()
			}
		}
	})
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

// End writes the last stamp of a broker that is still registered. Run must have returned, and the
// appends must have ended.
func (g *Guard) End(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	g.Needs.Stopped(zkstamp.EndsOf(g.logs))
	if err := g.advance(ctx); err != nil {
		g.warn(err)
		g.writeCopies()
	}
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
	g.writeCopies()
	return nil
}

func (g *Guard) writeCopies() {
	c := g.Needs.Copy(g.own)
	for _, dir := range g.logs.Dirs() {
		if dir.Err != nil {
			continue
		}
		// A directory that keeps its earlier stamp stays usable.
		err := zkstamp.Write(g.fs, dir.Path, c)
		if err != nil && !g.unwritable[dir.Path] {
			g.log.WithField("dir", dir.Path).WithError(err).Warnf("Could not write the file %s", zkstamp.File)
		}
		g.unwritable[dir.Path] = err != nil
	}
}

// raiseZnode writes the next stamp by compare-and-set, so that it never covers up an older one.
func (g *Guard) raiseZnode(ctx context.Context) (zkstamp.Stamp, error) {
	path := zkstamp.Path(g.own.Broker)
	r, err := readSynced(ctx, g.zk, path)
	if err != nil {
		return g.own, err
	}
	definitions, err := readDefinitions(ctx, g.zk, g.logs.All())
	if err != nil {
		return g.own, err
	}
	next := g.Needs.Next(g.own, r.Data, definitions)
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
