package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
)

// Upload is a verified sealed segment with everything that Kafka stores beside it in remote
// storage, in Kafka's formats. The caller closes it.
type Upload struct {
	SealedSegment
	// The leader epochs of the segment's offsets. The first starts at Base, or at the log start
	// offset if that is higher. Legacy messages have no epochs.
	Epochs []EpochStart

	// Records fails instead of returning io.EOF if the bytes differ from those that were verified.
	Records                io.Reader
	OffsetIndex, TimeIndex []byte
	TxnIndex               []byte // nil if the segment has no abort marker
	ProducerSnapshot       []byte // the producer state at Next
	EpochCheckpoint        []byte // all leader epochs below Next

	log   *Log
	state segment.State
}

// OpenUpload checks every batch and the indexes of a segment that TierFacts listed, and opens it.
// IsDamage is true for the error if the segment needs a repair first, and IsInterrupted if the log
// has changed or the segment is not below the last stable offset.
func (l *Log) OpenUpload(sealed SealedSegment) (*Upload, error) {
	// A power failure must not take records from the local log that remote storage already has.
	if err := l.flushSealed(); err != nil {
		return nil, err
	}
	if err := l.tier.checkFirstSnapshot(); err != nil {
		return nil, err
	}
	s := l.rewriter.segmentStateAt(sealed.Next - 1)
	if s.Active || s.Bound != sealed.Next || s.Size != sealed.Size || s.Base < sealed.Base || s.Bound > l.LastStableOffset() {
		return nil, errLogChanged
	}
	u := &Upload{SealedSegment: sealed, log: l, state: s}
	if err := u.Check(); err != nil {
		return nil, err
	}
	f, err := s.Open()
	if err == nil {
		// The checksum is taken first, so that it never covers damage that verify has not seen.
		records := &checkedReader{u: u, r: io.NewSectionReader(f, 0, s.Size)}
		u.Records = records
		if records.want, err = checksumOf(io.NewSectionReader(f, 0, s.Size)); err == nil {
			err = u.verify()
		}
		if err == nil {
			err = u.readDerived()
		}
	}
	// Check explains an error better, and also sees the damage that verify has just listed.
	if failed := u.Check(); failed != nil {
		err = failed
	} else if l.damage.ScheduleScan(err) {
		err = l.damage.Retriable(err)
	} else if !IsInterrupted(err) {
		err = l.readError(err)
	}
	if err != nil {
		u.Close()
		return nil, err
	}
	return u, nil
}

// checkedReader reads the segment of an upload, and compares its checksum at the end.
type checkedReader struct {
	u         *Upload
	r         io.Reader
	got, want uint32
}

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.got = crc32.Update(c.got, crc32.IEEETable, p[:n])
	if err == io.EOF && c.got != c.want {
		c.u.log.damage.Suspect(c.u.state.Base)
		err = c.u.log.damage.Retriable(fmt.Errorf("the segment at offset %d changed after it was verified", c.u.state.Base))
	}
	return n, err
}

func checksumOf(r io.Reader) (uint32, error) {
	h := crc32.NewIEEE()
	_, err := io.CopyBuffer(h, r, make([]byte, 256<<10))
	return h.Sum32(), err
}

// Check returns an error if the segment was truncated, replaced, deleted or suspected of damage
// since it was opened. The caller checks this after it has read Records.
func (u *Upload) Check() error {
	l := u.log
	if l.rewriter.segmentChanged(u.state) {
		return errLogChanged
	}
	list := l.damage.List()
	if r := list.First(u.Base, u.Next); r != nil {
		return l.damage.Retriable(fmt.Errorf("offsets %d to %d wait for repair: %s", r.From, r.To-1, r.Cause))
	}
	if l.damage.IsSuspected(u.state.Base) || list.Stale && list.StaleFrom < u.Next {
		return l.damage.Retriable(fmt.Errorf("the segment at offset %d may be damaged and waits for repair", u.state.Base))
	}
	return nil
}

// Close releases the segment's file.
func (u *Upload) Close() {
	if u.Records != nil {
		u.Records = nil
		u.state.File.Release()
	}
}

// verify examines the segment as the scrubber does, which also rebuilds wrong indexes.
func (u *Upload) verify() error {
	l, s := u.log, u.state
	list := l.segmentList()
	for _, empty := range list[segment.Floor(list, u.Base) : segment.Floor(list, s.Base)+1] {
		if u.Base <= empty.Base && empty.Base < s.Base {
			if err := l.inspector.checkGapAfter(empty, l.rewriter.segmentStateAt(empty.Base).Bound); err != nil {
				return err
			}
		}
	}
	audit := inspect.NewAudit(s)
	if !audit.Exact {
		// Without the snapshot at its base, the audit would not notice that the transaction index
		// lacks a transaction that began in an earlier segment.
		producers, err := l.tier.producersAt(s.Base, producerstate.KeepOpenTransactions)
		if err != nil {
			return err
		}
		for _, p := range producers.InTransaction() {
			audit.Open[p.ID] = p.TxnStart
		}
	}
	x, release, err := l.inspector.scanOpenSegment(s, audit)
	if err != nil {
		return err
	}
	defer release()
	if x.damaged() {
		return fileformat.CorruptAt(x.path, -1, "the segment is damaged")
	}
	return errors.Join(l.inspector.checkIndexesAndSnapshot(x, audit), l.saveDamage())
}

func (u *Upload) readDerived() error {
	l, s := u.log, u.state
	indexes := inspect.NewAudit(s)
	aborted, err := l.abortedOf(s.Segment)
	if err = errors.Join(err, indexes.IndexFault); err != nil {
		return err
	}
	for _, a := range aborted {
		u.TxnIndex = append(u.TxnIndex, a.Encode()...)
	}
	u.OffsetIndex = rebaseIndex(indexes.Offsets, segmentindex.OffsetEntryBytes, 0, s.Base-u.Base)
	u.TimeIndex = rebaseIndex(indexes.Times, segmentindex.TimeEntryBytes, 8, s.Base-u.Base)
	if u.MaxTimestamp, err = s.RetentionTime(); err != nil {
		return err
	}
	epochs, _ := l.epochList().TruncateEnd(u.Next)
	u.EpochCheckpoint = epochs.Encode()
	u.Epochs, _ = epochs.TruncateStart(u.Base)
	u.ProducerSnapshot, err = l.tier.snapshotAt(u.Next)
	return err
}

// rebaseIndex adds shift to the relative offsets of an index, which are at byte at of each entry.
// It drops the entries that would overflow, since an index is only a hint.
func rebaseIndex(index []byte, width, at int, shift int64) []byte {
	for i := 0; shift > 0 && i < len(index); i += width {
		offset := int64(binary.BigEndian.Uint32(index[i+at:])) + shift
		if offset > math.MaxInt32 {
			return index[:i]
		}
		binary.BigEndian.PutUint32(index[i+at:], uint32(offset))
	}
	return index
}

// snapshotAt returns the producer snapshot at a segment's base offset.
func (lt *localTier) snapshotAt(base int64) ([]byte, error) {
	producers, err := lt.producersAt(base, producerstate.KeepAll)
	if err != nil {
		return nil, err
	}
	return producers.View().Snapshot(), nil
}

// producersAt returns the producers at a segment's base offset. It may leave out those that x covers.
// If the snapshot there is missing or torn, it replays the log from the nearest good one.
func (lt *localTier) producersAt(base int64, x producerstate.Expiry) (*producerstate.State, error) {
	list := lt.l.segmentList()
	list = list[:segment.Floor(list, base)+1]
	if list[len(list)-1].Base != base {
		return nil, fmt.Errorf("%w: %w", kerr.KafkaStorageError, errLogChanged)
	}
	var p producerstate.State
	p.Reset(list[0].Base, x)
	for _, s := range slices.Backward(list) {
		err := segment.LoadSnapshot(lt.l.env.fs, lt.l.Dir(), s.Base, &p, x)
		if err == nil {
			break
		}
		if !fileformat.IsCorruption(err) {
			return nil, err
		}
	}
	for _, s := range list[segment.Floor(list, p.End) : len(list)-1] {
		if _, err := lt.l.replaySegment(s, &p, base); err != nil {
			return nil, err
		}
		p.Committed(p.End)
	}
	return &p, nil
}

// snapshotName is the name of the producer snapshot at an offset.
func snapshotName(offset int64) string { return fileformat.FileName(offset, fileformat.SnapshotSuffix) }
