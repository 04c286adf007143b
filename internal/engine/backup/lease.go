package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"barnabas/internal/engine/backup/backupstore"
)

// ErrOtherWriter means that another process is writing to the backup.
var ErrOtherWriter = errors.New("another process is writing to this backup")

// lease keeps other writers out. S3-compatible stores lack conditional writes, so each writer stores an
// object of its own, and then goes on only if a listing has no other.
type lease struct {
	store    *backupstore.Store
	duration time.Duration
	waiting  onWait
	// describe returns Writer.Problem and Writer.Lag.
	describe func() (string, int64)

	writer backupstore.Writer
}

// onWait is called each time that the lease of another writer is seen, which runs out after limit unless
// it is renewed. Its error ends the wait.
type onWait func(other *backupstore.Writer, limit time.Duration, first bool) error

func newID() string { return strings.ToLower(rand.Text()[:16]) }

var isID = regexp.MustCompile(`^[a-z2-7]{16}$`).MatchString

func writerEntry(id string) backupstore.Entry {
	return backupstore.Entry{Key: backupstore.WritersFolder + id}
}

// processScope identifies this boot and PID namespace, or is empty.
func processScope() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, failure := os.Readlink("/proc/self/ns/pid")
	if self, _ := os.Readlink("/proc/self"); err != nil || failure != nil || self != fmt.Sprint(os.Getpid()) {
		return ""
	}
	return fmt.Sprintf("%s %s %d", strings.TrimSpace(string(boot)), namespace, os.Getuid())
}

// processStart returns when a process was started. It is empty for one that has ended.
func processStart(pid int) (string, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if err != nil || len(fields) < 20 {
		return "", errors.Join(err, errors.New("its stat file is too short"))
	}
	if fields[0] == "Z" {
		return "", nil
	}
	return fields[19], nil
}

// hasEnded reports whether a writer ran on this host, and is known to have ended.
func hasEnded(w *backupstore.Writer) bool {
	if w.Scope == "" || w.Started == "" || w.Scope != processScope() {
		return false
	}
	started, err := processStart(w.PID)
	return err == nil && started != w.Started
}

// acquire waits until other leases have run out, and fails if one is renewed. own are this process's earlier ones.
func (l *lease) acquire(ctx context.Context, id string, own map[string]bool) error {
	host, _ := os.Hostname()
	started, _ := processStart(os.Getpid())
	l.writer = backupstore.Writer{ID: id, Host: host, PID: os.Getpid(), Scope: processScope(), Started: started, LeaseMs: l.duration.Milliseconds()}
	for {
		if err := l.awaitOthers(ctx, own); err != nil {
			return err
		}
		if err := l.put(ctx); err != nil {
			return err
		}
		names, err := l.store.Names(ctx, backupstore.WritersFolder)
		if err != nil || !slices.ContainsFunc(names, func(name string) bool { return name != id && isID(name) }) {
			return err
		}
		// Two that start together both step back, for different times.
		if err := l.store.Delete(ctx, writerEntry(id)); err != nil {
			return err
		}
		sleep(ctx, mathrand.N(l.duration/20), nil)
	}
}

func (l *lease) awaitOthers(ctx context.Context, own map[string]bool) error {
	type sighting struct {
		renewals int64
		at       time.Time
	}
	for seen := map[string]sighting{}; ; sleep(ctx, l.duration/20, nil) {
		asked, waiting := time.Now(), false
		writers, err := l.store.Writers(ctx)
		if err != nil {
			return err
		}
		for _, w := range writers {
			first, known := seen[w.ID]
			duration := cmp.Or(time.Duration(w.LeaseMs)*time.Millisecond, l.duration)
			switch {
			case !isID(w.ID):
			case own[w.ID], hasEnded(&w), known && w.Renewals == first.renewals && asked.Sub(first.at) >= duration:
				if err := l.store.Delete(ctx, writerEntry(w.ID)); err != nil {
					return err
				}
			case known && w.Renewals != first.renewals:
				return permanent(fmt.Errorf("%w: process %d on %s", ErrOtherWriter, w.PID, w.Host))
			default:
				if waiting = true; !known {
					seen[w.ID] = sighting{w.Renewals, time.Now()}
				}
				if err := l.waiting(&w, duration, !known); err != nil {
					return err
				}
			}
		}
		if !waiting {
			return nil
		}
	}
}

func (l *lease) put(ctx context.Context) error {
	l.writer.Renewals, l.writer.RenewedAt = l.writer.Renewals+1, time.Now().UnixMilli()
	l.writer.Problem, l.writer.Lag = l.describe()
	return l.store.Put(ctx, writerEntry(l.writer.ID).Key, &l.writer)
}

var errLeaseLost = errors.New("the backup's lease was lost")

// confirm fails if another writer has taken over, which deletes this one's lease first.
func (l *lease) confirm(ctx context.Context) error {
	_, err := l.store.Size(ctx, writerEntry(l.writer.ID).Key)
	if errors.Is(err, backupstore.ErrNotFound) {
		return errLeaseLost
	}
	return err
}

// keep renews the lease until ctx ends. It calls end well before others may take over.
func (l *lease) keep(ctx context.Context, end context.CancelCauseFunc) {
	var failure atomic.Pointer[error]
	limit, age := l.duration*3/4, time.Since(time.UnixMilli(l.writer.RenewedAt))
	timer := time.AfterFunc(limit-age, func() {
		end(fmt.Errorf("%w: it could not be renewed in time: %w", errLeaseLost, *cmp.Or(failure.Load(), &errSlowStore)))
	})
	defer timer.Stop()
	for wait := l.duration/3 - age; sleep(ctx, wait, nil); {
		began := time.Now()
		err := l.confirm(ctx)
		if err == nil {
			err = l.put(ctx)
		}
		switch wait = l.duration / 20; {
		case errors.Is(err, errLeaseLost):
			end(err)
		case err != nil:
			failure.Store(&err)
		default:
			timer.Reset(limit - time.Since(began))
			wait = l.duration/3 - time.Since(began)
		}
	}
}

var errSlowStore = errors.New("the store did not respond")
