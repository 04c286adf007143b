package diskspace

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/host/vfs"
)

// ReserveFile is the name of the reserve file in a log directory. Its blocks are allocated beyond
// its end, so it is empty to programs that read or copy it. Kafka ignores it.
const ReserveFile = ".barnabas-reserve"

// ErrFull is why an append is refused.
var ErrFull = errors.New("the disk of the log directory is full")

// CheckInterval is the time between two calls of Dir.Check.
const CheckInterval = time.Second

// checksPerCount is how many checks share one count of a directory's logs.
const checksPerCount = 60

// Config holds what a Guard needs.
type Config struct {
	Limits
	FS   vfs.FS
	Dirs []string
	// Privileged, if set, returns the free bytes that FS.Space omits but this process may use.
	Privileged func(dir string) int64
	// LogBytes, if set, returns the size of a directory's logs. Only Dir.Check calls it.
	LogBytes func(dir string) int64
	Log      *logrus.Entry
}

// Guard watches the free space of a broker's log directories. A nil Guard refuses nothing.
type Guard struct {
	cfg    Config
	dirs   []*Dir
	filled atomic.Int64
}

// Dir is one log directory of a Guard. A nil Dir refuses nothing.
type Dir struct {
	g    *Guard
	path string

	// An append counts its bytes instead of measuring the disk. It measures only if it takes admitted
	// past limit.
	admitted, written, limit atomic.Int64
	refused                  atomic.Int32 // gauge.refused

	margin  atomic.Int64 // see Margin
	filling atomic.Bool

	refilled atomic.Int64 // see AddRefilled

	logs     atomic.Int64
	logBytes atomic.Int64 // as last counted, less what had been written by then
	checks   int          // used only by Check

	mu    sync.Mutex // held while the disk is measured
	gauge gauge
}

// New returns a Guard. It deletes the reserve files of full directories, so call it before anything
// is written to them.
func New(cfg Config) *Guard {
	g := &Guard{cfg: cfg}
	for _, path := range cfg.Dirs {
		d := &Dir{g: g, path: filepath.Clean(path), gauge: gauge{limits: cfg.Limits}}
		g.dirs = append(g.dirs, d)
		d.countLogs()
		d.measure(RemoteMetadata, 1) // as for an append: no file is created in an unlocked directory
	}
	return g
}

// Dirs returns the log directories.
func (g *Guard) Dirs() []*Dir { return g.dirs }

// Dir returns the log directory with the given path, or nil.
func (g *Guard) Dir(path string) *Dir {
	if g != nil {
		for _, d := range g.dirs {
			if d.path == path {
				return d
			}
		}
	}
	return nil
}

// Fills returns how often a directory has begun to refuse another class of appends.
func (g *Guard) Fills() int64 { return g.filled.Load() }

// AnyFull reports whether a directory refuses appends.
func (g *Guard) AnyFull() bool {
	for _, d := range g.dirs {
		if d.Refuses(Records) {
			return true
		}
	}
	return false
}

// Filling reports whether a directory is expected to be full soon; see Dir.SetFilling.
func (g *Guard) Filling(path string) bool {
	d := g.Dir(path)
	return d != nil && d.filling.Load()
}

// Appended returns how many bytes have been appended in all directories.
func (g *Guard) Appended() (bytes int64) {
	for _, d := range g.dirs {
		bytes += d.written.Load()
	}
	return bytes
}

// Full reports whether a directory refuses the records of producers.
func (g *Guard) Full(path string) bool { return g.Dir(path).Refuses(Records) }

// Shortfall returns how many bytes a full directory must free to accept records again. It measures
// the disk.
func (g *Guard) Shortfall(path string) int64 { return g.decide(path).shortfall }

// Fits reports whether a compaction, repair, move or recopy may write size bytes more. It measures the disk.
func (g *Guard) Fits(path string, size int64) bool { return size <= g.Spare(path) }

// Spare returns the largest size that Fits. It is negative if the disk is nearly full.
func (g *Guard) Spare(path string) int64 { return g.decide(path).spare }

// Headroom returns how much may be written before a directory that accepts produce requests refuses them.
func (g *Guard) Headroom(path string) int64 {
	d := g.decide(path)
	return d.spare + d.minFree/2
}

func (g *Guard) decide(path string) decision {
	d := g.Dir(path)
	if d == nil {
		return unlimited
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.measure(Records, 0)
}

// unlimited stands for a decision about a disk of unknown size.
var unlimited = decision{spare: math.MaxInt64}

// Refuses reports whether appends of a class are refused.
func (d *Dir) Refuses(c Class) bool { return d != nil && c < Class(d.refused.Load()) }

// Path returns the directory's path.
func (d *Dir) Path() string { return d.path }

// Margin returns the usable space, as FS.Space reports it, below which records are refused. It is
// negative if the process may use more than that space.
func (d *Dir) Margin() int64 { return d.margin.Load() }

// SetFilling records whether the forecast for the directory is critical.
func (d *Dir) SetFilling(filling bool) { d.filling.Store(filling) }

// AddRefilled counts appends to a log that a recopy has emptied. They take back the space that it has freed.
func (d *Dir) AddRefilled(size int64) {
	if d != nil {
		d.refilled.Add(size)
	}
}

// Refilled returns the sum of AddRefilled.
func (d *Dir) Refilled() int64 { return d.refilled.Load() }

// Admit reports whether size bytes may be appended. If so, the caller calls Done after the append.
func (d *Dir) Admit(c Class, size int64) bool {
	if d == nil {
		return true
	}
	if d.Refuses(c) {
		return false
	}
	if d.admitted.Add(size) <= d.limit.Load() {
		return true
	}
	d.admitted.Add(-size)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.admitted.Load()+size > d.limit.Load() && !d.Refuses(c) { // another append may have measured meanwhile
		d.measure(c, size)
	}
	if d.Refuses(c) {
		return false
	}
	d.admitted.Add(size)
	return true
}

// Done ends an append that Admit has admitted, whether or not it succeeded.
func (d *Dir) Done(size int64) {
	if d != nil {
		d.written.Add(size)
	}
}

// Check measures the disk. That notices freed space and the writes of other programs. Only one
// goroutine may call it.
func (d *Dir) Check() {
	if size := d.g.cfg.LogBytes; size != nil && d.checks%checksPerCount == 0 {
		d.logBytes.Store(size(d.path) - d.written.Load())
	}
	if d.checks++; d.checks%checksPerCount == 0 {
		d.countLogs() // without mu, for which appends wait
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.measure(Records, 0)
}

func (d *Dir) countLogs() {
	if entries, err := d.g.cfg.FS.ReadDir(d.path); err == nil {
		live := slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-delete") })
		d.logs.Store(int64(len(live)))
	}
}

// measure passes a sample to the gauge, and carries out its decision. The caller holds mu.
func (d *Dir) measure(c Class, size int64) decision {
	cfg := &d.g.cfg
	written := d.written.Load()
	total, free, err := cfg.FS.Space(d.path)
	admitted := d.admitted.Load()
	if err != nil || total <= 0 {
		// An unknown size is no reason to refuse. If the disk has failed, the append finds out.
		d.limit.Store(admitted + size + maxAllowance)
		return unlimited
	}
	var privileged int64
	if cfg.Privileged != nil {
		privileged = cfg.Privileged(d.path)
	}
	free = max(free+privileged-(admitted-written), 0) // appends in progress may be missing from the sample
	before := d.gauge.refused
	s := sample{total: total, free: free, logs: int(d.logs.Load())}
	if cfg.LogBytes != nil {
		s.others = max(total-free-d.logBytes.Load()-written, 0)
	}
	next := d.gauge.observe(s, c, size)
	after := d.gauge.refused
	if c >= after {
		admitted += size
	}
	d.refused.Store(int32(after))
	d.margin.Store(next.minFree - privileged)
	d.limit.Store(admitted + next.allowance)
	if after > before {
		d.g.filled.Add(1)
	}
	switch log := cfg.Log.WithField("dir", d.path); {
	case before == 0 && after > 0:
		log.Errorf("Log directory %s is full: %d bytes are free, and %d must stay free (barnabas.disk.min.free.bytes). Refusing produce "+
			"requests until %d are free; reads, retention and deletions continue", d.path, free, next.minFree, free+next.shortfall)
	case before > 0 && after == 0:
		log.Infof("Log directory %s accepts produce requests again: %d bytes are free", d.path, free)
	}
	if next.release && d.release() || next.reserve > 0 && d.reserve(next.reserve) {
		return d.measure(c, size)
	}
	return next
}

// release deletes the reserve file, and reports whether there was one.
func (d *Dir) release() bool {
	path := filepath.Join(d.path, ReserveFile)
	err := d.g.cfg.FS.Remove(path)
	if err == nil {
		d.g.cfg.Log.WithField("dir", d.path).Infof("Deleted the reserve file %s to free its disk space", path)
	} else if !errors.Is(err, fs.ErrNotExist) {
		d.g.cfg.Log.WithField("dir", d.path).Warnf("Cannot delete the reserve file: %v", err)
	}
	return err == nil
}

// reserve allocates the reserve file. After a failure, the next check tries again.
func (d *Dir) reserve(size int64) bool {
	f, err := d.g.cfg.FS.OpenFile(filepath.Join(d.path, ReserveFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		d.gauge.reserved = 0
		return false
	}
	f.Reserve(size)
	return f.Close() == nil
}
