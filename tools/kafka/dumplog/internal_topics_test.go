package dumplog

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/sharestate"
)

const (
	commitKey   = "\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x02"
	commitValue = "\x00\x03\x00\x00\x00\x00\x00\x00\x00\x07\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x00\x00\x09"
	one32       = "\x00\x00\x00\x01"
	one64       = "\x00\x00\x00\x00" + one32
)

var someTopicID = strings.Repeat("\xff", 16)

// The layouts are those of the message definitions in Kafka's coordinator jars.
var internalCases = []struct{ key, value, want, warning string }{
	{commitKey, commitValue, `{"version":3,"offset":7,"leaderEpoch":-1,"metadata":"","commitTimestamp":9}`, ""},
	{commitKey, commitValue + "x", `{"version":3,"offset":7,"leaderEpoch":-1,"metadata":"","commitTimestamp":9}`, "trailing bytes"},
	{"\x00\x03\x00\x01g", "\x00\x00" + one32 + "\x01\x00\x08" + one64, `{"version":0,"epoch":1,"metadataHash":1}`, ""},
	{"\x00\x06\x00\x01g", "\x00\x00" + one32 + "\x01\x05\x01x", `{"version":0,"assignmentEpoch":1}`, "unknown fields"},
	{"\x00\x04\x00\x01g", "\x00\x00\x02" + someTopicID + "\x02t" + one32 + "\x02" + one32 + "\x02\x02r\x00\x00\x00",
		`{"version":0,"topics":[{"topicId":"_____________________w","topicName":"t","numPartitions":1,"partitionMetadata":[{"partition":1,"racks":["r"]}]}]}`, ""},
	{"\x00\x05\x00\x01g\x00\x01m", "\x00\x00\x00\x00\x02c\x02h\x02\x02t\x00" + one32 + "\x00\x01\x00\x0c\x01" + one32 + "\x02\x02r\x02a\x00\x00",
		`{"version":0,"instanceId":null,"rackId":null,"clientId":"c","clientHost":"h","subscribedTopicNames":["t"],"subscribedTopicRegex":null,` +
			`"rebalanceTimeoutMs":1,"serverAssignor":null,"classicMemberMetadata":{"sessionTimeoutMs":1,"supportedProtocols":[{"name":"r","metadata":"YQ=="}]}}`, ""},
	{"\x00\x0f\x00\x01g", "\x00\x00\x01\x01\x02" + someTopicID + "\x02t\x00\x00",
		`{"version":0,"initializingTopics":[],"initializedTopics":[],"deletingTopics":[{"topicId":"_____________________w","topicName":"t"}]}`, ""},
	{"\x00\x10\x00\x01g\x00\x01.", "\x00\x00\x02\x02\xff" + one64 + one64 + "\x00",
		"{\"version\":0,\"topics\":[\"\uFFFD\"],\"metadataVersion\":1,\"timestamp\":1}", "not UTF-8"},
}

func TestInternalRecordsAreExactOrMarked(t *testing.T) {
	key, err := DecodeInternalKey(offsetsTopic, []byte(commitKey))
	require.NoError(t, err)
	assert.Equal(t, InternalRecord{Type: "OffsetCommit", JSON: `{"group":"g","topic":"t","partition":2}`}, key)
	for _, c := range internalCases {
		got, err := DecodeInternalValue(offsetsTopic, []byte(c.key), []byte(c.value))
		require.NoError(t, err, c.want)
		assert.Equal(t, c.want, got.JSON)
		assert.Equal(t, c.warning == "", got.Warning == "", c.want)
		assert.Contains(t, got.Warning, c.warning)
	}
	for _, c := range []struct{ key, value, want string }{
		{"", "", "too short"},
		{"\x00\x11", "", "record type 17 of __consumer_offsets is not known"},
		{commitKey, "\x00\x05", "version 5 of OffsetCommit is not known"},
		{commitKey, commitValue[:9], "not a valid OffsetCommit"},
		{"\x00\x07", "\x00\x00\xff\xff\xff\xff\x07", "not a valid ConsumerGroupTargetAssignmentMember"},
	} {
		_, err := DecodeInternalValue(offsetsTopic, []byte(c.key), []byte(c.value))
		assert.ErrorContains(t, err, c.want)
	}
}

func TestShareStateIsDecodedAsTheBrokerEncodesIt(t *testing.T) {
	var r logRecord
	r.Key = sharestate.EncodeKey(sharestate.Update, sharestate.Key{Group: "g", Partition: 1})
	assert.Equal(t, parsed{new(`{"type":"1","data":{"groupId":"g","topicId":"AAAAAAAAAAAAAAAAAAAAAA","partition":1}}`), new(deleted)},
		internalAsJSON(sharestate.Topic, r))

	r.Value = sharestate.EncodeValue(sharestate.Update, &sharestate.State{SnapshotEpoch: 1, LeaderEpoch: 2, Start: 3, LogEpoch: 4, Dead: 5, Unsent: 6,
		Ranges: []sharestate.Range{{First: 7, Last: 8, State: sharestate.Archived, Count: 9}}}, 2)
	got, err := DecodeInternalValue(sharestate.Topic, r.Key, r.Value)
	require.NoError(t, err)
	assert.Equal(t, InternalRecord{Type: "ShareUpdate", JSON: `{"version":0,"snapshotEpoch":1,"leaderEpoch":2,"startOffset":3,"deliveryCompleteCount":2,` +
		`"stateBatches":[{"firstOffset":7,"lastOffset":8,"deliveryState":4,"deliveryCount":9}],"barnabas":{"logEpoch":4,"dead":5,"unsent":6}}`}, got)
	for len(r.Value) > 0 {
		r.Value = r.Value[:len(r.Value)-1]
		assert.Equal(t, "Error at offset 0, skipping. not a valid ShareUpdate record", *internalAsJSON(sharestate.Topic, r).key)
	}
}

func FuzzInternalValue(f *testing.F) {
	for _, c := range internalCases {
		f.Add([]byte(c.key), []byte(c.value))
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		for _, topic := range []string{offsetsTopic, transactionsTopic, sharestate.Topic} {
			if got, err := DecodeInternalValue(topic, key, value); err == nil {
				require.True(t, json.Valid([]byte(got.JSON)), got.JSON)
			}
		}
	})
}
