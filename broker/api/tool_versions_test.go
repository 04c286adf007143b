package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/broker/txn"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

func TestOnlyClientsThatNegotiatePerConnectionAreOfferedKafka4Versions(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	kafka39, kafka4 := []int16{9, 0, 1, 1}, []int16{11, 1, 2, 2}
	for client, want := range map[[2]string][]int16{
		{"apache-kafka-java", "4.4.0"}: kafka4, {"kgo", "v1.21.0"}: kafka4, {"kgo", "v1.100.2"}: kafka4,
		{"kgo", "v1.20.7"}: kafka39, {"kgo", "v1.9.1"}: kafka39, {"kgo", "unknown"}: kafka39, {"renamed", "v1.22.3"}: kafka39,
	} {
		var got []int16
		req := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: client[0], ClientSoftwareVersion: client[1]}
		for _, row := range w.request(req).(*kmsg.ApiVersionsResponse).ApiKeys {
			if apis.Lookup(row.ApiKey).Later.Needs == apis.Kafka4Tools {
				got = append(got, row.MaxVersion)
			}
		}
		assert.Equal(t, want, got, client)
	}
}

func TestDescribeClusterListsFencedBrokersOnRequest(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	view := extension.Liveness{TimeoutMs: 3000, Published: map[int32]extension.LivenessReport{1: {}}, Fences: []extension.Fence{{Broker: 2}}}
	w.d.cfg.Liveness = func() *extension.Liveness { return &view }
	describe := func(version int16, include bool) (map[int32]bool, error) {
		resp := w.request(&kmsg.DescribeClusterRequest{Version: version, EndpointType: 1, IncludeFencedBrokers: include}).(*kmsg.DescribeClusterResponse)
		fenced := map[int32]bool{}
		for _, b := range resp.Brokers {
			fenced[b.NodeID] = b.IsFenced
		}
		return fenced, kerr.ErrorForCode(resp.ErrorCode)
	}
	check := func(version int16, include bool, want map[int32]bool, why string) {
		got, err := describe(version, include)
		require.NoError(t, err, why)
		assert.Equal(t, want, got, why)
	}
	both := map[int32]bool{1: false, 2: false}
	check(1, false, both, "version 1 knows no fences")
	check(2, false, map[int32]bool{1: false}, "not requested")
	check(2, true, map[int32]bool{1: false, 2: true}, "requested")
	view.Published = map[int32]extension.LivenessReport{2: {}}
	check(2, true, both, "the controller fences no broker")
	view.Published, view.Fences = nil, nil
	check(2, false, both, "without ZooKeeper")
	_, err := describe(2, true)
	assert.ErrorIs(t, err, kerr.BrokerNotAvailable)
}

func TestATransactionalIDPatternMatchesWholeIDs(t *testing.T) {
	for pattern, want := range map[string][]txn.Listed{
		"pay": {{ID: "pay"}}, "pay|pay-1": {{ID: "pay"}, {ID: "pay-1"}}, ".*?pay": {{ID: "pay"}, {ID: "repay"}}, "ay": {}, "x*": {},
		"(": nil, "a)(b": nil, strings.Repeat("a", maxPatternBytes+1): nil,
	} {
		got, err := matchingTransactions(t.Context(), []txn.Listed{{ID: "pay"}, {ID: "pay-1"}, {ID: "repay"}}, pattern)
		assert.Equal(t, want, got, pattern)
		assert.Equal(t, want == nil, err == kerr.InvalidRegularExpression, pattern)
	}
}

// hangingRemote never finishes a lookup by time.
type hangingRemote struct {
	partition.Remote
	highest int64
	late    func(partition.FoundOffset, error)
}

func (r *hangingRemote) HighestOffset(*commitlog.Log) (int64, error) { return r.highest, nil }

func (r *hangingRemote) FindTime(_ *commitlog.Log, _, _, _ int64, _ bool, done func(partition.FoundOffset, error)) {
	r.late = done
}

func TestListOffsetsVersions10And11OnATieredTopic(t *testing.T) {
	remote, tiered := &hangingRemote{}, commitlog.DefaultConfig()
	tiered.Tiered = true
	w := openWorldWith(t, 1, "", func(string) commitlog.Config { return tiered }, partition.Config{Remote: remote}, t.TempDir())
	w.leadFormatTopics(formatSetups["3.9.1"])
	list := func(version int16, timestamp int64) (int64, error) {
		req := &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, TimeoutMillis: 1, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: "plain", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp, CurrentLeaderEpoch: -1}},
		}}}
		if timestamp < 0 {
			req.TimeoutMillis = 600_000
		}
		p := w.request(req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		return p.Offset, kerr.ErrorForCode(p.ErrorCode)
	}
	pendingUpload := func(highestUploaded int64) int64 {
		remote.highest = highestUploaded
		offset, err := list(11, -6)
		require.NoError(t, err)
		return offset
	}
	assert.EqualValues(t, 0, pendingUpload(-1), "nothing was uploaded")
	log := w.replicas.Partition("plain", 0).Log()
	require.NoError(t, log.RestartFromRemote(7, 0, []byte("0\n1\n0 0\n"), new(commitlog.ProducerReplay).Snapshot()))
	assert.EqualValues(t, 7, pendingUpload(6), "everything was uploaded")
	assert.EqualValues(t, -1, pendingUpload(-1), "the uploaded segments are unknown")
	_, err := list(10, -6)
	assert.ErrorIs(t, err, kerr.UnsupportedVersion)

	_, err = list(10, 1000)
	assert.ErrorIs(t, err, kerr.RequestTimedOut)
	remote.late(partition.FoundOffset{Offset: 3}, nil) // a late result is dropped
}
