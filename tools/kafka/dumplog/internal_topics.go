package dumplog

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
)

// InternalRecord is a key or a value of one of Kafka's internal topics.
type InternalRecord struct {
	Type    string // Kafka's name of the record type
	JSON    string
	Warning string // what JSON omits; "" if it is exact
}

// IsInternalTopic reports whether DecodeInternalKey and DecodeInternalValue know a topic.
func IsInternalTopic(topic string) bool {
	return topicref.OfCoordinator(topic)
}

const (
	offsetsTopic      = topicref.Offsets
	transactionsTopic = topicref.Transactions
)

// internalType is a record type. Its key is a series of strings, except for topicId and partition.
type internalType struct {
	name       string
	key        []string
	maxVersion int16
	value      func(r *internalReader, o *object)
}

func internalTypeOf(topic string, key []byte) (internalType, error) {
	if len(key) < 2 {
		return internalType{}, errors.New("the key is too short to have a record type")
	}
	id, group, member := int16(binary.BigEndian.Uint16(key)), []string{"group"}, []string{"group", "memberId"}
	switch {
	case topic == transactionsTopic && id == 0:
		return internalType{"TransactionLog", []string{"transactionalId"}, 1, transactionValue}, nil
	case topic == topicref.ShareState && id >= 0 && int(id) < len(shareStateTypes):
		return shareStateTypes[id], nil
	case topic != offsetsTopic:
	case id >= 0 && id <= lastOffsetKey:
		return internalType{"OffsetCommit", []string{"group", "topic", "partition"}, 4, offsetValue}, nil
	case id == groupKey:
		return internalType{"GroupMetadata", group, 4, groupValue}, nil
	case id == 3:
		return internalType{"ConsumerGroupMetadata", group, 0, epochValue("epoch", "metadataHash")}, nil
	case id == 4:
		return internalType{"ConsumerGroupPartitionMetadata", group, 0, partitionMetadataValue}, nil
	case id == 5:
		return internalType{"ConsumerGroupMemberMetadata", member, 0, memberValue}, nil
	case id == 6:
		return internalType{"ConsumerGroupTargetAssignmentMetadata", group, 0, epochValue("assignmentEpoch", "assignmentTimestamp")}, nil
	case id == 7:
		return internalType{"ConsumerGroupTargetAssignmentMember", member, 0, targetAssignmentValue}, nil
	case id == 8:
		return internalType{"ConsumerGroupCurrentMemberAssignment", member, 0, currentAssignmentValue}, nil
	case id >= sharestate.FirstGroupRecord && int(id) < sharestate.FirstGroupRecord+len(shareGroupTypes):
		return shareGroupTypes[id-sharestate.FirstGroupRecord], nil
	case id == 16:
		return internalType{"ConsumerGroupRegularExpression", []string{"group", "regularExpression"}, 0, regularExpressionValue}, nil
	}
	return internalType{}, fmt.Errorf("the record type %d of %s is not known", id, topic)
}

// DecodeInternalKey decodes a key of __consumer_offsets, __transaction_state or __share_group_state.
func DecodeInternalKey(topic string, key []byte) (InternalRecord, error) {
	t, err := internalTypeOf(topic, key)
	if err != nil {
		return InternalRecord{}, err
	}
	r, o := &internalReader{Reader: kbin.Reader{Src: key[2:]}, whole: key}, &object{}
	for _, name := range t.key {
		switch name {
		case "partition":
			o.number(name, int64(r.Int32()))
		case "topicId":
			o.text(name, topicID(r.Uuid()))
		default:
			o.text(name, r.String())
		}
	}
	return r.finish(t, o)
}

// DecodeInternalValue decodes the value of such a key.
func DecodeInternalValue(topic string, key, value []byte) (InternalRecord, error) {
	t, err := internalTypeOf(topic, key)
	if err != nil {
		return InternalRecord{}, err
	}
	r, o := &internalReader{Reader: kbin.Reader{Src: value}, whole: value}, &object{}
	version := r.Int16()
	if version < 0 || version > t.maxVersion {
		return InternalRecord{}, fmt.Errorf("version %d of %s is not known", version, t.name)
	}
	t.value(r, o.number("version", int64(version)))
	return r.finish(t, o)
}

type internalReader struct {
	kbin.Reader
	whole   []byte
	invalid bool
	omitted bool // unknown tagged fields, or bytes after a known one
}

func (r *internalReader) finish(t internalType, o *object) (InternalRecord, error) {
	out := InternalRecord{Type: t.name, JSON: o.end()}
	switch {
	case r.invalid || !r.Ok():
		return InternalRecord{}, fmt.Errorf("not a valid %s record", t.name)
	case r.omitted || len(r.Src) > 0:
		out.Warning = "the record has unknown fields or trailing bytes, which are not shown"
	case strings.Count(out.JSON, "\uFFFD") > bytes.Count(r.whole, []byte("\uFFFD")):
		out.Warning = "a string is not UTF-8, and its invalid bytes are shown as \uFFFD"
	}
	return out, nil
}

// message reads the whole value by kmsg, which ignores trailing bytes.
func (r *internalReader) message(m interface {
	ReadFrom([]byte) error
	AppendTo([]byte) []byte
}) {
	r.invalid = m.ReadFrom(r.whole) != nil
	r.omitted, r.Src = len(m.AppendTo(nil)) < len(r.whole), nil
}

func (r *internalReader) unknown(tags *kmsg.Tags) { r.omitted = r.omitted || tags.Len() > 0 }

// merge adds the fields of a JSON object.
func (o *object) merge(other string) { o.WriteString("," + other[1:len(other)-1]) }

func topicID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

func offsetValue(r *internalReader, o *object) {
	var v kmsg.OffsetCommitValue
	r.message(&v)
	r.unknown(&v.UnknownTags)
	o.merge(offsetAsJSON(&v))
	if v.TopicID != [16]byte{} {
		o.text("topicId", topicID(v.TopicID))
	}
}

func groupValue(r *internalReader, o *object) {
	var v kmsg.GroupMetadataValue
	r.message(&v)
	r.unknown(&v.UnknownTags)
	for i := range v.Members {
		r.unknown(&v.Members[i].UnknownTags)
	}
	o.merge(groupAsJSON(&v))
}

func transactionValue(r *internalReader, o *object) {
	var v kmsg.TxnMetadataValue
	r.message(&v)
	r.unknown(&v.UnknownTags)
	o.number("producerId", v.ProducerID).number("producerEpoch", int64(v.ProducerEpoch)).number("transactionTimeoutMs", int64(v.TimeoutMillis))
	if _, err := kmsg.ParseTransactionState(v.State.String()); err == nil {
		o.text("transactionStatus", v.State.String())
	} else {
		o.number("transactionStatus", int64(v.State))
	}
	o.raw("transactionPartitions", array(v.Topics, func(t *kmsg.TxnMetadataValueTopic) string {
		r.unknown(&t.UnknownTags)
		return topicPartitions(t.Topic, t.Partitions)
	}))
	o.number("transactionLastUpdateTimestampMs", v.LastUpdateTimestamp).number("transactionStartTimestampMs", v.StartTimestamp)
	if v.Version >= 1 {
		o.number("previousProducerId", v.PreviousProducerID).number("nextProducerId", v.NextProducerID)
		o.number("nextProducerEpoch", int64(v.NextProducerEpoch)).number("clientTransactionVersion", int64(v.ClientTransactionVersion))
	}
}

// The records of the consumer protocol (KIP-848), which kmsg lacks. All are flexible.

// list reads an array. Each element takes at least one byte, which bounds the loop.
func (r *internalReader) list(element func() string) string {
	var elements []string
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		elements = append(elements, element())
	}
	return "[" + strings.Join(elements, ",") + "]"
}

func (r *internalReader) strings() string {
	return r.list(func() string { return quote(r.CompactString()) })
}

func (r *internalReader) int32s() string {
	return r.list(func() string { return strconv.Itoa(int(r.Int32())) })
}

// structs reads an array of structs without known tagged fields.
func (r *internalReader) structs(fields func(o *object)) string {
	return r.list(func() string {
		var o object
		fields(&o)
		r.tags(nil)
		return o.end()
	})
}

// tags reads the tagged fields, of which these records define at most tag 0.
func (r *internalReader) tags(zero func(field *internalReader)) { r.tagged(tagReaders{0: zero}) }

type tagReaders map[uint32]func(field *internalReader)

func (r *internalReader) tagged(known tagReaders) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		field := &internalReader{Reader: kbin.Reader{Src: r.Span(int(r.Uvarint()))}}
		if known[tag] == nil {
			r.omitted = true
			continue
		}
		known[tag](field)
		r.invalid, r.omitted = r.invalid || !field.Ok(), r.omitted || field.omitted || len(field.Src) > 0
	}
}

func epochValue(epoch, tagged string) func(*internalReader, *object) {
	return func(r *internalReader, o *object) {
		o.number(epoch, int64(r.Int32()))
		r.tags(func(field *internalReader) { o.number(tagged, field.Int64()) })
	}
}

func partitionMetadataValue(r *internalReader, o *object) {
	o.raw("topics", r.structs(func(o *object) {
		o.text("topicId", topicID(r.Uuid())).text("topicName", r.CompactString()).number("numPartitions", int64(r.Int32()))
		o.raw("partitionMetadata", r.structs(func(o *object) { o.number("partition", int64(r.Int32())).raw("racks", r.strings()) }))
	}))
	r.tags(nil)
}

func memberValue(r *internalReader, o *object) {
	o.maybe("instanceId", r.CompactNullableString()).maybe("rackId", r.CompactNullableString())
	o.text("clientId", r.CompactString()).text("clientHost", r.CompactString())
	o.raw("subscribedTopicNames", r.strings()).maybe("subscribedTopicRegex", r.CompactNullableString())
	o.number("rebalanceTimeoutMs", int64(r.Int32())).maybe("serverAssignor", r.CompactNullableString())
	r.tags(func(field *internalReader) {
		if field.Int8() != 1 {
			o.raw("classicMemberMetadata", "null")
			return
		}
		var classic object
		classic.number("sessionTimeoutMs", int64(field.Int32())).raw("supportedProtocols", field.structs(func(o *object) {
			o.text("name", field.CompactString()).bytes("metadata", field.CompactBytes())
		}))
		field.tags(nil)
		o.raw("classicMemberMetadata", classic.end())
	})
}

func (r *internalReader) assignment(withEpochs bool) string {
	return r.list(func() string {
		var o object
		o.text("topicId", topicID(r.Uuid())).raw("partitions", r.int32s())
		if withEpochs {
			r.tags(func(field *internalReader) { o.raw("assignmentEpochs", field.int32s()) })
		} else {
			r.tags(nil)
		}
		return o.end()
	})
}

func targetAssignmentValue(r *internalReader, o *object) {
	o.raw("topicPartitions", r.assignment(false))
	r.tags(nil)
}

func currentAssignmentValue(r *internalReader, o *object) {
	o.number("memberEpoch", int64(r.Int32())).number("previousMemberEpoch", int64(r.Int32()))
	if state := r.Int8(); state >= 0 && state <= 2 {
		o.text("state", []string{"STABLE", "UNREVOKED_PARTITIONS", "UNRELEASED_PARTITIONS"}[state])
	} else {
		o.number("state", int64(state))
	}
	o.raw("assignedPartitions", r.assignment(true)).raw("partitionsPendingRevocation", r.assignment(true))
	r.tags(nil)
}

func regularExpressionValue(r *internalReader, o *object) {
	o.raw("topics", r.strings()).number("metadataVersion", r.Int64()).number("timestamp", r.Int64())
	r.tags(nil)
}
