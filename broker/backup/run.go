package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/peer"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

// Defaults of Config.
const (
	DefaultInterval  = time.Minute
	DefaultRetention = 7 * 24 * time.Hour
	DefaultLease     = time.Minute
)

// Config configures a Runner. Zero times take their defaults.
type Config struct {
	Store            *backupstore.Store
	BootstrapServers []string
	// Security is called again after a failure, so that renewed key stores are read.
	Security func() (peer.Security, error)
	// Account is the principal of Security, or "" if that is unknown.
	Account string
	// Topics must have a pattern. Groups selects all unless it has one.
	Topics, Groups   mirrorstate.Selection
	NoACLs, NoQuotas bool
	// Remembered is stored for later runs.
	Remembered backupstore.Scope
	// Rate limits the bytes per second that are fetched. 0 is no limit.
	Rate int64

	Interval, Retention time.Duration
	// Lease is how long a writer on another host waits after a crash of this one.
	Lease time.Duration
	// Once makes Run return after one restore point.
	Once bool
	Log  *logrus.Entry
}

// Stats describes a Runner.
type Stats struct {
	// Newest and NewestComplete are the times of restore points, or zero. Points counts all.
	Newest, NewestComplete time.Time
	Points                 int
	// Loaded is set once the store has been read. Until then the fields above, and Gaps, mean nothing.
	Loaded bool
	Gaps   []backupstore.Gap
	// Unlisted topics are in earlier points only.
	Unlisted []backupstore.Unlisted
	// Topics and Faults are those of the newest point of this process.
	Topics int
	Faults []backupstore.Fault
	// Bytes and Objects count the data objects that this process has stored.
	Bytes, Objects int64
	// Lag is how many offsets are left to copy, as far as the source has told. Failing counts partitions.
	Lag     int64
	Failing int
	// Problem is why the Runner cannot do all its work, or nil.
	Problem error
}

// Runner is the writer of a backup.
type Runner struct {
	cfg    Config
	filter *mirrorstate.Filter
	own    map[string]bool // the owners of its sessions' leases
	backup string          // the id that an earlier session has found

	bytes, objects atomic.Int64
	mu             sync.Mutex
	session        *session // the last one that has loaded the state
	ended          error    // why no session is running
}

// NewRunner validates a config. It connects to nothing.
func NewRunner(cfg Config) (*Runner, error) {
	cfg.Interval, cfg.Retention, cfg.Lease = cmp.Or(cfg.Interval, DefaultInterval), cmp.Or(cfg.Retention, DefaultRetention), cmp.Or(cfg.Lease, DefaultLease)
	filter, err := (&mirrorstate.Definition{Topics: cfg.Topics, Groups: cfg.Groups}).Filter()
	switch {
	case err != nil:
		return nil, err
	case cfg.Interval < 100*time.Millisecond:
		return nil, fmt.Errorf("the interval %s is below 100ms", cfg.Interval)
	case cfg.Retention < cfg.Interval:
		return nil, fmt.Errorf("the retention %s is shorter than the interval %s", cfg.Retention, cfg.Interval)
	case cfg.Lease < time.Second:
		return nil, fmt.Errorf("the lease %s is below 1s", cfg.Lease)
	}
	return &Runner{cfg: cfg, filter: filter, own: map[string]bool{}}, nil
}

// permanentError ends Run. After others it starts another session.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

func permanent(err error) error { return permanentError{err} }

// errDone ends a session that has done its work.
var errDone = errors.New("done")

// Run backs up until ctx ends, and then stores what it has fetched. It outlasts outages of the source and
// of the store, but returns an error if it cannot reach them at first.
func (r *Runner) Run(ctx context.Context) error {
	for backoff, begun := time.Second, false; ; backoff = min(2*backoff, 30*time.Second) {
		started := time.Now()
		s := newSession(r)
		err := s.run(ctx, true, func(other *backupstore.Writer, limit time.Duration, first bool) error {
			if first {
				r.cfg.Log.Infof("Process %d on %s has the backup's lease. Waiting up to %s to see whether it is alive", other.PID, other.Host, limit)
			}
			return nil
		})
		begun = begun || s.begun
		switch {
		case errors.Is(err, errDone), ctx.Err() != nil && !s.begun:
			return nil
		case ctx.Err() != nil, !begun, r.cfg.Once, errors.As(err, new(permanentError)), errors.Is(err, backupstore.ErrUnusable):
			return err
		case time.Since(started) > time.Minute:
			backoff = time.Second
		}
		r.mu.Lock()
		r.ended = err
		r.mu.Unlock()
		r.cfg.Log.WithError(err).Warnf("The backup was interrupted, and resumes from the store in %s", backoff)
		if !wait.For(ctx, backoff) {
			return nil
		}
	}
}

// Erase removes all topics of a name from the backup. A writer that is running does that; otherwise Erase
// takes the lease itself. It needs only Config.Store and Config.Log. If it is interrupted, the next writer goes on.
func (r *Runner) Erase(ctx context.Context, topic string) error {
	store, name := r.cfg.Store, newID()
	points, err := store.Points(ctx)
	if err == nil {
		_, err = store.State(ctx)
	}
	if errors.Is(err, backupstore.ErrNotFound) && len(points) == 0 {
		return fmt.Errorf("%w in %s", backupstore.ErrEmpty, store)
	} else if err != nil && !backupstore.IsLost(err) {
		return err
	}
	if err := store.Put(ctx, backupstore.ErasuresFolder+name, backupstore.Erasure{Topic: topic}); err != nil {
		return err
	}
	told := ""
	waiting := func(writer *backupstore.Writer, limit time.Duration, _ bool) error {
		if told != writer.Lease().Owner() {
			told = writer.Lease().Owner()
			r.cfg.Log.Infof("Waiting for the backup's writer, process %d on %s, to carry out the erasure. If it has stopped, this command takes over after %s",
				writer.PID, writer.Host, limit)
		}
		return erasureResult(ctx, store, name)
	}
	for {
		// This returns ErrOtherWriter when it has seen a renewal of the writer's lease.
		err := newSession(r).run(ctx, false, waiting)
		if errors.Is(err, errDone) || errors.Is(err, ErrOtherWriter) {
			err = erasureResult(ctx, store, name)
		}
		if errors.Is(err, errDone) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// erasureResult returns errDone if a request has been carried out, and nil while it waits.
func erasureResult(ctx context.Context, store *backupstore.Store, name string) error {
	e, err := store.Erasure(ctx, name)
	if e.Done {
		return errDone
	} else if err == nil && e.Failure != "" {
		return errors.New(e.Failure)
	}
	return err
}

// Stats may be called at any time.
func (r *Runner) Stats() Stats {
	r.mu.Lock()
	s, ended := r.session, r.ended
	r.mu.Unlock()
	stats := Stats{Bytes: r.bytes.Load(), Objects: r.objects.Load()}
	if s != nil {
		s.describe(&stats)
	}
	stats.Problem = cmp.Or(ended, stats.Problem)
	return stats
}
