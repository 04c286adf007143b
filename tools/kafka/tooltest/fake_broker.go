package tooltest

import (
	"encoding/binary"
	"io"
	"maps"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FakeBroker starts a broker that leads partition t-0 and returns its address. The test supplies
// the Produce, Fetch and ListOffsets responses.
func FakeBroker(t *testing.T, respond func(kmsg.Request) kmsg.Response) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	all := func(req kmsg.Request) kmsg.Response {
		switch req.(type) {
		case *kmsg.ApiVersionsRequest:
			resp := &kmsg.ApiVersionsResponse{}
			for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.InitProducerID} {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: 4})
			}
			return resp
		case *kmsg.InitProducerIDRequest:
			return &kmsg.InitProducerIDResponse{ProducerID: 7}
		case *kmsg.MetadataRequest:
			return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: int32(listener.Addr().(*net.TCPAddr).Port)}},
				Topics: []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{}}}}}
		}
		return respond(req)
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serveConn(conn, all)
		}
	}()
	return listener.Addr().String()
}

// ScriptedBroker starts broker 0, which is the controller and every group's coordinator, and returns its
// address. It lists the topics. respond supplies the other responses; nil stands for an empty one.
func ScriptedBroker(t *testing.T, topics func() []kmsg.MetadataResponseTopic, respond func(kmsg.Request) kmsg.Response) string {
	return scriptedBroker(t, nil, func(kmsg.Request) {}, topics, respond)
}

// CountingBroker is a ScriptedBroker whose requests may name many groups. count returns how many requests
// of an API it has received.
func CountingBroker(
	t *testing.T, topics func() []kmsg.MetadataResponseTopic, respond func(kmsg.Request) kmsg.Response,
) (address string, count func(kmsg.Key) int) {
	var counts [kmsg.MaxKey + 1]atomic.Int32
	newer := map[kmsg.Key]int16{kmsg.FindCoordinator: 4, kmsg.OffsetFetch: 8, kmsg.ListGroups: 4, kmsg.DeleteGroups: 2,
		kmsg.ShareGroupDescribe: 1, kmsg.DescribeShareGroupOffsets: 1}
	address = scriptedBroker(t, newer, func(req kmsg.Request) { counts[req.Key()].Add(1) }, topics, respond)
	return address, func(key kmsg.Key) int { return int(counts[key].Load()) }
}

func scriptedBroker(
	t *testing.T, newer map[kmsg.Key]int16, observe func(kmsg.Request),
	topics func() []kmsg.MetadataResponseTopic, respond func(kmsg.Request) kmsg.Response,
) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	port := int32(listener.Addr().(*net.TCPAddr).Port)
	versions := map[kmsg.Key]int16{kmsg.Metadata: 5, kmsg.ListOffsets: 4, kmsg.FindCoordinator: 2, kmsg.DescribeGroups: 4, kmsg.OffsetFetch: 5,
		kmsg.DeleteTopics: 3, kmsg.DeleteRecords: 1, kmsg.DescribeConfigs: 2, kmsg.DescribeLogDirs: 3, kmsg.ElectLeaders: 1, kmsg.ListPartitionReassignments: 0}
	maps.Copy(versions, newer)
	all := func(req kmsg.Request) kmsg.Response {
		observe(req)
		switch req := req.(type) {
		case *kmsg.ApiVersionsRequest:
			resp := &kmsg.ApiVersionsResponse{}
			for key, version := range versions {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
			}
			return resp
		case *kmsg.MetadataRequest:
			return &kmsg.MetadataResponse{ClusterID: new("scripted"), Brokers: []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: port}}, Topics: topics()}
		case *kmsg.FindCoordinatorRequest:
			resp := &kmsg.FindCoordinatorResponse{Host: "127.0.0.1", Port: port}
			for _, key := range req.CoordinatorKeys {
				resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{Key: key, Host: resp.Host, Port: port})
			}
			return resp
		}
		if resp := respond(req); resp != nil {
			return resp
		}
		return req.ResponseKind()
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serveConn(conn, all)
		}
	}()
	return listener.Addr().String()
}

func serveConn(conn net.Conn, respond func(kmsg.Request) kmsg.Response) {
	defer conn.Close()
	var size int32
	for binary.Read(conn, binary.BigEndian, &size) == nil {
		in := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, in.Src); err != nil {
			return
		}
		req := kmsg.RequestForKey(in.Int16())
		req.SetVersion(in.Int16())
		correlation := in.Int32()
		in.NullableString() // the client's name
		if req.IsFlexible() {
			kmsg.SkipTags(&in)
		}
		if req.ReadFrom(in.Src) != nil {
			return
		}
		resp := respond(req)
		resp.SetVersion(req.GetVersion())
		header := kbin.AppendInt32(nil, correlation)
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			header = append(header, 0) // no tags
		}
		_, _ = conn.Write(kbin.AppendBytes(nil, resp.AppendTo(header))) // the next read fails too
	}
}
