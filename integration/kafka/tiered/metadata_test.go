package tiered

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
)

const metadataTopic = "__remote_log_metadata"

// The states of a remote segment.
const (
	copyStarted int8 = iota
	copyFinished
	deleteStarted
	deleteFinished
)

// segment is what the metadata topic says of a remote segment, without the times of the events. The
// tests decode it themselves, so that they do not share a mistake with the broker.
type segment struct {
	ID                string // random
	MetadataPartition int32
	Topic, TopicID    string
	Partition         int32
	Start, End        int64
	MaxTimestamp      int64
	Size              int32
	Epochs            map[int32]int64
	// These have one element for each of the segment's records.
	States, Types []int8
	Brokers       []int32
	Custom        [][]byte
}

func (s *segment) state() int8 { return s.States[len(s.States)-1] }

// name is the key of the segment's objects, without prefix and suffix.
func (s *segment) name() string {
	return fmt.Sprintf("%s-%s/%d/%020d-%s", s.Topic, s.TopicID, s.Partition, s.Start, s.ID)
}

// segments reads the metadata topic, and returns a topic's segments in the order of their uploads.
func (c *tieredCluster) segments(topic string) []*segment {
	c.t.Helper()
	consumer := c.client(kgo.ConsumeTopics(metadataTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer consumer.Close()
	left := int64(0)
	ends := history.Offsets(c.t, c.admin.ListEndOffsets, metadataTopic)
	ends.Each(func(o kadm.ListedOffset) { left += o.Offset })
	var all []*segment
	byID := map[string]*segment{}
	for ctx := lane.Patience(c.t); left > 0; {
		fetches := consumer.PollFetches(ctx)
		require.NoError(c.t, fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset >= ends[metadataTopic][r.Partition].Offset {
				continue
			}
			left--
			if s := c.decode(r, byID); s != nil && s.Topic == topic {
				all = append(all, s)
			}
		}
	}
	return all
}

// decode applies one record to the segments. It returns the segment if the record adds one.
func (c *tieredCluster) decode(r *kgo.Record, byID map[string]*segment) (added *segment) {
	in := kbin.Reader{Src: r.Value}
	id := func() string { return base64.RawURLEncoding.EncodeToString(in.Span(16)) }
	noTags := func() { require.Zero(c.t, in.Uvarint(), "tagged fields in %x", r.Value) }
	frame, kind, version := in.Uvarint(), int8(in.Uvarint()), in.Uvarint()
	require.True(c.t, r.Key == nil && frame == 1 && version == 0 && kind <= 2, "key %x, value %x", r.Key, r.Value)
	if kind == 2 { // the deletion of a partition
		return nil
	}
	s := &segment{MetadataPartition: r.Partition, Topic: in.CompactString(), TopicID: id(), Partition: in.Int32(), Epochs: map[int32]int64{}}
	noTags()
	s.ID = id()
	noTags()
	if kind == 0 {
		s.Start, s.End = in.Int64(), in.Int64()
		if byID[s.ID] == nil { // a producer's retry can repeat a record
			byID[s.ID], added = s, s
		}
	} else {
		require.Contains(c.t, byID, s.ID, "an update of an unknown segment of %s", s.Topic)
		s = byID[s.ID]
	}
	s.Brokers = append(s.Brokers, in.Int32())
	if kind == 0 {
		s.MaxTimestamp = in.Int64()
	}
	require.InDelta(c.t, r.Timestamp.UnixMilli(), in.Int64(), 3600e3, "the time of an event")
	if kind == 0 {
		for range in.CompactArrayLen() {
			epoch := in.Int32()
			s.Epochs[epoch] = in.Int64()
			noTags()
		}
		s.Size = in.Int32()
	}
	s.Custom, s.States, s.Types = append(s.Custom, in.CompactNullableBytes()), append(s.States, in.Int8()), append(s.Types, kind)
	if tags := in.Uvarint(); tags > 0 { // the arrival time of records with old timestamps
		require.Equal(c.t, []uint32{1, 0x4267, 8}, []uint32{tags, in.Uvarint(), in.Uvarint()}, "tagged fields in %x", r.Value)
		require.Greater(c.t, in.Int64(), s.MaxTimestamp)
	}
	require.True(c.t, in.Ok() && len(in.Src) == 0, "the length of %x", r.Value)
	return added
}

// live returns the segments whose deletion has not finished. A state never goes back, even if a
// deposed leader writes a late record.
func live(all []*segment) []*segment {
	return slices.DeleteFunc(all, func(s *segment) bool { return slices.Contains(s.States, deleteFinished) })
}

// awaitObjects waits until all live segments of a topic are finished and reach the log start offset,
// and the bucket has their objects and no others of the topic. It returns these segments.
func (c *tieredCluster) awaitObjects(b *bucket, topic string) (segments []*segment) {
	c.t.Helper()
	cluster.Eventually(c.t, patience, func() error {
		start := c.offset(topic, earliest)
		segments = live(c.segments(topic))
		var want []string
		for _, s := range segments {
			if s.state() != copyFinished || s.End < start {
				return fmt.Errorf("the log starts at %d, and a segment is left: %+v", start, *s)
			}
			want = append(want, keyPrefix+s.name()+".indexes", keyPrefix+s.name()+".log", keyPrefix+s.name()+".rsm-manifest")
		}
		have := slices.DeleteFunc(b.keys(), func(key string) bool { return !strings.HasPrefix(key, keyPrefix+topic+"-") })
		missing, extra := without(want, have), without(have, want)
		return unless(len(missing)+len(extra) == 0, "missing: %v; left over: %v", missing, extra)
	}, "the objects of "+topic)
	return segments
}

func without(keys, others []string) []string {
	sorted := slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		_, found := slices.BinarySearch(sorted, key)
		return found
	})
}
