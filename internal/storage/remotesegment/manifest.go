package remotesegment

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
)

// maxManifestSize is far above any real manifest, which takes a few bytes per chunk.
const maxManifestSize = 32 << 20

var (
	indexNames = [indexTypes]string{"offset", "timestamp", "producerSnapshot", "leaderEpoch", "transaction"}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

type manifestJSON struct {
	Version     string                `json:"version"`
	ChunkIndex  chunkIndexJSON        `json:"chunkIndex"`
	Indexes     map[string]*indexJSON `json:"segmentIndexes"`
	Compression bool                  `json:"compression"`
	Encryption  *encryptionJSON       `json:"encryption,omitempty"`
	Metadata    metadataJSON          `json:"remoteLogSegmentMetadata"`
}

type indexJSON struct {
	Position int32 `json:"position"`
	Size     int32 `json:"size"`
}

type metadataJSON struct {
	Segment struct {
		Partition struct {
			TopicID string `json:"topicId"`
			Name    struct {
				Topic     string `json:"topic"`
				Partition int32  `json:"partition"`
			} `json:"topicPartition"`
		} `json:"topicIdPartition"`
		ID string `json:"id"`
	} `json:"remoteLogSegmentId"`
	StartOffset    int64           `json:"startOffset"`
	EndOffset      int64           `json:"endOffset"`
	MaxTimestamp   int64           `json:"maxTimestampMs"`
	BrokerID       int32           `json:"brokerId"`
	EventTimestamp int64           `json:"eventTimestampMs"`
	Epochs         map[int32]int64 `json:"segmentLeaderEpochs"`
	// IndexChecksums is an addition of Barnabas, since most indexes have no checksum of their own. It
	// is here because Aiven's plugin skips this object and rejects unknown fields everywhere else.
	IndexChecksums map[string]uint32 `json:"indexCrc32c,omitempty"`
}

func newManifestJSON(u Upload, compressed bool) *manifestJSON {
	m := &manifestJSON{Version: "1", Compression: compressed, Indexes: map[string]*indexJSON{}, Metadata: metadataJSON{
		StartOffset: u.Segment.StartOffset, EndOffset: u.EndOffset, MaxTimestamp: u.MaxTimestamp, BrokerID: u.BrokerID,
		EventTimestamp: u.EventTimestamp, Epochs: u.Epochs, IndexChecksums: map[string]uint32{},
	}}
	id, p := &m.Metadata.Segment, u.Segment.Partition
	id.ID, id.Partition.TopicID = idText(u.Segment.ID), idText(p.TopicID)
	id.Partition.Name.Topic, id.Partition.Name.Partition = p.Topic, p.Partition
	return m
}

func (r *Reader) parseManifest(text []byte, segment Segment) (err error) {
	m := manifestJSON{Metadata: metadataJSON{EndOffset: -1}}
	if err := json.Unmarshal(text, &m); err != nil {
		return fmt.Errorf("%w: %v", ErrCorrupt, err)
	}
	if m.Version != "1" {
		return fmt.Errorf("manifest version %q is not supported", m.Version)
	}
	if id := m.Metadata.Segment.ID; id != "" && id != idText(segment.ID) {
		return fmt.Errorf("%w: it describes segment %q", ErrCorrupt, id)
	}
	r.codec.compressed, r.checksums, r.endOffset = m.Compression, m.Metadata.IndexChecksums, m.Metadata.EndOffset
	if m.Encryption != nil {
		if err := r.storage.config.keys.openDataKey(m.Encryption, &r.codec); err != nil {
			return err
		}
	}
	if r.chunks, err = m.ChunkIndex.parse(r.codec); err != nil {
		return fmt.Errorf("%w: %v", ErrCorrupt, err)
	}
	for kind, name := range indexNames {
		index, present := m.Indexes[name]
		if present && index == nil && IndexType(kind) == TransactionIndex {
			continue
		}
		if index == nil || index.Position < 0 || index.Size < 0 {
			return fmt.Errorf("%w: it does not locate the %s index", ErrCorrupt, name)
		}
		r.indexes[kind] = *index
	}
	return nil
}

// customFieldNames are the values of custom.metadata.fields.include. Custom metadata is a section of
// tagged fields as in Kafka's protocol, and a field's tag is its position in this list.
var customFieldNames = []string{"REMOTE_SIZE", "OBJECT_PREFIX", "OBJECT_KEY"}

const prefixTag = 1

func encodeCustomMetadata(fields []string, size int64, base location) []byte {
	if len(fields) == 0 {
		return nil
	}
	compact := func(s string) []byte { return append(binary.AppendUvarint(nil, uint64(len(s)+1)), s...) }
	b := []byte{0}
	for tag, value := range [][]byte{binary.AppendVarint(nil, size), compact(base.prefix), compact(base.path)} {
		if slices.Contains(fields, customFieldNames[tag]) {
			b[0]++
			b = append(binary.AppendUvarint(append(b, byte(tag)), uint64(len(value))), value...)
		}
	}
	return b
}

// recordedPrefix returns the OBJECT_PREFIX field. OBJECT_KEY is not needed, because it follows from
// the segment's identity.
func recordedPrefix(b []byte) (string, bool) {
	next := func() uint64 {
		value, n := binary.Uvarint(b)
		if n <= 0 {
			n = len(b)
		}
		b = b[n:]
		return value
	}
	for count := next(); count > 0 && len(b) > 0; count-- {
		tag, size := next(), next()
		if size > uint64(len(b)) {
			break
		}
		if tag == prefixTag {
			b = b[:size]
			length := next()
			return string(b), length == uint64(len(b)+1)
		}
		b = b[size:]
	}
	return "", false
}
