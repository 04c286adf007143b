package consumergroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Kafka 4's record types in __consumer_offsets. A key starts with its type, a value with version 0.
const (
	groupRecord             = 3  // ConsumerGroupMetadata
	partitionsRecord        = 4  // ConsumerGroupPartitionMetadata; only Kafka 4.0 and earlier write it
	memberRecord            = 5  // ConsumerGroupMemberMetadata
	targetEpochRecord       = 6  // ConsumerGroupTargetAssignmentMetadata
	targetAssignmentRecord  = 7  // ConsumerGroupTargetAssignmentMember
	currentAssignmentRecord = 8  // ConsumerGroupCurrentMemberAssignment
	regexRecord             = 16 // ConsumerGroupRegularExpression
)

// Key identifies a record within its group.
type Key struct {
	Kind int16
	Name string // a member id or regular expression, if the kind has one
}

func (k Key) hasName() bool {
	return k.Kind == memberRecord || k.Kind == targetAssignmentRecord || k.Kind == currentAssignmentRecord || k.Kind == regexRecord
}

// Encode returns the record's key.
func (k Key) Encode(group string) []byte {
	b := kbin.AppendString(kbin.AppendInt16(nil, k.Kind), group)
	if k.hasName() {
		b = kbin.AppendString(b, k.Name)
	}
	return b
}

// DecodeKey decodes a key; ok is false if it is not the key of a consumer group's record.
func DecodeKey(b []byte) (group string, k Key, ok bool) {
	r := kbin.Reader{Src: b}
	k.Kind = r.Int16()
	if (k.Kind < groupRecord || k.Kind > currentAssignmentRecord) && k.Kind != regexRecord {
		return "", k, false
	}
	group = r.String()
	if k.hasName() {
		k.Name = r.String()
	}
	return group, k, r.Ok()
}

// encodeValue returns the record value for a key, encoded from the group's current state. It
// returns nil if the key should have no record.
func (g *Group) encodeValue(k Key) []byte {
	b, m := []byte{0, 0}, g.members[k.Name]
	switch {
	case g.cfg.Share && differsWhenShared(k):
		return g.encodeShared(k)
	case k.Kind == groupRecord:
		return appendTaggedInt64(kbin.AppendInt32(b, g.epoch), g.hash)
	case k.Kind == targetEpochRecord:
		return appendTaggedInt64(kbin.AppendInt32(b, g.targetEpoch), g.targetMs)
	case k.Kind == regexRecord && g.regexes[k.Name] != nil:
		r := g.regexes[k.Name]
		// The 0 is the metadata offset, which exists only in KRaft mode.
		b = kbin.AppendInt64(appendStrings(b, r.topics), 0)
		b = kbin.AppendInt64(b, r.changedMs)
	case k.Kind == regexRecord, k.Kind == partitionsRecord, m == nil:
		return nil
	case k.Kind == memberRecord:
		b = kbin.AppendCompactNullableString(kbin.AppendCompactNullableString(b, m.InstanceID), m.RackID)
		b = kbin.AppendCompactString(kbin.AppendCompactString(b, m.ClientID), m.ClientHost)
		b = kbin.AppendCompactString(appendStrings(b, m.Topics), m.Regex)
		b = kbin.AppendCompactNullableString(kbin.AppendInt32(b, m.RebalanceTimeoutMs), m.assignor)
		if m.Classic != nil {
			return appendTagZero(b, encodeClassic(m.Classic))
		}
	case k.Kind == targetAssignmentRecord:
		b = appendPartitions(b, m.Target, nil)
	case k.Kind == currentAssignmentRecord:
		since := func(p Partition) int32 { return m.assignedInEpoch[p] }
		b = append(kbin.AppendInt32(kbin.AppendInt32(b, m.Epoch), m.previousEpoch), byte(m.state))
		b = appendPartitions(appendPartitions(b, m.Assigned, since), m.revoking, since)
	}
	return append(b, 0) // an empty list of tagged fields
}

func encodeClassic(c *Classic) []byte {
	b := []byte{1} // 1 marks a nullable struct as present
	b = kbin.AppendCompactArrayLen(kbin.AppendInt32(b, c.SessionTimeoutMs), len(c.Protocols))
	for _, p := range c.Protocols {
		b = append(kbin.AppendCompactBytes(kbin.AppendCompactString(b, p.Name), p.Metadata), 0)
	}
	return append(b, 0)
}

func readClassic(r *kbin.Reader) *Classic {
	if r.Int8() != 1 {
		return nil
	}
	c := &Classic{SessionTimeoutMs: r.Int32()}
	for range r.CompactArrayLen() {
		c.Protocols = append(c.Protocols, Protocol{r.CompactString(), r.CompactBytes()})
		readTagZero(r)
	}
	if !r.Ok() || len(c.Protocols) == 0 {
		return nil
	}
	return c
}

func appendTagZero(b, field []byte) []byte {
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(field))), field...)
}

func appendTaggedInt64(b []byte, v int64) []byte {
	if v == 0 {
		return append(b, 0)
	}
	return appendTagZero(b, kbin.AppendInt64(nil, v))
}

func appendStrings(b []byte, list []string) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, s := range list {
		b = kbin.AppendCompactString(b, s)
	}
	return b
}

func appendPartitions(b []byte, sorted []Partition, since func(Partition) int32) []byte {
	var body []byte
	topics := 0
	for id, indexes := range ByTopic(sorted) {
		topics++
		body = kbin.AppendCompactArrayLen(append(body, id[:]...), len(indexes))
		for _, index := range indexes {
			body = kbin.AppendInt32(body, index)
		}
		if since == nil {
			body = append(body, 0)
			continue
		}
		epochs := kbin.AppendCompactArrayLen(nil, len(indexes))
		for _, index := range indexes {
			epochs = kbin.AppendInt32(epochs, since(Partition{id, index}))
		}
		body = appendTagZero(body, epochs)
	}
	return append(kbin.AppendCompactArrayLen(b, topics), body...)
}

// applyRecord applies one record. A member's metadata has to be read before its assignments.
func (g *Group) applyRecord(k Key, value []byte) error {
	r := &kbin.Reader{Src: value}
	if version := r.Int16(); version != 0 {
		return fmt.Errorf("unknown version %d", version)
	}
	m := g.members[k.Name]
	if m == nil && (k.Kind == targetAssignmentRecord || k.Kind == currentAssignmentRecord) {
		return errors.New("the member has no metadata record")
	}
	if g.cfg.Share && differsWhenShared(k) {
		g.applyShared(k, r)
		return r.Complete()
	}
	switch k.Kind {
	case groupRecord:
		g.epoch, g.hash = r.Int32(), readTaggedInt64(r)
	case targetEpochRecord:
		g.targetEpoch, g.targetMs = r.Int32(), readTaggedInt64(r)
	case regexRecord:
		topics, _ := readStrings(r), r.Int64()
		g.regexes[k.Name] = &resolvedRegex{topics: topics, changedMs: r.Int64()}
	case memberRecord:
		m = &member{Member: Member{ID: k.Name}, revokeEndMs: never}
		m.InstanceID, m.RackID = r.CompactNullableString(), r.CompactNullableString()
		m.ClientID, m.ClientHost, m.Topics = r.CompactString(), r.CompactString(), readStrings(r)
		if regex := r.CompactNullableString(); regex != nil {
			m.Regex = *regex
		}
		m.RebalanceTimeoutMs, m.assignor = r.Int32(), r.CompactNullableString()
		m.Classic = readClassic(&kbin.Reader{Src: readTagZero(r)})
		m.internSubscription()
		if r.Ok() {
			g.add(m)
		}
	case targetAssignmentRecord:
		m.Target = readPartitions(r, map[Partition]int32{}, 0)
	case currentAssignmentRecord:
		m.Epoch, m.previousEpoch, m.state = r.Int32(), r.Int32(), memberState(r.Int8())
		m.assignedInEpoch = map[Partition]int32{}
		m.Assigned = readPartitions(r, m.assignedInEpoch, max(m.Epoch, 0))
		m.revoking = readPartitions(r, m.assignedInEpoch, max(m.Epoch, 0))
		g.claimPartitions(m)
	}
	return r.Complete()
}

// readTagZero reads tagged fields and returns the one with tag 0, or nil.
func readTagZero(r *kbin.Reader) (field []byte) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		if tag, b := r.Uvarint(), r.Span(int(r.Uvarint())); tag == 0 {
			field = b
		}
	}
	return field
}

func readTaggedInt64(r *kbin.Reader) int64 {
	if b := readTagZero(r); len(b) == 8 {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

func readStrings(r *kbin.Reader) (sorted []string) {
	for range r.CompactArrayLen() {
		sorted = append(sorted, r.CompactString())
	}
	slices.Sort(sorted)
	return slices.Compact(sorted)
}

func readInt32s(r *kbin.Reader) (list []int32) {
	for range r.CompactArrayLen() {
		list = append(list, r.Int32())
	}
	return list
}

// readPartitions decodes a list of partitions, and stores their assignment epochs in since. It uses
// fallback if the record has no epochs.
func readPartitions(r *kbin.Reader, since map[Partition]int32, fallback int32) (sorted []Partition) {
	for range r.CompactArrayLen() {
		id, indexes := r.Uuid(), readInt32s(r)
		epochs := readInt32s(&kbin.Reader{Src: readTagZero(r)})
		for i, index := range indexes {
			p := Partition{id, index}
			sorted = append(sorted, p)
			since[p] = fallback
			if i < len(epochs) {
				since[p] = epochs[i]
			}
		}
	}
	slices.SortFunc(sorted, comparePartitions)
	return sorted
}
