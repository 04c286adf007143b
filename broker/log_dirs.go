package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"barnabas/broker/commitlog"
	"barnabas/broker/internal/wait"
)

// When a log directory fails, its replicas go offline and the controller is notified, as in Kafka
// (KIP-112). A directory that was only full is reopened when disk space is freed, and the
// controller is notified again (hazard H46).
//
// Like Kafka, a broker shuts down when all its log directories have failed, unless one is only
// full. A supervisor would just restart it on the full disk, and while it waits it still serves
// metadata and may be the controller.

const (
	spaceCheckInterval = time.Second
	fullDirLogInterval = time.Minute // how often a directory that stays full is logged
	// If a reopened directory fills up again within refillWindowFactor times its last pause, the
	// pause before it is reopened doubles.
	refillWindowFactor = 10
	maxReopenPause     = 5 * time.Minute
	reportBackoff      = time.Second
	reportAgainAfter   = 5 * time.Second
)

// fullDirBackoff spaces out the reopening of log directories that keep filling up.
type fullDirBackoff struct {
	mu   sync.Mutex
	dirs map[string]*dirBackoff
}

type dirBackoff struct {
	pause      time.Duration
	reopenedAt time.Time
}

// recordFull records that a directory is full, and returns how long to wait before reopening it.
func (r *fullDirBackoff) recordFull(dir string, now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.dirLocked(dir)
	if p.reopenedAt.IsZero() || now.Sub(p.reopenedAt) >= refillWindowFactor*p.pause {
		p.pause = spaceCheckInterval
	} else {
		p.pause = min(2*p.pause, maxReopenPause)
	}
	return p.pause
}

// reopened records that a directory is online again.
func (r *fullDirBackoff) reopened(dir string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dirLocked(dir).reopenedAt = now
}

func (r *fullDirBackoff) dirLocked(dir string) *dirBackoff {
	if r.dirs == nil {
		r.dirs = map[string]*dirBackoff{}
	}
	p := r.dirs[dir]
	if p == nil {
		p = &dirBackoff{}
		r.dirs[dir] = p
	}
	return p
}

// dirFailed runs on the goroutine that hit the failure, so it starts another for the slow work.
func (b *Broker) dirFailed(dir string, _ error) {
	if b.replicas == nil {
		return // at startup no replica is loaded yet, so none has to go offline
	}
	b.background.Go(func() {
		b.replicas.LogDirFailed(dir)
		b.notifyLogDirChange()
		b.monitorOfflineDir(dir)
	})
}

// monitorFullDirs starts monitoring the directories that were full at startup.
func (b *Broker) monitorFullDirs() {
	for _, d := range b.logs.Dirs() {
		if d.Full {
			b.background.Go(func() { b.monitorOfflineDir(d.Path) })
		}
	}
}

// monitorOfflineDir monitors an offline directory until it is online again or has failed
// permanently.
func (b *Broker) monitorOfflineDir(dir string) {
	if b.isFull(dir) && b.awaitDiskSpace(dir) {
		return
	}
	b.log.Errorf("Log directory %s stays offline until the broker restarts", dir)
	if !slices.ContainsFunc(b.logs.Dirs(), func(d commitlog.DirInfo) bool { return d.Err == nil || d.Full }) {
		b.log.Error("Shutting down the broker because all log directories have failed")
		b.allDirsFailed.close()
	}
}

func (b *Broker) isFull(dir string) bool {
	return slices.ContainsFunc(b.logs.Dirs(), func(d commitlog.DirInfo) bool { return d.Path == dir && d.Full })
}

// awaitDiskSpace reopens a full directory when it has space. It returns false if the directory
// fails for another reason, and true also when the broker stops.
func (b *Broker) awaitDiskSpace(dir string) bool {
	now := time.Now()
	pause := b.fullDirs.recordFull(dir, now)
	b.log.Warnf("Log directory %s is full; its replicas are offline until disk space is freed", dir)
	lastLogged := now
	for {
		if !wait.For(b.ctx, pause) {
			return true
		}
		pause = spaceCheckInterval
		err := b.logs.Reopen(dir)
		if err == nil {
			break
		}
		if !errors.Is(err, commitlog.ErrNoSpace) {
			b.log.WithError(err).Errorf("Could not reopen log directory %s after it was full", dir)
			return false
		}
		if now := time.Now(); now.Sub(lastLogged) >= fullDirLogInterval {
			lastLogged = now
			b.log.WithError(err).Warnf("Log directory %s is still full and offline", dir)
		}
	}
	b.fullDirs.reopened(dir, time.Now())
	if err := b.writeMetaProperties(); err != nil {
		b.log.WithError(err).Warn("Could not write meta.properties after a log directory came back online")
	}
	b.replicas.LogDirReturned(dir)
	b.background.Go(func() {
		// Notify the controller a second time. Until the controller has the LeaderAndIsr response,
		// it considers the replicas offline. Apache Kafka's controller does not tell offline
		// replicas about the leaders that it elects meanwhile, and a controller that was deleting
		// their topic left them out of the request.
		if wait.For(b.ctx, reportAgainAfter) {
			b.notifyLogDirChange()
		}
	})
	return true
}

// requestLeaderAndISR makes the controller send LeaderAndIsr for all replicas of this broker.
func (b *Broker) requestLeaderAndISR() { b.background.Go(b.notifyLogDirChange) }

// notifyLogDirChange notifies the controller that a log directory has failed or is online again.
// The notification is the same in both cases: the controller sends LeaderAndIsr for all replicas of
// this broker, and the response shows which are online. The controller also does that when the
// broker registers again.
func (b *Broker) notifyLogDirChange() {
	for {
		ctx, cancel := context.WithTimeout(b.ctx, zkReadTimeout)
		err := b.zk.NotifyLogDirs(ctx, b.brokerID)
		cancel()
		if err == nil || b.ctx.Err() != nil {
			return
		}
		b.log.WithError(err).Warn("Could not notify the controller of a log directory change; retrying")
		if !wait.For(b.ctx, reportBackoff) {
			return
		}
	}
}

// AllLogDirsOffline returns a channel that is closed when the last log directory has failed.
func (b *Broker) AllLogDirsOffline() <-chan struct{} { return b.allDirsFailed.done }

// ErrAllLogDirsOffline is why a broker stops after all its log directories have failed.
var ErrAllLogDirsOffline = errors.New("all log directories have failed")

// absolutePaths makes the paths absolute, which is how AlterReplicaLogDirs requests name them.
func absolutePaths(dirs []string) []string {
	out := slices.Clone(dirs)
	for i, dir := range dirs {
		if path, err := filepath.Abs(dir); err == nil {
			out[i] = path
		}
	}
	return out
}

// prepareDirs creates missing log directories, and returns a readable error if it cannot.
func prepareDirs(dirs []string) error {
	var failed error
	usable := 0
	for _, dir := range dirs {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			failed = fmt.Errorf("cannot create log directory %s: %w", dir, err)
			continue
		}
		usable++
	}
	if usable == 0 {
		return failed
	}
	return nil
}
