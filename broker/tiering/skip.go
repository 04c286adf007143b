package tiering

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	"uuid"

	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/remotesegment"
)

// skipWait is how long a request waits for a skip, which may have to copy a whole segment.
const skipWait = 3 * time.Second

// skip is an operator's request to give up damaged remote offsets.
type skip struct {
	damage tier.Damage
	done   chan error
}

// Skip replaces damaged remote offsets by what is left of them. It returns false if the request is not
// for such a range.
func (m *Manager) Skip(req extension.Skip) (found bool, err error) {
	t := m.taskOf(req.Topic, req.Partition)
	if t == nil {
		return false, nil
	}
	all := t.damage()
	i := slices.IndexFunc(all, func(d tier.Damage) bool { return d.From == req.From && d.Until == req.To })
	if i < 0 {
		return false, nil
	}
	if !req.Force && !t.hasNoCopy(all[i]) {
		return true, fmt.Errorf("offsets %d-%d of %s may still be uploaded again by a replica", req.From, req.To-1, t.id)
	}
	done := make(chan error, 1)
	select {
	case t.skips <- skip{all[i], done}:
		wait.Signal(t.wakeRepair)
	default:
		return true, errors.New("another skip of the partition is waiting; try again when it is done")
	}
	select {
	case err := <-done:
		return true, err
	case <-time.After(skipWait):
		return true, errors.New("the broker is still copying the rest of the segment; 'barnabas health' lists the range until that is done")
	}
}

// CheckNoCopy fails if the store has objects for a range that the metadata does not name. The range
// then only seems lost, and a skip would move the log start offset, which deletes those objects.
func (m *Manager) CheckNoCopy(ctx context.Context, req extension.Skip) error {
	t := m.taskOf(req.Topic, req.Partition)
	if t == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, skipWait)
	defer cancel()
	listed, err := m.listIfAllowed(ctx, t.id)
	if err == nil {
		err = m.catchUp(ctx, t.id)
	}
	if err == nil {
		err = m.view(t.id, func(s *tier.Segments) {
			listed = slices.DeleteFunc(unnamed(listed, s), func(l remotesegment.Listed) bool {
				return l.Segment.StartOffset >= req.To || s.Deleted(l.Segment.ID)
			})
		})
	}
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell whether remote storage has offsets %d-%d of %s: %w", req.From, req.To-1, t.id, err)
	case len(listed) > 0:
		return fmt.Errorf("remote storage has %s of %s that %s does not name, and a skip could delete them; "+
			"run 'barnabas recover remote-metadata'", phrase.Count(len(listed), "segment"), t.id, tier.MetadataTopic)
	}
	return nil
}

// runSkip carries out the waiting request, if there is one.
func (t *task) runSkip(ctx context.Context) {
	select {
	case s := <-t.skips:
		err := holding(ctx, t.m.copiers, func() error { return t.replace(ctx, s.damage) })
		if errors.Is(err, errNotAllowed) { // Another replica was faster, or retention.
			err = nil
		} else if err != nil {
			t.logger.WithError(err).Errorf("Could not skip the remote offsets %d to %d", s.damage.From, s.damage.Until-1)
		}
		s.done <- err
	default:
	}
}

// replace uploads a segment with the readable batches of a damaged one. Deleting that one instead
// would leave a gap, at which Kafka's consumers stop.
func (t *task) replace(ctx context.Context, d tier.Damage) error {
	h := historyOf(t.log)
	salvage := remoteread.Salvage{Source: t.m, Segment: readable(t.id, d.Piece), From: d.From, To: d.Until, Epochs: h.Epochs.At, IsDamage: isDamage}
	if err := t.m.checkStore(ctx, false); err != nil {
		return err
	}
	// The first record of an upload has the segment's size, so the batches are read twice.
	left, err := salvage.Run(ctx, io.Discard)
	if err != nil {
		return err
	}
	job := tier.Upload(tier.Segment{ID: tier.ID(uuid.NewV4()), Start: left.Base, End: d.Until, MaxTimestamp: d.MaxTimestamp, ArrivedMs: d.ArrivedMs,
		Size: int32(left.Size), Epochs: h.Epochs.Between(d.From, d.Until)})
	s := &job.Segment
	err = t.m.run(ctx, t.id, &job, t.history, func(step tier.Step) (err error) {
		switch step {
		case tier.Store:
			records, w := io.Pipe()
			defer records.Close()
			go func() {
				_, err := salvage.Run(ctx, w)
				w.CloseWithError(err)
			}()
			u := t.describe(*s, records)
			u.Indexes[remotesegment.OffsetIndex], u.Indexes[remotesegment.TransactionIndex] = left.OffsetIndex, left.TxnIndex
			u.Indexes[remotesegment.LeaderEpochs] = epochCheckpoint(h.Epochs.Between(min(h.Start, d.From), d.Until))
			if d.Until == d.End { // Without a snapshot, a new replica replays the segment.
				u.Indexes[remotesegment.ProducerSnapshot], _ = t.m.Index(ctx, salvage.Segment, remoteread.ProducerSnapshot)
			}
			s.Custom, err = t.m.cfg.Storage.Write(ctx, u)
		case tier.Confirm:
			err = t.m.catchUp(ctx, t.id)
		}
		return err
	})
	if err == nil {
		t.logger.Warnf("Skipped the damage in the remote offsets %d to %d on request; offsets whose records are lost: %d", d.From, d.Until-1, left.Lost)
	}
	return err
}

// epochCheckpoint returns epochs in the format of the file leader-epoch-checkpoint.
func epochCheckpoint(epochs tier.Epochs) []byte {
	epochs = slices.DeleteFunc(epochs, func(e tier.Epoch) bool { return e.Epoch == tier.NoEpoch })
	text := fmt.Appendf(nil, "0\n%d\n", len(epochs))
	for _, e := range epochs {
		text = fmt.Appendf(text, "%d %d\n", e.Epoch, e.Start)
	}
	return text
}
