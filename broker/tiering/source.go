package tiering

import (
	"context"
	"fmt"
	"io"

	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/remotesegment"
)

// The Manager is the remoteread.Source of a broker.

// cachedManifests is how many parsed manifests are kept.
const cachedManifests = 1024

// SegmentAt implements remoteread.Source.
func (m *Manager) SegmentAt(log *commitlog.Log, offset int64) (remoteread.Segment, error) {
	h := historyOf(log)
	return m.find(log, offset, func(s *tier.Segments) (tier.Piece, bool) { return s.At(h, offset) })
}

// SegmentInEpoch implements remoteread.Source.
func (m *Manager) SegmentInEpoch(log *commitlog.Log, epoch int32, offset int64) (remoteread.Segment, error) {
	return m.find(log, offset, func(s *tier.Segments) (tier.Piece, bool) { return s.InEpoch(epoch, offset) })
}

func (m *Manager) find(log *commitlog.Log, offset int64, lookup func(*tier.Segments) (tier.Piece, bool)) (remoteread.Segment, error) {
	var p tier.Piece
	id, found := partitionOf(log), false
	err := m.view(id, func(s *tier.Segments) { p, found = lookup(s) })
	if !found {
		// The metadata may be outdated, so the caller's retry should find it read again.
		if t := m.tasks()[log]; t != nil {
			wait.Signal(t.wake)
		}
		if err == nil {
			err = fmt.Errorf("%s names no segment of %s with offset %d", tier.MetadataTopic, id, offset)
		}
		return remoteread.Segment{}, err
	}
	return readable(id, p), nil
}

func readable(id tier.Partition, p tier.Piece) remoteread.Segment {
	return remoteread.Segment{ID: p.ID, Base: p.Start, End: p.End, UsableEnd: p.Until, Size: int64(p.Size), MaxTimestamp: p.MaxTimestamp,
		Ref: new(stored(id, p.Segment))}
}

// HighestOffset implements remoteread.Source.
func (m *Manager) HighestOffset(log *commitlog.Log) (int64, error) {
	h, highest := historyOf(log), int64(-1)
	err := m.view(partitionOf(log), func(s *tier.Segments) {
		for p := range s.Pieces(h, log.LocalStartOffset()-1) {
			highest = p.Until - 1
		}
	})
	return highest, err
}

// Open implements remoteread.Source.
func (m *Manager) Open(ctx context.Context, s remoteread.Segment, from, to int64) (records io.ReadCloser, err error) {
	err = m.withReader(ctx, s, func(r *remotesegment.Reader) (err error) {
		records, err = r.Records(ctx, from, to)
		return err
	})
	if err != nil {
		return nil, err
	}
	return watchedRecords{records, m, s}, nil
}

// watchedRecords notices a chunk that cannot be decompressed or decrypted.
type watchedRecords struct {
	io.ReadCloser
	m       *Manager
	segment remoteread.Segment
}

func (w watchedRecords) Read(p []byte) (int, error) {
	n, err := w.ReadCloser.Read(p)
	if err != nil && isDamage(err) {
		w.m.Suspect(w.segment)
	}
	return n, err
}

var indexTypes = [...]remotesegment.IndexType{
	remoteread.OffsetIndex: remotesegment.OffsetIndex, remoteread.TimeIndex: remotesegment.TimeIndex,
	remoteread.TxnIndex: remotesegment.TransactionIndex, remoteread.ProducerSnapshot: remotesegment.ProducerSnapshot,
	remoteread.LeaderEpochs: remotesegment.LeaderEpochs,
}

// Index implements remoteread.Source.
func (m *Manager) Index(ctx context.Context, s remoteread.Segment, kind remoteread.IndexKind) (index []byte, err error) {
	err = m.withReader(ctx, s, func(r *remotesegment.Reader) (err error) {
		index, err = r.Index(ctx, indexTypes[kind])
		return err
	})
	return index, err
}

// withReader calls read with the segment's manifest, which is cached until a read fails.
func (m *Manager) withReader(ctx context.Context, s remoteread.Segment, read func(*remotesegment.Reader) error) (err error) {
	m.mu.Lock()
	r := m.mu.readers[s.ID]
	m.mu.Unlock()
	if r == nil {
		r, err = m.cfg.Storage.Open(ctx, *s.Ref.(*remotesegment.Segment))
	}
	if err == nil && r.Size() != s.Size {
		err = fmt.Errorf("%w: the manifest of remote segment %s gives %d bytes instead of %d", remotesegment.ErrCorrupt, tier.ID(s.ID), r.Size(), s.Size)
	}
	if err == nil {
		err = read(r)
	}
	// Retention may delete a segment during a read, so only a check can tell that it is damaged.
	if isDamage(err) {
		m.Suspect(s)
	} else if err != nil {
		_ = m.storeHealth.note(ctx, reads, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.mu.readers, s.ID)
	if err == nil {
		for id := range m.mu.readers { // The map's order picks a random manifest to evict.
			if len(m.mu.readers) < cachedManifests {
				break
			}
			delete(m.mu.readers, id)
		}
		m.mu.readers[s.ID] = r
	}
	return err
}

// Observe counts an event of the reader of remote segments.
func (m *Manager) Observe(topic string, e remoteread.Event, bytes int64, err error) {
	if e == remoteread.Fetch {
		m.count(topic, fetches, bytes, err)
	} else {
		m.count(topic, restarts, bytes, err)
	}
}
