package broker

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
	// changeKept is how long a numbered notification stays, as in Kafka: every broker has seen it by then, or reads everything anew.
	changeKept = 15 * time.Minute
	// removedAtOnce bounds how many old ones are looked for each time.
	removedAtOnce = 100
)

// errChangesMissed says that notifications were purged before they were read, or cannot be read.
// The caller has to read all that they could have named.
var errChangesMissed = errors.New("change notifications were purged before this broker read them")

// changes reads the numbered notifications below a directory, each once.
type changes struct {
	zk   *zkstate.Client
	dir  string
	kept time.Duration
	last string        // newest one seen
	seen *zkstate.Stat // of dir when it was last listed
}

func newChanges(zk *zkstate.Client, dir string) *changes {
	return &changes{zk: zk, dir: dir, kept: changeKept}
}

// unseen returns what the notifications say that came since the last call, in their order, leaving the watch for the next. It removes old ones. It fails with errChangesMissed,
// when the directory is missing, or with the session, after which the caller reads everything.
func (c *changes) unseen(ctx context.Context) ([][]byte, error) {
	listed, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(slices.Values(listed.Children))
	at, seen := slices.BinarySearch(names, c.last)
	if seen {
		at++
	}
	missed := false
	if c.seen != nil {
		missed = listed.Stat.Czxid != c.seen.Czxid || createdBetween(*c.seen, listed.Stat) != len(names)-at
	}
	var news [][]byte
	if !missed {
		if news, err = c.read(ctx, names[at:]); errors.Is(err, errChangesMissed) {
			missed = true
		} else if err != nil {
			return nil, err
		}
	}
	c.last, c.seen = "", &listed.Stat
	if len(names) > 0 {
		c.last = names[len(names)-1]
	}
	if err := c.removeOld(ctx, names[:min(len(names), removedAtOnce)]); err != nil {
		return nil, err
	}
	if missed {
		return nil, errChangesMissed
	}
	return news, nil
}

// createdBetween counts the children created under a znode, also those deleted since. Cversion
// counts creations plus deletions, NumChildren creations minus deletions. Cversion may wrap.
func createdBetween(before, now zkstate.Stat) int {
	return int(uint32(now.Cversion+now.NumChildren-before.Cversion-before.NumChildren) / 2)
}

// list leaves a watch on the directory, also when it is missing.
func (c *changes) list(ctx context.Context) (zkstate.Result, error) {
	for {
		listed, err := c.zk.One(ctx, zkstate.Children(c.dir).Watched())
		if !errors.Is(err, zkstate.ErrNoNode) {
			return listed, err
		}
		if _, err := c.zk.One(ctx, zkstate.Exists(c.dir).Watched()); err != nil {
			return listed, fmt.Errorf("%s: %w", c.dir, err)
		}
	}
}

func (c *changes) read(ctx context.Context, names []string) ([][]byte, error) {
	reads := make([]zkstate.Op, len(names))
	for i, name := range names {
		reads[i] = zkstate.Get(path.Join(c.dir, name))
	}
	results, err := c.zk.Do(ctx, reads)
	if err != nil {
		return nil, err
	}
	news := make([][]byte, len(results))
	for i, r := range results {
		if errors.Is(r.Err, zkstate.ErrNoNode) || errors.Is(r.Err, zkstate.ErrNoAuth) {
			return nil, errChangesMissed
		}
		if r.Err != nil {
			return nil, r.Err
		}
		news[i] = r.Data
	}
	return news, nil
}

func (c *changes) removeOld(ctx context.Context, names []string) error {
	var looks, removals []zkstate.Op
	for _, name := range names {
		looks = append(looks, zkstate.Exists(path.Join(c.dir, name)))
	}
	results, err := c.zk.Do(ctx, looks)
	if err != nil {
		return err
	}
	for i, r := range results {
		if r.Err == nil && time.Since(time.UnixMilli(r.Stat.Ctime)) > c.kept {
			removals = append(removals, zkstate.Delete(looks[i].Path, zkstate.AnyVersion))
		}
	}
	_, err = c.zk.Do(ctx, removals) // who else removes them is as good
	return err
}
