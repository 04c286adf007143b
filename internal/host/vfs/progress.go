package vfs

import "sync/atomic"

// callProgress counts one kind of call in a directory, so that a hung disk can be told from a
// slow one without reading the clock. Each call is counted in the batch of the current round. A new
// round begins only when all calls of the previous round have finished, so a hung call stops the
// rounds. A nil *progress counts nothing.
type callProgress struct {
	round   atomic.Uint64
	batches [2]roundCounters
}

type roundCounters struct{ begun, finished atomic.Uint64 }

// begin counts the start of a call. Use it as `defer p.begin().end()`.
func (p *callProgress) begin() *roundCounters {
	if p == nil {
		return nil
	}
	b := &p.batches[p.round.Load()%2]
	b.begun.Add(1)
	return b
}

func (b *roundCounters) end() {
	if b != nil {
		b.finished.Add(1)
	}
}

func (p *callProgress) load() Progress {
	now := Progress{Round: p.round.Load()}
	for i := range p.batches {
		finished := p.batches[i].finished.Load()
		pending := int(p.batches[i].begun.Load() - finished)
		now.Pending, now.Finished = now.Pending+pending, now.Finished+finished
		if pending == 0 && uint64(i) != now.Round%2 {
			p.round.Store(now.Round + 1)
		}
	}
	return now
}

// Progress counts the reads, the writes or the syncs in one directory.
type Progress struct {
	Pending  int // calls that are running, and writes and syncs that wait for a permit
	Finished uint64
	// Round grows from one report to the next, unless a call from an earlier round is still
	// pending.
	Round uint64
}

// Progress reports on the writes and the syncs in one of the directories. Only one goroutine may
// call it.
func (b *Bounded) Progress(dir string) (writes, syncs Progress) {
	d := b.dirOf(dir)
	return d.writing.load(), d.syncing.load()
}

// ReadProgress is like Progress, for reads. One that waits for a permit is not pending: any number
// of consumers may queue for a disk that works.
func (b *Bounded) ReadProgress(dir string) Progress { return b.dirOf(dir).reading.load() }
