package remotesegment

import (
	"context"
	"encoding/json"
	"fmt"

	"barnabas/internal/host/objectstore"
)

// Describe returns what a listed segment's manifest repeats of its COPY_SEGMENT_STARTED record, without
// Records and Indexes. It takes one request. The listed size shows whether the other objects are whole.
func (s *Storage) Describe(ctx context.Context, l Listed) (Upload, error) {
	r := &Reader{storage: s, base: location{s.config.prefix, l.Segment.path()}}
	manifest := r.base.with(manifestSuffix)
	text, err := s.readAll(ctx, manifest, 0, objectstore.Whole)
	if err == nil {
		err = r.parseManifest(text, l.Segment)
	}
	var m struct {
		Metadata metadataJSON `json:"remoteLogSegmentMetadata"`
	}
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return Upload{}, s.failed("reading", manifest, err)
	}
	var indexes int64
	for _, index := range r.indexes {
		indexes = max(indexes, int64(index.Position)+int64(index.Size))
	}
	d := m.Metadata
	if want := int64(len(text)) + indexes + r.chunks.storedPosition(r.chunks.count()); l.Bytes != want {
		err = fmt.Errorf("%w: the segment's objects have %d bytes instead of %d", ErrCorrupt, l.Bytes, want)
	} else if d.StartOffset != l.Segment.StartOffset || d.EndOffset < d.StartOffset || len(d.Epochs) == 0 {
		err = fmt.Errorf("%w: it lacks the segment's offsets or leader epochs", ErrCorrupt)
	}
	return Upload{Segment: l.Segment, EndOffset: d.EndOffset, MaxTimestamp: d.MaxTimestamp, EventTimestamp: d.EventTimestamp,
		BrokerID: d.BrokerID, Epochs: d.Epochs, Size: r.Size()}, s.failed("checking", manifest, err)
}
