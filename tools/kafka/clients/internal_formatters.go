package clients

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/dumplog"
)

// internalFormatter prints some types of the records of an internal topic, and skips the others.
type internalFormatter struct {
	topic               string
	firstType, lastType uint16 // the first two bytes of a key
	format              func(topic string, r *kgo.Record) (string, error)
}

const (
	lastOffsetType = 1
	groupType      = 2
	anyType        = 1<<16 - 1
)

// internalFormatters are Kafka's, by class. The nested classes print lines of text. The newer ones
// print JSON, and as in Kafka, no line separator follows.
var internalFormatters = map[string]*internalFormatter{
	"GroupMetadataManager$OffsetsMessageFormatter":       {topicref.Offsets, 0, lastOffsetType, offsetAsText},
	"GroupMetadataManager$GroupMetadataMessageFormatter": {topicref.Offsets, groupType, groupType, groupAsText},
	"TransactionLog$TransactionLogMessageFormatter":      {topicref.Transactions, 0, 0, transactionAsText},

	"OffsetsMessageFormatter":         {topicref.Offsets, 0, lastOffsetType, asJSON("version", decodedValue)},
	"GroupMetadataMessageFormatter":   {topicref.Offsets, groupType, groupType, asJSON("version", groupValue)},
	"TransactionLogMessageFormatter":  {topicref.Transactions, 0, 0, asJSON("version", transactionValue)},
	"ShareGroupMessageFormatter":      {topicref.Offsets, sharestate.FirstGroupRecord, sharestate.LastGroupRecord, asJSON("type", decodedValue)},
	"ShareGroupStateMessageFormatter": {topicref.ShareState, 0, anyType, asJSON("type", decodedValue)},
}

func (f *internalFormatter) line(r *kgo.Record) ([]byte, error) {
	if len(r.Key) < 2 || binary.BigEndian.Uint16(r.Key) < f.firstType || binary.BigEndian.Uint16(r.Key) > f.lastType {
		return nil, nil
	}
	text, err := f.format(f.topic, r)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the record at offset %d of %s-%d: %w", r.Offset, r.Topic, r.Partition, err)
	}
	return []byte(text), nil
}

// asJSON returns a format that calls a key's first field typeField. fields returns those of a value.
func asJSON(typeField string, fields func(topic string, r *kgo.Record) (string, error)) func(string, *kgo.Record) (string, error) {
	return func(topic string, r *kgo.Record) (string, error) {
		key, err := dumplog.DecodeInternalKey(topic, r.Key)
		if err != nil {
			return "", err
		}
		value := "null"
		if r.Value != nil {
			data, err := fields(topic, r)
			if err != nil {
				return "", err
			}
			value = fmt.Sprintf(`{"version":%d,"data":%s}`, binary.BigEndian.Uint16(r.Value), data)
		}
		return fmt.Sprintf(`{"key":{"%s":%d,"data":%s},"value":%s}`, typeField, binary.BigEndian.Uint16(r.Key), key.JSON, value), nil
	}
}

func decodedValue(topic string, r *kgo.Record) (string, error) {
	value, err := dumplog.DecodeInternalValue(topic, r.Key, r.Value)
	_, fields, _ := strings.Cut(value.JSON, ",") // the first one is the version
	return "{" + fields, err
}

// inVersion leaves a field out of JSON if the record's version lacks it.
func inVersion(has bool, value any) json.RawMessage {
	if !has {
		return nil
	}
	return json.RawMessage(cli.PlainJSON(value))
}

// groupValue leaves subscriptions and assignments as bytes, unlike kafka-dump-log.
func groupValue(_ string, r *kgo.Record) (string, error) {
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(r.Value); err != nil {
		return "", err
	}
	type member struct {
		MemberID         string          `json:"memberId"`
		InstanceID       json.RawMessage `json:"groupInstanceId,omitempty"`
		ClientID         string          `json:"clientId"`
		ClientHost       string          `json:"clientHost"`
		RebalanceTimeout json.RawMessage `json:"rebalanceTimeout,omitempty"`
		SessionTimeout   int32           `json:"sessionTimeout"`
		Subscription     []byte          `json:"subscription"`
		Assignment       []byte          `json:"assignment"`
	}
	members := []member{}
	for _, m := range v.Members {
		members = append(members, member{m.MemberID, inVersion(v.Version >= 3, m.InstanceID), m.ClientID, m.ClientHost,
			inVersion(v.Version >= 1, m.RebalanceTimeoutMillis), m.SessionTimeoutMillis, append([]byte{}, m.Subscription...), append([]byte{}, m.Assignment...)})
	}
	return string(cli.PlainJSON(struct {
		ProtocolType string          `json:"protocolType"`
		Generation   int32           `json:"generation"`
		Protocol     *string         `json:"protocol"`
		Leader       *string         `json:"leader"`
		Timestamp    json.RawMessage `json:"currentStateTimestamp,omitempty"`
		Members      []member        `json:"members"`
	}{v.ProtocolType, v.Generation, v.Protocol, v.Leader, inVersion(v.Version >= 2, v.CurrentStateTimestamp), members})), nil
}

func transactionValue(_ string, r *kgo.Record) (string, error) {
	var v kmsg.TxnMetadataValue
	if err := v.ReadFrom(r.Value); err != nil {
		return "", err
	}
	type topic struct {
		Topic      string  `json:"topic"`
		Partitions []int32 `json:"partitionIds"`
	}
	var topics []topic // null in the state Empty
	if v.State != kmsg.TransactionStateEmpty {
		topics = []topic{}
	}
	for _, t := range v.Topics {
		topics = append(topics, topic{t.Topic, t.Partitions})
	}
	return string(cli.PlainJSON(struct {
		ProducerID    int64   `json:"producerId"`
		ProducerEpoch int16   `json:"producerEpoch"`
		Timeout       int32   `json:"transactionTimeoutMs"`
		Status        int8    `json:"transactionStatus"`
		Topics        []topic `json:"transactionPartitions"`
		LastUpdate    int64   `json:"transactionLastUpdateTimestampMs"`
		Start         int64   `json:"transactionStartTimestampMs"`
	}{v.ProducerID, v.ProducerEpoch, v.TimeoutMillis, int8(v.State), topics, v.LastUpdateTimestamp, v.StartTimestamp})), nil
}

const tombstoneText = "::NULL\n"

func offsetAsText(_ string, r *kgo.Record) (string, error) {
	var key kmsg.OffsetCommitKey
	if err := key.ReadFrom(r.Key); err != nil {
		return "", err
	}
	name := fmt.Sprintf("[%s,%s,%d]", key.Group, key.Topic, key.Partition)
	if r.Value == nil {
		return name + tombstoneText, nil
	}
	var v kmsg.OffsetCommitValue
	if err := v.ReadFrom(r.Value); err != nil {
		return "", err
	}
	epoch, expires := "Optional.empty", "None"
	if v.Version >= 3 && v.LeaderEpoch != -1 {
		epoch = fmt.Sprintf("Optional[%d]", v.LeaderEpoch)
	}
	if v.Version == 1 && v.ExpireTimestamp != -1 {
		expires = fmt.Sprintf("Some(%d)", v.ExpireTimestamp)
	}
	return fmt.Sprintf("%s::OffsetAndMetadata(offset=%d, leaderEpoch=%s, metadata=%s, commitTimestamp=%d, expireTimestamp=%s)\n",
		name, v.Offset, epoch, v.Metadata, v.CommitTimestamp, expires), nil
}

func scalaOption(text *string) string {
	if text == nil {
		return "None"
	}
	return "Some(" + *text + ")"
}

func groupAsText(_ string, r *kgo.Record) (string, error) {
	var key kmsg.GroupMetadataKey
	if err := key.ReadFrom(r.Key); err != nil {
		return "", err
	}
	if r.Value == nil {
		return key.Group + tombstoneText, nil
	}
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(r.Value); err != nil {
		return "", err
	}
	state, protocol, protocolType := "Empty", "null", "None"
	if v.Protocol != nil {
		protocol = *v.Protocol
	}
	if v.ProtocolType != "" {
		protocolType = scalaOption(&v.ProtocolType)
	}
	var members []string
	for _, m := range v.Members {
		state = "Stable"
		if v.Version == 0 {
			m.RebalanceTimeoutMillis = m.SessionTimeoutMillis
		}
		members = append(members, fmt.Sprintf("%[1]s -> MemberMetadata(memberId=%[1]s, groupInstanceId=%s, clientId=%s, clientHost=%s, "+
			"sessionTimeoutMs=%d, rebalanceTimeoutMs=%d, supportedProtocols=List(%s))",
			m.MemberID, scalaOption(m.InstanceID), m.ClientID, m.ClientHost, m.SessionTimeoutMillis, m.RebalanceTimeoutMillis, protocol))
	}
	return fmt.Sprintf("%[1]s::GroupMetadata(groupId=%[1]s, generation=%d, protocolType=%s, currentState=%s, members=HashMap(%s))\n",
		key.Group, v.Generation, protocolType, state, strings.Join(members, ", ")), nil
}

func transactionAsText(_ string, r *kgo.Record) (string, error) {
	var key kmsg.TxnMetadataKey
	if err := key.ReadFrom(r.Key); err != nil {
		return "", err
	}
	if r.Value == nil {
		return key.TransactionalID + tombstoneText, nil
	}
	var v kmsg.TxnMetadataValue
	if err := v.ReadFrom(r.Value); err != nil {
		return "", err
	}
	var partitions []string
	for _, t := range v.Topics {
		for _, id := range t.Partitions {
			partitions = append(partitions, fmt.Sprintf("%s-%d", t.Topic, id))
		}
	}
	return fmt.Sprintf("%[1]s::TransactionMetadata(transactionalId=%[1]s, producerId=%d, producerEpoch=%d, txnTimeoutMs=%d, state=%s, "+
		"pendingState=None, topicPartitions=HashSet(%s), txnStartTimestamp=%d, txnLastUpdateTimestamp=%d)\n", key.TransactionalID,
		v.ProducerID, v.ProducerEpoch, v.TimeoutMillis, v.State, strings.Join(partitions, ", "), v.StartTimestamp, v.LastUpdateTimestamp), nil
}
