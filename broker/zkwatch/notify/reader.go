package notify

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"barnabas/zkstate"
)

const (
	// Retention is how long a notification is kept, as in Kafka. A broker that has not read it by
	// then reloads everything.
	Retention = 15 * time.Minute
	// purgeBatch bounds how many notifications one call checks for expiry.
	purgeBatch = 100
)

// ErrMissed means that notifications were purged before they were read, or cannot be read. The
// caller must reload everything that they could have named.
var ErrMissed = errors.New("change notifications were purged before this broker read them")

// Reader reads the sequential notifications below a znode, each once. It is not safe for concurrent
// use.
type Reader struct {
	zk        *zkstate.Client
	dir       string
	retention time.Duration
	last      string        // name of the newest notification seen
	seen      *zkstate.Stat // the Stat of dir when it was last listed
	// created has the creation times of the oldest notifications, so that they are not read again
	// before they expire.
	created map[string]time.Time
}

// NewReader returns a Reader of the notifications below the znode dir.
func NewReader(zk *zkstate.Client, dir string) *Reader {
	return &Reader{zk: zk, dir: dir, retention: Retention}
}

// Dir returns the watched znode. Call Next after each of its watch events.
func (r *Reader) Dir() string { return r.dir }

// Next returns the notifications created since the last call, in order, sets the watch for the
// next, and purges expired ones. It fails with ErrMissed, when the znode is missing, or when the
// session is lost; the caller then reloads everything.
func (r *Reader) Next(ctx context.Context) ([][]byte, error) {
	listed, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(slices.Values(listed.Children))
	at, seen := slices.BinarySearch(names, r.last)
	if seen {
		at++
	}
	missed := false
	if r.seen != nil {
		missed = listed.Stat.Czxid != r.seen.Czxid || childrenCreatedBetween(*r.seen, listed.Stat) != len(names)-at
	}
	var payloads [][]byte
	if !missed {
		payloads, err = r.read(ctx, names[at:])
		if errors.Is(err, ErrMissed) {
			missed = true
		} else if err != nil {
			return nil, err
		}
	}
	r.last, r.seen = "", &listed.Stat
	if len(names) > 0 {
		r.last = names[len(names)-1]
	}
	if err := r.purgeExpired(ctx, names[:min(len(names), purgeBatch)]); err != nil {
		return nil, err
	}
	if missed {
		return nil, ErrMissed
	}
	return payloads, nil
}

// childrenCreatedBetween returns how many children were created under a znode between two Stats,
// including those deleted since. Cversion counts creations plus deletions, and NumChildren
// creations minus deletions. Cversion may wrap around.
func childrenCreatedBetween(before, now zkstate.Stat) int {
	return int(uint32(now.Cversion+now.NumChildren-before.Cversion-before.NumChildren) / 2)
}

// list lists the notifications and sets a watch on their parent znode, even if it is missing.
func (r *Reader) list(ctx context.Context) (zkstate.Result, error) {
	for {
		listed, err := r.zk.One(ctx, zkstate.Children(r.dir).Watched())
		if !errors.Is(err, zkstate.ErrNoNode) {
			return listed, err
		}
		if _, err := r.zk.One(ctx, zkstate.Exists(r.dir).Watched()); err != nil {
			return listed, fmt.Errorf("%s: %w", r.dir, err)
		}
	}
}

func (r *Reader) read(ctx context.Context, names []string) ([][]byte, error) {
	reads := make([]zkstate.Op, len(names))
	for i, name := range names {
		reads[i] = zkstate.Get(path.Join(r.dir, name))
	}
	results, err := r.zk.Do(ctx, reads)
	if err != nil {
		return nil, err
	}
	payloads := make([][]byte, len(results))
	for i, result := range results {
		if errors.Is(result.Err, zkstate.ErrNoNode) || errors.Is(result.Err, zkstate.ErrNoAuth) {
			return nil, ErrMissed
		}
		if result.Err != nil {
			return nil, result.Err
		}
		payloads[i] = result.Data
	}
	return payloads, nil
}

// purgeExpired deletes those of the named notifications that have expired. A remembered time only
// postpones the check: a notification is deleted by the time that this call has read.
func (r *Reader) purgeExpired(ctx context.Context, names []string) error {
	remembered := r.created
	r.created = make(map[string]time.Time, len(names))
	var stats, removals []zkstate.Op
	for _, name := range names {
		if created, known := remembered[name]; known && time.Since(created) <= r.retention {
			r.created[name] = created
		} else {
			stats = append(stats, zkstate.Exists(path.Join(r.dir, name)))
		}
	}
	results, err := r.zk.Do(ctx, stats)
	if err != nil {
		return err
	}
	for i, result := range results {
		if result.Err != nil {
			continue
		}
		created := time.UnixMilli(result.Stat.Ctime)
		r.created[path.Base(stats[i].Path)] = created
		if time.Since(created) > r.retention {
			removals = append(removals, zkstate.Delete(stats[i].Path, zkstate.AnyVersion))
		}
	}
	_, err = r.zk.Do(ctx, removals) // another broker may have deleted them first
	return err
}
