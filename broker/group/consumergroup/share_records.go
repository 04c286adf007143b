package consumergroup

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// shareKinds are the counterparts of a share group's record types, from firstShareType on. A Key
// has the consumer group's kind.
var shareKinds = []int16{memberRecord, groupRecord, targetEpochRecord, targetAssignmentRecord, currentAssignmentRecord, partitionsRecord}

const firstShareType = 10

// EncodeKey returns the key of one of the group's records.
func (g *Group) EncodeKey(k Key) []byte {
	b := k.Encode(g.name)
	if g.cfg.Share {
		binary.BigEndian.PutUint16(b, uint16(firstShareType+slices.Index(shareKinds, k.Kind)))
	}
	return b
}

// DecodeShareKey is DecodeKey for the records of share groups.
func DecodeShareKey(b []byte) (group string, k Key, ok bool) {
	r := kbin.Reader{Src: b}
	i := int(r.Int16()) - firstShareType
	if i < 0 || i >= len(shareKinds) {
		return "", k, false
	}
	return DecodeKey(append(kbin.AppendInt16(nil, shareKinds[i]), r.Src...))
}

func differsWhenShared(k Key) bool {
	return k.Kind != targetEpochRecord && k.Kind != targetAssignmentRecord
}

func (g *Group) encodeShared(k Key) []byte {
	b, m := []byte{0, 0}, g.members[k.Name]
	switch {
	case k.Kind == groupRecord:
		b = kbin.AppendInt64(kbin.AppendInt32(b, g.epoch), g.hash)
	case k.Kind == partitionsRecord:
		b = g.appendSharedTopics(b, func(t SharedTopic) []int32 { return t.Initializing })
		b = g.appendSharedTopics(b, func(t SharedTopic) []int32 { return t.Initialized })
		deleted := slices.DeleteFunc(g.SharedTopics(), func(t SharedTopic) bool { return !t.Deleted })
		b = kbin.AppendCompactArrayLen(b, len(deleted))
		for _, t := range deleted {
			b = append(kbin.AppendCompactString(kbin.AppendUuid(b, t.ID), t.Name), 0)
		}
	case m == nil:
		return nil
	case k.Kind == memberRecord:
		b = kbin.AppendCompactString(kbin.AppendCompactNullableString(b, m.RackID), m.ClientID)
		b = appendStrings(kbin.AppendCompactString(b, m.ClientHost), m.Topics)
	default:
		b = append(kbin.AppendInt32(kbin.AppendInt32(b, m.Epoch), m.previousEpoch), byte(stable))
		b = appendPartitions(b, m.Assigned, nil)
	}
	return append(b, 0)
}

func (g *Group) appendSharedTopics(b []byte, partitions func(SharedTopic) []int32) []byte {
	topics := slices.DeleteFunc(g.SharedTopics(), func(t SharedTopic) bool { return len(partitions(t)) == 0 })
	b = kbin.AppendCompactArrayLen(b, len(topics))
	for _, t := range topics {
		b = kbin.AppendCompactArrayLen(kbin.AppendCompactString(kbin.AppendUuid(b, t.ID), t.Name), len(partitions(t)))
		for _, index := range partitions(t) {
			b = kbin.AppendInt32(b, index)
		}
		b = append(b, 0)
	}
	return b
}

func (g *Group) applyShared(k Key, r *kbin.Reader) {
	switch m := g.members[k.Name]; k.Kind {
	case groupRecord:
		g.epoch, g.hash = r.Int32(), r.Int64()
	case partitionsRecord:
		for _, initialized := range []bool{false, true} {
			for range r.CompactArrayLen() {
				g.SetInitialized(r.Uuid(), r.CompactString(), readInt32s(r), initialized)
				readTagZero(r)
			}
		}
		for range r.CompactArrayLen() {
			g.SetDeleted(r.Uuid(), true)
			r.CompactString()
			readTagZero(r)
		}
	case memberRecord:
		m = &member{Member: Member{ID: k.Name}, revokeEndMs: never}
		m.RackID, m.ClientID, m.ClientHost, m.Topics = r.CompactNullableString(), r.CompactString(), r.CompactString(), readStrings(r)
		if m.internSubscription(); r.Ok() {
			g.add(m)
		}
	default:
		m.Epoch, m.previousEpoch, _ = r.Int32(), r.Int32(), r.Int8()
		m.Assigned = readPartitions(r, map[Partition]int32{}, 0)
	}
}
