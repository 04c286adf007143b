package tiering

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"barnabas/internal/storage/record"
	"barnabas/internal/storage/remotesegment"
)

// readUploaded applies the records of a shard that are in the store, because Barnabas 1.0.0 tiered
// the metadata topic itself. No fetch can serve them: it would need them to find their objects. So
// the objects are found by their names. Only committed records were uploaded.
func (m *Manager) readUploaded(ctx context.Context, s *shard) error {
	p := s.name()
	p.TopicID = s.topicID
	listed, err := m.cfg.Storage.List(ctx, storedPartition(p))
	if errors.Is(err, remotesegment.ErrDenied) {
		m.cfg.Log.WithError(err).Warnf("The first records of %s are not on its leader, and cannot be looked for in remote storage", p)
		return nil
	}
	if err != nil {
		return err
	}
	slices.SortFunc(listed, func(a, b remotesegment.Listed) int { return cmp.Compare(a.Segment.StartOffset, b.Segment.StartOffset) })
	for _, l := range listed {
		r, err := m.cfg.Storage.Open(ctx, l.Segment)
		if errors.Is(err, remotesegment.ErrNotFound) {
			continue // an upload that did not finish
		}
		if err == nil {
			err = m.applyUploaded(ctx, s, r)
		}
		if err != nil {
			return err
		}
	}
	if s.next > 0 {
		m.cfg.Log.Infof("Read the records of %s below offset %d from remote storage, since the topic was once tiered", p, s.next)
	}
	s.lastCRC = 0 // The leader may not have the last batch, so it cannot be compared.
	return nil
}

func (m *Manager) applyUploaded(ctx context.Context, s *shard, r *remotesegment.Reader) error {
	body, err := r.Records(ctx, 0, r.Size())
	if err != nil {
		return err
	}
	defer body.Close()
	const head = 12 // the base offset and the length
	for in, left := bufio.NewReader(body), r.Size(); left > 0; {
		b, err := in.Peek(head)
		if err != nil {
			return err
		}
		data := make([]byte, min(left, head+int64(binary.BigEndian.Uint32(b[8:]))))
		if _, err := io.ReadFull(in, data); err != nil {
			return err
		}
		left -= int64(len(data))
		batch, _, err := record.Next(data)
		if err == nil {
			err = batch.CheckCRC()
		}
		if err == nil && batch.NextOffset() > s.next { // Segments of different leaders overlap.
			err = m.apply(s, batch)
		}
		if err != nil {
			return fmt.Errorf("at offset %d in remote storage: %w", s.next, err)
		}
	}
	return nil
}
