package logdirs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// When a log directory fails, its replicas go offline and the controller is notified, as in Kafka
// (KIP-112). A full disk rarely gets that far (broker/diskspace). If it does, the directory
// is reopened when disk space is freed, and the controller is notified again (hazard H46).
//
// Like Kafka, a broker shuts down when all its log directories have failed, unless one is only
// full. A supervisor would just restart it on the full disk, and while it waits it still serves
// metadata and may be the controller.

const (
	spaceCheckInterval = time.Second
	fullDirLogInterval = time.Minute // how often a directory that stays full is logged
	notifyTimeout      = 10 * time.Second
	reportBackoff      = time.Second
	reportAgainAfter   = 5 * time.Second
)

// MonitorConfig holds what a Monitor needs.
type MonitorConfig struct {
	BrokerID  int32
	ZK        *zkstate.Client
	WriteMeta func() error // writes meta.properties to the directories that lack it
	Go        func(func()) // starts a goroutine that the broker's shutdown waits for
	Log       *logrus.Entry
}

// Logs is the part of *commitlog.Manager that a Monitor needs.
type Logs interface {
	Dirs() []commitlog.DirInfo
	Reopen(dir string) error
}

// Replicas is the part of *partition.Manager that a Monitor needs.
type Replicas interface {
	LogDirFailed(dir string)
	LogDirReturned(dir string)
}

// Monitor handles the log directories that go offline.
type Monitor struct {
	ctx      context.Context
	cfg      MonitorConfig
	logs     Logs
	replicas Replicas
	fullDirs fullDirBackoff

	allFailed      chan struct{}
	closeAllFailed func()
}

// NewMonitor returns a Monitor whose goroutines end with ctx. It exists before the logs are opened,
// since they report failures to it, but acts only after Attach.
func NewMonitor(ctx context.Context, cfg MonitorConfig) *Monitor {
	m := &Monitor{ctx: ctx, cfg: cfg, allFailed: make(chan struct{})}
	m.closeAllFailed = sync.OnceFunc(func() { close(m.allFailed) })
	return m
}

// Attach gives the Monitor the logs and the replicas in the directories.
func (m *Monitor) Attach(logs Logs, replicas Replicas) { m.logs, m.replicas = logs, replicas }

// AllFailed returns a channel that is closed when the last log directory has failed.
func (m *Monitor) AllFailed() <-chan struct{} { return m.allFailed }

// DirFailed runs on the goroutine that hit the failure, so it starts another for the slow work.
func (m *Monitor) DirFailed(dir string, _ error) {
	if m.replicas == nil {
		return // at startup no replica is loaded yet, so none has to go offline
	}
	m.cfg.Go(func() {
		m.replicas.LogDirFailed(dir)
		m.notifyLogDirChange()
		m.monitorOfflineDir(dir)
	})
}

// Start starts monitoring the directories that were full at startup.
func (m *Monitor) Start() {
	for _, d := range m.logs.Dirs() {
		if d.Full {
			m.cfg.Go(func() { m.monitorOfflineDir(d.Path) })
		}
	}
}

// monitorOfflineDir monitors an offline directory until it is online again or has failed
// permanently.
func (m *Monitor) monitorOfflineDir(dir string) {
	if m.isFull(dir) && m.awaitDiskSpace(dir) {
		return
	}
	m.cfg.Log.Errorf("Log directory %s stays offline until the broker restarts", dir)
	if CheckAnyUsable(m.logs.Dirs()) != nil {
		m.cfg.Log.Error("Shutting down the broker because all log directories have failed")
		m.closeAllFailed()
	}
}

// CheckAnyUsable returns an error if all log directories have failed. One that is full has not.
func CheckAnyUsable(dirs []commitlog.DirInfo) error {
	var causes []error
	for _, d := range dirs {
		if d.Err == nil || d.Full {
			return nil
		}
		causes = append(causes, d.Err)
	}
	return fmt.Errorf("all log directories are offline: %w", errors.Join(causes...))
}

func (m *Monitor) isFull(dir string) bool {
	return slices.ContainsFunc(m.logs.Dirs(), func(d commitlog.DirInfo) bool { return d.Path == dir && d.Full })
}

// awaitDiskSpace reopens a full directory when it has space. It returns false if the directory
// fails for another reason, and true also when the broker stops.
func (m *Monitor) awaitDiskSpace(dir string) bool {
	now := time.Now()
	pause := m.fullDirs.recordFull(dir, now)
	m.cfg.Log.Warnf("Log directory %s is full; its replicas are offline until disk space is freed", dir)
	lastLogged := now
	for {
		if !wait.For(m.ctx, pause) {
			return true
		}
		pause = spaceCheckInterval
		err := m.logs.Reopen(dir)
		if err == nil {
			break
		}
		if !errors.Is(err, commitlog.ErrNoSpace) {
			m.cfg.Log.WithError(err).Errorf("Could not reopen log directory %s after it was full", dir)
			return false
		}
		if now := time.Now(); now.Sub(lastLogged) >= fullDirLogInterval {
			lastLogged = now
			m.cfg.Log.WithError(err).Warnf("Log directory %s is still full and offline", dir)
		}
	}
	m.fullDirs.reopened(dir, time.Now())
	if err := m.cfg.WriteMeta(); err != nil {
		m.cfg.Log.WithError(err).Warn("Could not write meta.properties after a log directory came back online")
	}
	m.replicas.LogDirReturned(dir)
	m.cfg.Go(func() {
		// Notify the controller a second time. Until the controller has the LeaderAndIsr response,
		// it considers the replicas offline. Apache Kafka's controller does not tell offline
		// replicas about the leaders that it elects meanwhile, and a controller that was deleting
		// their topic left them out of the request.
		if wait.For(m.ctx, reportAgainAfter) {
			m.notifyLogDirChange()
		}
	})
	return true
}

// RequestLeaderAndISR makes the controller send LeaderAndIsr for all replicas of this broker.
func (m *Monitor) RequestLeaderAndISR() { m.cfg.Go(m.notifyLogDirChange) }

// notifyLogDirChange notifies the controller that a log directory has failed or is online again.
// The notification is the same in both cases: the controller sends LeaderAndIsr for all replicas of
// this broker, and the response shows which are online. The controller also does that when the
// broker registers again.
func (m *Monitor) notifyLogDirChange() {
	for {
		ctx, cancel := context.WithTimeout(m.ctx, notifyTimeout)
		err := m.cfg.ZK.NotifyLogDirs(ctx, m.cfg.BrokerID)
		cancel()
		if err == nil || m.ctx.Err() != nil {
			return
		}
		m.cfg.Log.WithError(err).Warn("Could not notify the controller of a log directory change; retrying")
		if !wait.For(m.ctx, reportBackoff) {
			return
		}
	}
}
