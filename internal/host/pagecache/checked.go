// Package pagecache tells which bytes of an open file are still the ones that this process wrote or
// checked, so that they can be sent without another check.
//
// That a page is cached proves nothing: it may have been evicted and read again from a failing disk,
// or overwritten. Either takes a read or write by this process, or another open of the file. So a
// range counts as checked while it is cached, no read of this process has gone to the disk at or
// before it, and there has been no other open of the file.
package pagecache

import (
	"cmp"
	"os"
	"slices"
	"sync"
	"sync/atomic"
)

// maxRanges bounds the ranges of one file. Readers join them, so there are rarely more than two.
const maxRanges = 8

var pageSize = int64(os.Getpagesize())

func pageStart(off int64) int64 { return off - off%pageSize }

// Observer reports what the kernel knows about one open file. Its methods do not wait for a disk.
type Observer interface {
	// Watch begins to look for other opens of the file, unless there is one or the file is small.
	Watch() bool
	// Opened reports whether another open of the file has happened since Watch.
	Opened() bool
	// Truncated reports whether the file is shorter than this process has left it. That needs no open.
	Truncated() bool
	// Modified is like Truncated, but also notices a file that was extended again. It makes the next
	// write slower.
	Modified() bool
	// Cached reports whether the page cache has all of a range.
	Cached(off, n int64) bool
}

type span struct{ from, to int64 }

// Checked has the checked ranges of one open file. A nil *Checked never has any.
type Checked struct {
	Observer Observer
	// DropCopies, if set, makes the next reads of the file come from the page cache.
	DropCopies func()

	watched atomic.Bool
	mu      sync.Mutex
	resets  uint64 // a check counts only if there was none since it began
	ranges  []span // ascending, and not adjacent
	// loading has the offsets of the reads in progress that may go to the disk. Their pages are
	// cached before they return.
	loading []int64
}

// CheckedFile is a file that keeps its checked ranges.
type CheckedFile interface{ CheckedRanges() *Checked }

// Of returns a file's checked ranges, or nil if it keeps none.
func Of(file any) *Checked {
	if f, ok := file.(CheckedFile); ok {
		return f.CheckedRanges()
	}
	return nil
}

// Active reports whether there may be checked ranges.
func (c *Checked) Active() bool { return c != nil && c.watched.Load() }

// Length returns how many of the n bytes at off need no check. If they are fewer than least, it
// returns 0 without a system call.
func (c *Checked) Length(off, least, n int64) int64 {
	if !c.Active() {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch n = min(n, c.endOf(off)-off); {
	case n < least || len(c.loading) > 0 && pageStart(slices.Min(c.loading)) < off+n:
	case c.Observer.Opened() || c.Observer.Modified():
		c.reset()
	case !c.Observer.Cached(off, n):
		c.forget(off)
	default:
		return n
	}
	return 0
}

// endOf returns the end of the range that contains off, or else off.
func (c *Checked) endOf(off int64) int64 {
	for _, r := range c.ranges {
		if r.from <= off && off < r.to {
			return r.to
		}
	}
	return off
}

// Read runs a system call that reads n bytes at off.
func (c *Checked) Read(off, n int64, call func()) {
	if c.Active() && c.beginLoading(off, n) {
		defer c.endLoading(off)
	}
	c.Send(off, call)
}

// Send runs a system call that reads bytes at off which have just been checked, or found to need no check.
func (c *Checked) Send(off int64, call func()) {
	if !c.Active() {
		call()
	} else if readsFromDisk(call) {
		c.Loaded(off)
	}
}

// beginLoading reports whether a read may go to the disk. Even a cached page that has not been read yet
// can start read-ahead.
func (c *Checked) beginLoading(off, n int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if checked := min(n, c.endOf(off)-off); checked > 0 && !c.Observer.Cached(off, checked) {
		c.forget(off)
	} else if checked == n {
		return false
	}
	c.loading = append(c.loading, off)
	return true
}

func (c *Checked) endLoading(off int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.loading, off)
	c.loading = slices.Delete(c.loading, i, i+1)
}

// Loaded is called when a read at off has gone to the disk. Read-ahead may have loaded any later page.
func (c *Checked) Loaded(off int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget(off)
}

func (c *Checked) forget(off int64) {
	off = pageStart(off)
	c.ranges = slices.DeleteFunc(c.ranges, func(r span) bool { return r.from >= off })
	if n := len(c.ranges); n > 0 {
		c.ranges[n-1].to = min(c.ranges[n-1].to, off)
	}
}

// Reset forgets all ranges. It is called after the file was overwritten or truncated.
func (c *Checked) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reset()
}

func (c *Checked) reset() {
	c.watched.Store(false)
	c.ranges = nil
	c.resets++
}

// Check is a check or an append in progress.
type Check struct {
	c      *Checked
	resets uint64
	from   int64
}

// BeginAppend is called before an append at off. After a pause the last page may have been evicted, and
// the kernel reads it again to append to it.
func (c *Checked) BeginAppend(off int64, paused bool) Check {
	if c == nil {
		return Check{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.watched.Load():
	case paused && c.Observer.Modified(), !paused && c.Observer.Truncated(): // the append would hide that
		c.reset()
	case paused && off > pageStart(off) && !c.Observer.Cached(off-1, 1):
		c.forget(off)
	}
	return c.begin(off)
}

// BeginCheck is called before the bytes from off on are checked.
func (c *Checked) BeginCheck(off int64) Check {
	if c == nil {
		return Check{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// If the check's later pages come from the disk, the first page's earlier bytes stay checked.
	if c.endOf(pageStart(off)) >= off && off > pageStart(off) && c.Observer.Cached(off-1, 1) {
		off = pageStart(off)
	}
	check := c.begin(off)
	if check.c != nil && c.DropCopies != nil {
		c.DropCopies()
	}
	return check
}

func (c *Checked) begin(from int64) Check {
	if !c.watched.Load() {
		if !c.Observer.Watch() {
			return Check{}
		}
		c.watched.Store(true)
	}
	return Check{c, c.resets, from}
}

// Passed records that the bytes up to end are good.
func (k Check) Passed(end int64) {
	c := k.c
	if c == nil || end <= k.from {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resets != k.resets {
		return
	}
	joined := span{k.from, end}
	c.ranges = slices.DeleteFunc(c.ranges, func(r span) bool {
		touches := r.from <= end && k.from <= r.to
		if touches {
			joined = span{min(joined.from, r.from), max(joined.to, r.to)}
		}
		return touches
	})
	if len(c.ranges) == maxRanges {
		shortest := slices.MinFunc(c.ranges, func(a, b span) int { return cmp.Compare(a.to-a.from, b.to-b.from) })
		c.ranges = slices.DeleteFunc(c.ranges, func(r span) bool { return r == shortest })
	}
	i, _ := slices.BinarySearchFunc(c.ranges, joined.from, func(r span, from int64) int { return cmp.Compare(r.from, from) })
	c.ranges = slices.Insert(c.ranges, i, joined)
}
