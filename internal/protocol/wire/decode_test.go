package wire

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryRequestOfEveryVersionDecodesToWhatWasEncoded(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	for _, api := range allAPIs {
		for version := api.Min; version <= api.Max; version++ {
			for range 200 {
				h := Header{Key: api.Key, Version: version}
				body := asKafkaWrites(h, randomRequest(rnd, api.Key, version).AppendTo(nil))
				req, err := everything.DecodeRequest(h, body)
				require.NoError(t, err, "%s version %d", api.Name, version)
				require.Equal(t, body, asKafkaWrites(h, req.AppendTo(nil)), "%s version %d", api.Name, version)
			}
		}
	}
}

// asKafkaWrites reorders the fields of StopReplica v4, the only request that kmsg encodes in
// another order than Kafka.
func asKafkaWrites(h Header, body []byte) []byte {
	if h.Key != keyStopReplica || h.Version < 4 {
		return body
	}
	mended := append([]byte(nil), body...)
	mended[4] = body[8]
	copy(mended[5:9], body[4:8])
	return mended
}

// A Kafka 3.9 controller writes its KRaft flag before its epoch. The body is what Kafka sent for
// controller id 7 and controller epoch 2.
func TestStopReplicaIsReadAsKafkaWritesIt(t *testing.T) {
	body := []byte{0, 0, 0, 7, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 9, 1, 0}
	req, err := everything.DecodeRequest(Header{Key: keyStopReplica, Version: 4}, body)
	require.NoError(t, err)
	got := req.(*kmsg.StopReplicaRequest)
	require.Equal(t, []any{int32(7), int32(2), false, int64(9)}, []any{got.ControllerID, got.ControllerEpoch, got.IsKRaftController, got.BrokerEpoch})
}

func TestTruncatedBodiesAreRefusedAndTrailingBytesIgnored(t *testing.T) {
	rnd := rand.New(rand.NewPCG(2, 1))
	for _, api := range allAPIs {
		for version := api.Min; version <= api.Max; version++ {
			h := Header{Key: api.Key, Version: version}
			body := randomRequest(rnd, api.Key, version).AppendTo(nil)
			for cut := range body {
				_, err := everything.DecodeRequest(h, body[:cut])
				require.ErrorIs(t, err, ErrMalformed, "%s version %d, %d of %d bytes", api.Name, version, cut, len(body))
			}
			whole, err := everything.DecodeRequest(h, asKafkaWrites(h, body))
			require.NoError(t, err, "%s version %d", api.Name, version)
			longer, err := everything.DecodeRequest(h, append(asKafkaWrites(h, body), 0))
			require.NoError(t, err, "%s version %d, a byte more", api.Name, version)
			require.Equal(t, whole, longer, "%s version %d, a byte more", api.Name, version)
		}
	}
}

func TestEveryLayoutIsThatOfKmsg(t *testing.T) {
	for key := range parsedLayouts {
		rnd := rand.New(rand.NewPCG(3, uint64(key)))
		req := kmsg.RequestForKey(key)
		for version := range req.MaxVersion() + 1 {
			for range 20 {
				filled := randomRequest(rnd, key, version)
				body := filled.AppendTo(nil)
				request, err := inspect(key, version, filled.IsFlexible(), body)
				require.NoError(t, err, "%s version %d", kmsg.NameForKey(key), version)
				require.Len(t, request, len(body), "%s version %d", kmsg.NameForKey(key), version)
			}
		}
	}
}

func TestVersionsThatAreNotServedAreRefused(t *testing.T) {
	for _, h := range []Header{{Key: 0, Version: 12}, {Key: 1, Version: 18}, {Key: 3, Version: -1}, {Key: 999}, {Key: -1}} {
		_, err := everything.DecodeRequest(h, make([]byte, 100))
		var unsupported *UnsupportedError
		require.ErrorAs(t, err, &unsupported)
		require.Equal(t, UnsupportedError{Key: h.Key, Version: h.Version}, *unsupported)
	}
}

// For these requests, kmsg would trust the array counts and allocate over 100 times the body's
// size.
func TestHugeArrayCountsAllocateLittle(t *testing.T) {
	const size = 64 << 10
	for _, fillByte := range []byte{0x00, 0x01, 0x02, 0x7f} {
		for _, api := range allAPIs {
			for version := api.Min; version <= api.Max; version++ {
				for _, start := range prefixesEndingInArrays(api.Key, version) {
					body := make([]byte, size)
					for i := range body {
						body[i] = fillByte
					}
					copy(body, start)
					name := fmt.Sprintf("%s version %d filled with %#x", api.Name, version, fillByte)
					var err error
					took := allocated(func() { _, err = everything.DecodeRequest(Header{Key: api.Key, Version: version}, body) })
					if err != nil {
						require.Less(t, took, int64(baseAllocationLimit), name)
					} else {
						require.Less(t, took, int64(maxAmplification*size+baseAllocationLimit), name)
					}
				}
			}
		}
	}
}

// prefixesEndingInArrays returns prefixes of a real request that each end inside one of its arrays,
// so that filler appended to them is decoded as endless elements.
func prefixesEndingInArrays(key, version int16) [][]byte {
	rnd := rand.New(rand.NewPCG(uint64(key), uint64(version)))
	body := randomRequest(rnd, key, version).AppendTo(nil)
	starts := [][]byte{nil}
	for i := 1; i < len(body); i += 1 + len(body)/3 {
		starts = append(starts, body[:i])
		starts = append(starts, append(body[:i:i], 0, 0x0f, 0, 0), append(body[:i:i], 0x80, 0x80, 0x3c))
	}
	return starts
}

// DecodeRequest's memory limit holds only if the inspection never underestimates what decoding
// allocates.
func TestDecodingAllocatesNoMoreThanWasEstimated(t *testing.T) {
	rnd := rand.New(rand.NewPCG(6, 1))
	for key, layout := range parsedLayouts {
		for version := range kmsg.RequestForKey(key).MaxVersion() + 1 {
			req := bigRequest(rnd, key, version, 30)
			body := req.AppendTo(nil)
			in := bodyInspector{version: version, flexible: req.IsFlexible(), src: body}
			require.NoError(t, in.checkItems(layout))
			into := kmsg.RequestForKey(key)
			into.SetVersion(version)
			took := allocated(func() { _ = into.ReadFrom(body) })
			// The tolerance is needed because the allocator rounds sizes up, and because every
			// array is allocated twice under the race detector.
			require.LessOrEqual(t, took, int64(2*in.cost+in.cost/4+8<<10), "%s version %d, %d bytes", kmsg.NameForKey(key), version, len(body))
		}
	}
}

func allocated(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

func TestTooManyTinyElementsAreRefused(t *testing.T) {
	const topics = 1 << 20
	// A null transactional id, then zeros for acks and the timeout.
	body := append([]byte{0}, make([]byte, 6)...)
	body = append(body, 0x81, 0x80, 0x40) // 2^20 topics
	for range topics {
		body = append(body, 1, 1, 0) // a topic with an empty name and no partitions
	}
	body = append(body, 0)
	_, err := everything.DecodeRequest(Header{Key: 0, Version: 9}, body)
	require.ErrorIs(t, err, ErrMalformed)
	require.ErrorContains(t, err, "would become")
}

func TestTheEntriesOfAClientsRequestAreLimitedByTheirCount(t *testing.T) {
	check := func(req kmsg.Request) error {
		_, err := inspect(req.Key(), req.GetVersion(), req.IsFlexible(), req.AppendTo(nil))
		return err
	}
	groups, numbers := slices.Repeat([]string{"group"}, maxNamedEntries+1), make([]int32, maxOtherEntries+1)
	require.NoError(t, check(&kmsg.DescribeGroupsRequest{Groups: groups[1:]}))
	require.EqualError(t, check(&kmsg.DescribeGroupsRequest{Groups: groups}), "it names 1000001 topics, groups or other items, and the limit is 1000000")

	producers := func(second []int32) kmsg.Request {
		return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "a", Partitions: numbers[:10]}, {Topic: "b", Partitions: second}}}
	}
	require.NoError(t, check(producers(numbers[11:])))
	require.EqualError(t, check(producers(numbers[10:])), "it has 2000001 partitions or other entries, and the limit is 2000000")

	require.NoError(t, check(&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "a", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: numbers}}},
	}}), "replicas are not entries")
	require.NoError(t, check(&kmsg.StopReplicaRequest{Version: 1, Topics: []kmsg.StopReplicaRequestTopic{{Topic: "a", Partitions: numbers}}}))
}

func TestArraysOfShortNamesAreAccepted(t *testing.T) {
	req := kmsg.NewPtrMetadataRequest()
	for i := range 20_000 {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(fmt.Sprintf("%03x", i%4096))
		req.Topics = append(req.Topics, topic)
	}
	for version := range int16(10) {
		req.Version = version
		_, err := everything.DecodeRequest(Header{Key: 3, Version: version}, req.AppendTo(nil))
		require.NoError(t, err, "version %d", version)
	}
}

func FuzzDecodeRequest(f *testing.F) {
	rnd := rand.New(rand.NewPCG(4, 1))
	for _, api := range allAPIs {
		for version := api.Min; version <= api.Max; version++ {
			f.Add(api.Key, version, asKafkaWrites(Header{Key: api.Key, Version: version}, randomRequest(rnd, api.Key, version).AppendTo(nil)))
		}
	}
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		h := Header{Key: key, Version: version}
		req, err := everything.DecodeRequest(h, body)
		if err != nil {
			var unsupported *UnsupportedError
			if !errors.Is(err, ErrMalformed) && !errors.As(err, &unsupported) {
				t.Fatalf("an error of no kind: %v", err)
			}
			if api, unserved := everything.served(h); unserved == nil {
				if _, unfit := inspect(key, version, version >= api.FirstFlexible(), body); unfit == nil {
					t.Fatalf("kmsg refuses what was found well-formed: %v", err)
				}
			}
			return
		}
		again, err := everything.DecodeRequest(h, asKafkaWrites(h, req.AppendTo(nil)))
		if err != nil {
			t.Fatalf("cannot decode its own encoding: %v", err)
		}
		if string(again.AppendTo(nil)) != string(req.AppendTo(nil)) {
			t.Fatal("two encodings of one request")
		}
	})
}

// Private tagged fields carry commands, and handlers read them after the frame is back in its pool.
func TestUnknownTaggedFieldsDoNotAliasTheBody(t *testing.T) {
	for _, api := range allAPIs {
		if api.Max < api.FirstFlexible() {
			continue
		}
		h, sent := Header{Key: api.Key, Version: api.Max}, kmsg.RequestForKey(api.Key)
		sent.SetVersion(api.Max)
		tagsOf := func(req kmsg.Request) *kmsg.Tags {
			return reflect.ValueOf(req).Elem().FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags)
		}
		tagsOf(sent).Set(10_000, []byte("keep"))
		body := asKafkaWrites(h, sent.AppendTo(nil))
		got, err := everything.DecodeRequest(h, body)
		require.NoError(t, err, api.Name)
		clear(body)
		require.Equal(t, tagsOf(sent), tagsOf(got), api.Name)
	}
}
