package group

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
)

// Format holds the versions of the record values that are written to the offsets topic. They depend
// on inter.broker.protocol.version, since every broker of the cluster must be able to read them.
type Format struct {
	OffsetVersion int16 // 1 if the IBP is below 2.1-IV0, 2 if below 2.1-IV1, else 3
	GroupVersion  int16 // 0 if the IBP is below 0.10.1-IV0, 1 if below 2.1-IV0, 2 if below 2.3-IV0, else 3
}

// FormatSince23 is the format of inter.broker.protocol.version 2.3 and later, which covers every
// version that this broker supports.
var FormatSince23 = Format{OffsetVersion: 3, GroupVersion: 3}

// Key versions, which distinguish offset records from group records.
const (
	offsetKeyVersion = 1
	groupKeyVersion  = 2
)

// maxValueVersion is the highest value version that can be read. It adds tagged fields, and newer
// brokers may write it.
const maxValueVersion = 4

func offsetKey(group string, tp topicref.TopicPartition) []byte {
	k := kmsg.OffsetCommitKey{Version: offsetKeyVersion, Group: group, Topic: tp.Topic, Partition: tp.Partition}
	return coordinator.Encoded(k.AppendTo(make([]byte, 0, 10+len(group)+len(tp.Topic))))
}

func groupKey(group string) []byte {
	k := kmsg.GroupMetadataKey{Version: groupKeyVersion, Group: group}
	return coordinator.Encoded(k.AppendTo(make([]byte, 0, 4+len(group))))
}

// offsetValue encodes an offset. One with its own expiry time uses version 1, the only one with
// that field.
func (f Format) offsetValue(o *offset) []byte {
	v := kmsg.OffsetCommitValue{
		Version: f.OffsetVersion, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata,
		CommitTimestamp: o.commitMs, ExpireTimestamp: o.expireMs,
	}
	if o.expireMs != NoTime {
		v.Version = 1
	}
	return coordinator.Encoded(v.AppendTo(make([]byte, 0, 40+len(o.metadata))))
}

func (f Format) groupValue(g *group, assignments map[string][]byte) []byte {
	v := kmsg.GroupMetadataValue{
		Version: f.GroupVersion, Generation: g.generation, Protocol: g.protocol, CurrentStateTimestamp: g.stateMs,
	}
	if g.protocolType != nil {
		v.ProtocolType = *g.protocolType
	}
	if g.leader != "" {
		v.Leader = &g.leader
	}
	for _, m := range g.orderedMembers {
		to := kmsg.NewGroupMetadataValueMember()
		to.MemberID, to.InstanceID, to.ClientID, to.ClientHost = m.id, m.instanceID, m.clientID, m.clientHost
		to.RebalanceTimeoutMillis, to.SessionTimeoutMillis = m.rebalanceTimeoutMs, m.sessionTimeoutMs
		if g.protocol != nil {
			to.Subscription = m.metadata(*g.protocol)
		}
		to.Assignment = assignments[m.id]
		v.Members = append(v.Members, to)
	}
	return coordinator.Encoded(v.AppendTo(nil))
}

// key is a decoded record key. It identifies an offset if it has a topic, and otherwise a group's
// metadata.
type key struct {
	group    string
	isOffset bool
	tp       topicref.TopicPartition
}

// unknownKeyError is a key of a version that this broker does not know.
type unknownKeyError int16

func (e unknownKeyError) Error() string { return fmt.Sprintf("key of unknown version %d", int16(e)) }

// readKey decodes a key. Its strings alias b, so a caller that keeps them must copy them.
func readKey(b []byte) (key, error) {
	if len(b) < 2 {
		return key{}, fmt.Errorf("key of %d bytes", len(b))
	}
	switch v := int16(binary.BigEndian.Uint16(b)); v {
	case 0, offsetKeyVersion:
		var k kmsg.OffsetCommitKey
		if err := k.UnsafeReadFrom(b); err != nil {
			return key{}, fmt.Errorf("offset commit key: %w", err)
		}
		return key{group: k.Group, isOffset: true, tp: topicref.TopicPartition{Topic: k.Topic, Partition: k.Partition}}, nil
	case groupKeyVersion:
		var k kmsg.GroupMetadataKey
		if err := k.UnsafeReadFrom(b); err != nil {
			return key{}, fmt.Errorf("group metadata key: %w", err)
		}
		return key{group: k.Group}, nil
	default:
		return key{}, unknownKeyError(v)
	}
}

func readOffset(b []byte) (offset, error) {
	if err := checkVersion(b); err != nil {
		return offset{}, err
	}
	var v kmsg.OffsetCommitValue
	if err := v.ReadFrom(b); err != nil {
		return offset{}, fmt.Errorf("offset commit value: %w", err)
	}
	o := offset{offset: v.Offset, leaderEpoch: -1, metadata: v.Metadata, commitMs: v.CommitTimestamp, expireMs: NoTime}
	if v.Version >= 3 {
		o.leaderEpoch = v.LeaderEpoch
	}
	if v.Version == 1 {
		o.expireMs = v.ExpireTimestamp
	}
	return o, nil
}

func checkVersion(b []byte) error {
	if len(b) < 2 {
		return fmt.Errorf("value of %d bytes", len(b))
	}
	if v := int16(binary.BigEndian.Uint16(b)); v < 0 || v > maxValueVersion {
		return fmt.Errorf("value of unknown version %d", v)
	}
	return nil
}

// decodeGroup decodes and checks a group's record. v then aliases b, and reuses its previous slice of
// members.
func decodeGroup(name string, b []byte, v *kmsg.GroupMetadataValue) error {
	if err := checkVersion(b); err != nil {
		return err
	}
	*v = kmsg.GroupMetadataValue{Members: v.Members[:0]}
	if err := v.UnsafeReadFrom(b); err != nil {
		return fmt.Errorf("group metadata value: %w", err)
	}
	ids, instanceIDs := map[string]bool{}, map[string]bool{}
	for i := range v.Members {
		m := &v.Members[i]
		if ids[m.MemberID] || m.InstanceID != nil && instanceIDs[*m.InstanceID] {
			return fmt.Errorf("duplicate member %q in group %q", m.MemberID, name)
		}
		ids[m.MemberID] = true
		if m.InstanceID != nil {
			instanceIDs[*m.InstanceID] = true
		}
	}
	if len(v.Members) > 0 && v.Protocol == nil {
		return fmt.Errorf("group %q has members and no protocol", name)
	}
	return nil
}

// restore gives a new group the state of its record: Stable or Empty. The members alias the record,
// and the caller sets their timers. A group without members refers to nothing in the record.
func (g *group) restore(v *kmsg.GroupMetadataValue) {
	g.state, g.stateMs, g.generation = Empty, NoTime, v.Generation
	if v.Version >= 2 {
		g.stateMs = v.CurrentStateTimestamp
	}
	if v.Protocol != nil {
		g.protocol = new(strings.Clone(*v.Protocol))
	}
	for i := range v.Members {
		from := &v.Members[i]
		m := &member{
			id: from.MemberID, instanceID: from.InstanceID, clientID: from.ClientID, clientHost: from.ClientHost,
			rebalanceTimeoutMs: from.RebalanceTimeoutMillis, sessionTimeoutMs: from.SessionTimeoutMillis, assignment: from.Assignment,
			protocols: []Protocol{{Name: *g.protocol, Metadata: from.Subscription}},
		}
		if v.Version == 0 {
			m.rebalanceTimeoutMs = m.sessionTimeoutMs
		}
		g.add(m, v.ProtocolType)
	}
	g.protocolType = nil
	if v.ProtocolType != "" {
		g.setProtocolType(v.ProtocolType)
	}
	if len(g.members) == 0 {
		return
	}
	if v.Leader != nil && g.members[*v.Leader] != nil {
		g.leader = *v.Leader // otherwise the first member leads
	}
	g.state, g.subscribed = Stable, g.subscriptions()
}
