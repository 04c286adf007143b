package vfs

import (
	"sync"
	"sync/atomic"
)

// This file caches the last appends to a file in memory, while readers create ranges near the
// file's end. Without the cache, each follower and each consumer at the log end would make two
// system calls for each append. A cached file must be written through one handle only, as a log
// segment is.

const (
	// The rings are shared by all files, so their memory does not grow with the partitions. Bytes
	// that later appends have overwritten are read from the page cache.
	tailRings     = 8
	tailRingBytes = 256 << 10

	// tailBytes is the largest append that is cached whole, and the largest read from the cache. A
	// larger range is sent by sendfile, which needs only the first batch's header and the bytes up to
	// the next page boundary. So of a larger append, only tailHeadBytes are cached.
	tailBytes     = 64 << 10
	tailHeadBytes = 4 << 10
	// tailLag is how far from the end a range may start to turn caching on. A busy leader holds a
	// follower's response until it has tailBytes, and consumers are a round behind the followers.
	tailLag = 4 * tailBytes
	// tailAppends is how many appends of one file are remembered. Consumers lag by a replication
	// round, in which a producer may send five requests.
	tailAppends = 16
)

var (
	// rings is a static array, so it is outside the Go heap and takes physical memory only once it
	// is used.
	rings    [tailRings]tailRing
	nextRing atomic.Uint64
)

type tailRing struct {
	mu      sync.Mutex
	written int64 // bytes ever written; data holds the last of them
	data    [tailRingBytes]byte
}

// tailIndex lists where a file's last appends are in its ring. The ring's lock guards it.
type tailIndex struct {
	ring    *tailRing
	next    int // the oldest entry of appends, which is replaced next
	appends [tailAppends]struct{ offset, length, inRing int64 }
}

// tailCache is one open file's use of a ring. Its methods may be called concurrently, but only the
// file's single writer may call appended.
type tailCache struct {
	index      atomic.Pointer[tailIndex] // nil until an append is cached
	cacheUntil atomic.Int64              // appends are cached only if they start below this offset
}

// startCaching is called when a reader creates a range that starts at off, in a file of size end.
// If the range is near the end of the file, the next appends are cached.
func (t *tailCache) startCaching(off, end int64) {
	if off >= end-tailLag {
		t.cacheUntil.Store(end + tailLag)
	}
}

// read fills p from offset off and returns true if all those bytes are cached.
func (t *tailCache) read(p []byte, off int64) bool {
	x := t.index.Load()
	if x == nil || len(p) == 0 || len(p) > tailBytes {
		return false
	}
	r := x.ring
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 0; i < tailAppends && len(p) > 0; i++ {
		a := &x.appends[(x.next+i)%tailAppends]
		skip := off - a.offset
		if skip < 0 || skip >= a.length || r.written-a.inRing > tailRingBytes {
			continue
		}
		n := copy(p, r.data[a.inRing%tailRingBytes:][skip:a.length])
		p, off = p[n:], off+int64(n)
	}
	return len(p) == 0
}

// appended caches p, which has been written at off, if a reader has called startCaching recently.
func (t *tailCache) appended(p []byte, off int64) {
	if off >= t.cacheUntil.Load() {
		return
	}
	if len(p) > tailBytes {
		p = p[:tailHeadBytes]
	}
	x := t.index.Load()
	if x == nil {
		x = &tailIndex{ring: &rings[nextRing.Add(1)%tailRings]}
		t.index.Store(x)
	}
	r, n := x.ring, int64(len(p))
	r.mu.Lock()
	defer r.mu.Unlock()
	if left := tailRingBytes - r.written%tailRingBytes; n > left {
		r.written += left // an append is kept in one piece
	}
	a := &x.appends[x.next]
	a.offset, a.length, a.inRing = off, n, r.written
	x.next = (x.next + 1) % tailAppends
	r.written += int64(copy(r.data[r.written%tailRingBytes:], p))
}

// drop discards the cached bytes. It is called before the file is overwritten, truncated, checked or closed.
func (t *tailCache) drop() {
	if x := t.index.Load(); x != nil {
		x.ring.mu.Lock()
		defer x.ring.mu.Unlock()
		clear(x.appends[:])
	}
}
