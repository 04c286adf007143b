package commitlog

import (
	"cmp"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/arrival"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// An early expiry deletes late records by their timestamps, although they arrived within retention.ms.
// arrival.Shortage decides when a log directory lacks the space to keep them.

// expiresEarly reports whether only timestamps count in a directory, for lack of space.
func (e *environment) expiresEarly(d *logDir) bool {
	return d.onlyTimestamps.Load() && e.lacksSpace(d)
}

// diskOf returns the input of a directory's arrival.Shortage. It reads the disk only if that lacks space.
func (e *environment) diskOf(d *logDir) arrival.Disk {
	if !e.lacksSpace(d) {
		return arrival.Disk{}
	}
	// The spare logs are listed first, so that the space of one that has just gone is measured as free.
	entries, err := e.fs.ReadDir(d.Path)
	disk := arrival.Disk{HasSpareLogs: err != nil || slices.ContainsFunc(entries, isSpareLog)}
	if e.space != nil {
		e.space.Shortfall(d.Path) // ends the refusal if space was freed since the owner's last check
		disk.Filling = e.space.Filling(d.Path)
	}
	disk.Refuses = e.isFull(d)
	if total, usable, err := e.fs.Space(d.Path); err == nil {
		disk.Total, disk.Usable = total, usable
	}
	return disk
}

func isSpareLog(entry fs.DirEntry) bool {
	_, _, state, ok := fileformat.ParseDirName(entry.Name())
	return ok && state == fileformat.DeletedDir
}

// regularStart returns the log start offset that retention would set with enough disk space. The other
// arguments are those of countDeletable.
func (l *Log) regularStart(list []*segment.Segment, facts []segmentRetentionInfo, c *Config, high, nowMs int64) int64 {
	if l.arrivals.Load() == nil || l.env.ignoresArrivals.Load() {
		return never
	}
	facts = slices.Clone(facts)
	for i := range facts {
		facts[i].time = max(facts[i].time, l.arrivalOf(list, i))
	}
	start := l.StartOffset()
	if n, _ := countDeletable(facts, c, start, high, nowMs); n > 0 {
		return max(start, facts[n-1].next)
	}
	return start
}

// ReportEarlyExpiry tells the operator that the offsets from to to-1, if there are any, were deleted
// only for lack of disk space.
func (l *Log) ReportEarlyExpiry(from, to int64) {
	if from >= to {
		return
	}
	l.warnf("Log directory %s is full or about to be, so retention.ms counts from the records' timestamps: "+
		"deleting the offsets below %d, although some of them arrived within retention.ms, from offset %d on", l.parent.Path, to, from)
	l.env.earlyExpiries.add(EarlyExpiry{Dir: l.parent.Path, TP: l.tp, Offsets: to - from, Last: l.env.now()})
}

// earlyExpiryShown is how long an early expiry is reported.
const earlyExpiryShown = 24 * time.Hour

// EarlyExpiry sums up the recent early expiries of one log.
type EarlyExpiry struct {
	Dir     string // the log directory
	TP      topicref.TopicPartition
	Offsets int64
	Last    time.Time
}

// earlyExpiries has the recent early expiries. Its lock is last in the lock order.
type earlyExpiries struct {
	mu    sync.Mutex
	byLog map[logInDir]EarlyExpiry
}

type logInDir struct {
	dir string
	tp  topicref.TopicPartition
}

func (x *earlyExpiries) add(e EarlyExpiry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byLog == nil {
		x.byLog = map[logInDir]EarlyExpiry{}
	}
	key := logInDir{e.Dir, e.TP}
	if earlier := x.byLog[key]; e.Last.Sub(earlier.Last) <= earlyExpiryShown {
		e.Offsets += earlier.Offsets
	}
	x.byLog[key] = e
}

// EarlyExpiries returns the logs that have expired records early in the last day, by directory and name.
func (m *Manager) EarlyExpiries() []EarlyExpiry {
	x, now := &m.env.earlyExpiries, m.env.now()
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.byLog, func(_ logInDir, e EarlyExpiry) bool { return now.Sub(e.Last) > earlyExpiryShown })
	return slices.SortedFunc(maps.Values(x.byLog), func(a, b EarlyExpiry) int {
		return cmp.Or(cmp.Compare(a.Dir, b.Dir), a.TP.Compare(b.TP))
	})
}
