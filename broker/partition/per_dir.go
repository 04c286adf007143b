package partition

import (
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog"
)

// dirResources holds the resources of one of several log directories, so that a stalled disk cannot
// use up those of the others.
type dirResources struct {
	flusher *flusher
	appends appendBudget
}

// startFlushers starts the flushers. A single directory needs only Manager.flusher.
func (m *Manager) startFlushers() {
	m.flusher.start()
	dirs := m.logs.Dirs()
	if len(dirs) < 2 {
		return
	}
	m.perDir = map[string]*dirResources{}
	for i, info := range dirs {
		d := &dirResources{flusher: &m.flusher, appends: appendBudget{limit: m.cfg.AppendBytes / int64(len(dirs)), timeout: appendStall}}
		if i > 0 {
			d.flusher = &flusher{}
			d.flusher.start()
		}
		m.perDir[info.Path] = d
	}
}

func (m *Manager) stopFlushers() {
	m.flusher.stop()
	for _, d := range m.perDir {
		d.flusher.stop()
	}
}

// dirOf returns the directory of p's log; nil without a log, or with a single directory.
func (m *Manager) dirOf(p *Partition) *dirResources {
	if m.perDir == nil {
		return nil
	}
	log := p.Log()
	if log == nil {
		return nil
	}
	return m.perDir[filepath.Dir(log.Dir())]
}

func (m *Manager) flusherOf(p *Partition) *flusher {
	if d := m.dirOf(p); d != nil {
		return d.flusher
	}
	return &m.flusher
}

// appendWithinBudget calls Partition.append once the log directory's appendBudget admits it. A
// client's append is charged for all records of its request, because they all stay in memory while
// the append waits for the disk.
func (m *Manager) appendWithinBudget(p *Partition, req *ProduceRequest, in *ProducePartition, requestBytes int64, a *appendResult) error {
	if d := m.dirOf(p); d != nil && d.appends.limit > 0 && req.Origin == commitlog.Client {
		if err := d.appends.acquire(requestBytes); err != nil {
			return err
		}
		defer d.appends.release(requestBytes)
	}
	return p.append(in, req, a)
}

func (r *ProduceRequest) recordBytes() (n int64) {
	for i := range r.Partitions {
		n += int64(len(r.Partitions[i].Records))
	}
	return n
}

// appendStall is how long an append waits while its directory's appendBudget is used up. If no
// append to the directory completes in that time, further appends are refused.
const appendStall = 5 * time.Second

var errDirStalled = fmt.Errorf("the log directory is stalled: %w", kerr.KafkaStorageError)

// appendBudget bounds the total bytes of the requests that are blocked in appends to one log
// directory. Such appends cannot be cancelled, so on a stalled disk they would otherwise use up
// queued.max.request.bytes and stop every connection.
type appendBudget struct {
	limit   int64
	timeout time.Duration

	mu       sync.Mutex
	used     int64
	released chan struct{} // closed by the next release; nil without waiters
	stalled  bool          // a waiter timed out, and nothing was released since
}

// acquire reserves n bytes of the budget, and keeps waiting for them as long as other appends
// complete. A request larger than the limit is admitted alone.
func (b *appendBudget) acquire(n int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.used > 0 && b.used+n > b.limit {
		if b.stalled {
			return errDirStalled
		}
		if b.released == nil {
			b.released = make(chan struct{})
		}
		released := b.released
		b.mu.Unlock()
		select {
		case <-released:
		case <-time.After(b.timeout):
		}
		b.mu.Lock()
		b.stalled = b.stalled || b.released == released
	}
	b.used += n
	return nil
}

func (b *appendBudget) release(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= n
	b.stalled = false
	if b.released != nil {
		close(b.released)
		b.released = nil
	}
}
