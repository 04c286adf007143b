package group

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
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

func offsetKey(group string, tp TopicPartition) []byte {
	k := kmsg.OffsetCommitKey{Version: offsetKeyVersion, Group: group, Topic: tp.Topic, Partition: tp.Partition}
	return k.AppendTo(make([]byte, 0, 10+len(group)+len(tp.Topic)))
}

func groupKey(group string) []byte {
	k := kmsg.GroupMetadataKey{Version: groupKeyVersion, Group: group}
	return k.AppendTo(nil)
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
	return v.AppendTo(make([]byte, 0, 40+len(o.metadata)))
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
	return v.AppendTo(nil)
}

// key is a decoded record key. It identifies an offset if it has a topic, and otherwise a group's
// metadata.
type key struct {
	group    string
	isOffset bool
	tp       TopicPartition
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
		return key{group: k.Group, isOffset: true, tp: TopicPartition{k.Topic, k.Partition}}, nil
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

// readGroup decodes a group with its members, in state Stable or Empty. The result aliases b. The
// caller sets the members' timers.
func readGroup(name string, b []byte) (*group, error) {
	if err := checkVersion(b); err != nil {
		return nil, err
	}
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(b); err != nil {
		return nil, fmt.Errorf("group metadata value: %w", err)
	}
	g := newGroup(name, NoTime)
	if v.Version >= 2 {
		g.stateMs = v.CurrentStateTimestamp
	}
	g.generation = v.Generation
	for i := range v.Members {
		from := &v.Members[i]
		m := &member{
			id: from.MemberID, instanceID: from.InstanceID, clientID: from.ClientID, clientHost: from.ClientHost,
			rebalanceTimeoutMs: from.RebalanceTimeoutMillis, sessionTimeoutMs: from.SessionTimeoutMillis, assignment: from.Assignment,
		}
		if v.Version == 0 {
			m.rebalanceTimeoutMs = m.sessionTimeoutMs
		}
		if v.Protocol != nil {
			m.protocols = []Protocol{{Name: *v.Protocol, Metadata: from.Subscription}}
		}
		if g.members[m.id] != nil || m.isStatic() && g.staticMemberIDs[*m.instanceID] != "" {
			return nil, fmt.Errorf("duplicate member %q in group %q", m.id, name)
		}
		g.add(m, v.ProtocolType)
	}
	g.protocolType = nil
	if v.ProtocolType != "" {
		g.protocolType = &v.ProtocolType
	}
	g.protocol, g.leader = v.Protocol, ""
	if v.Leader != nil && g.members[*v.Leader] != nil {
		g.leader = *v.Leader
	} else if len(g.orderedMembers) > 0 {
		g.leader = g.orderedMembers[0].id
	}
	if len(g.members) > 0 {
		if g.protocol == nil {
			return nil, fmt.Errorf("group %q has members and no protocol", name)
		}
		g.state = Stable
	}
	g.subscribed = g.subscriptions()
	return g, nil
}
