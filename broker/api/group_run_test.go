package api

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/wire"
)

// Group behaviour depends on the order of several clients' requests, and on generated member ids.
// So these goldens are transcripts of scripts, with the ids replaced by names. TestRecordGroupPlays
// records them from Apache Kafka 3.9.1, and the other tests require the same from this broker.

// scriptTarget is the broker that a script runs against.
type scriptTarget interface {
	// request sends a request on the client's own connection, without waiting for the response.
	request(client string, req kmsg.Request) <-chan kmsg.Response
}

// countsAsWaitingAfter is how long a live broker must leave a request without a response for it to
// count as waiting.
const countsAsWaitingAfter = 500 * time.Millisecond

// groupRun is one run of a script, with its transcript.
type groupRun struct {
	t       *testing.T
	on      scriptTarget
	settle  time.Duration // time after which a waiting request has surely arrived
	text    strings.Builder
	names   map[string]string // the name that replaces each generated member id
	waiting map[string]<-chan kmsg.Response
}

func newGroupRun(t *testing.T, on scriptTarget, settle time.Duration) *groupRun {
	return &groupRun{t: t, on: on, settle: settle, names: map[string]string{}, waiting: map[string]<-chan kmsg.Response{}}
}

// request sends a request and waits for the response.
func (p *groupRun) request(client string, version int16, req kmsg.Request) kmsg.Response {
	p.send(client, version, req)
	return p.await(client)
}

// send sends a request whose response await collects later.
func (p *groupRun) send(client string, version int16, req kmsg.Request) {
	req.SetVersion(version)
	p.note("> "+client, req.Key(), version, req)
	answer := p.on.request(client, req)
	p.waiting[client] = answer
	if p.settle == 0 {
		return
	}
	select {
	case resp := <-answer:
		kept := make(chan kmsg.Response, 1)
		kept <- resp
		p.waiting[client] = kept
	case <-time.After(p.settle):
	}
}

func (p *groupRun) await(client string) kmsg.Response {
	select {
	case resp := <-p.waiting[client]:
		delete(p.waiting, client)
		if resp == nil {
			p.text.WriteString("< " + client + " closed\n")
			return nil
		}
		p.note("< "+client, resp.Key(), resp.GetVersion(), withSortedLists(resp))
		return resp
	case <-time.After(time.Minute):
		p.t.Fatalf("%s gets no response after\n%s", client, p.text.String())
		return nil
	}
}

var generatedMemberID = regexp.MustCompile(`[a-zA-Z0-9._]+-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

var port = regexp.MustCompile(`"Port":[1-9][0-9]*`)

func (p *groupRun) note(who string, key, version int16, message any) {
	b, err := json.Marshal(message)
	require.NoError(p.t, err)
	text := generatedMemberID.ReplaceAllStringFunc(string(b), func(id string) string {
		if p.names[id] == "" {
			p.names[id] = fmt.Sprintf("<id %d of %s>", len(p.names)+1, id[:len(id)-37])
		}
		return p.names[id]
	})
	text = port.ReplaceAllString(text, `"Port":1`)
	fmt.Fprintf(&p.text, "%s %s v%d %s\n", who, kmsg.NameForKey(key), version, text)
}

// heading adds a heading to the transcript.
func (p *groupRun) heading(what string) { p.text.WriteString("\n# " + what + "\n") }

// withSortedLists sorts the lists of a response that Kafka returns in hash order.
func withSortedLists(resp kmsg.Response) kmsg.Response {
	switch r := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		sortBy(r.Topics, func(t kmsg.OffsetCommitResponseTopic) string { return t.Topic })
		for i := range r.Topics {
			sortBy(r.Topics[i].Partitions, func(p kmsg.OffsetCommitResponseTopicPartition) int32 { return p.Partition })
		}
	case *kmsg.OffsetFetchResponse:
		sortBy(r.Topics, func(t kmsg.OffsetFetchResponseTopic) string { return t.Topic })
		for i := range r.Topics {
			sortBy(r.Topics[i].Partitions, func(p kmsg.OffsetFetchResponseTopicPartition) int32 { return p.Partition })
		}
		for _, g := range r.Groups {
			sortBy(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) string { return t.Topic })
			for i := range g.Topics {
				sortBy(g.Topics[i].Partitions, func(p kmsg.OffsetFetchResponseGroupTopicPartition) int32 { return p.Partition })
			}
		}
	case *kmsg.OffsetDeleteResponse:
		sortBy(r.Topics, func(t kmsg.OffsetDeleteResponseTopic) string { return t.Topic })
		for i := range r.Topics {
			sortBy(r.Topics[i].Partitions, func(p kmsg.OffsetDeleteResponseTopicPartition) int32 { return p.Partition })
		}
	case *kmsg.ListGroupsResponse:
		// Drop the groups of other scripts.
		r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !strings.HasPrefix(g.Group, "listed") })
		sortBy(r.Groups, func(g kmsg.ListGroupsResponseGroup) string { return g.Group })
	case *kmsg.JoinGroupResponse:
		sortBy(r.Members, func(m kmsg.JoinGroupResponseMember) string { return string(m.ProtocolMetadata) })
	case *kmsg.DescribeGroupsResponse:
		for i := range r.Groups {
			sortBy(r.Groups[i].Members, func(m kmsg.DescribeGroupsResponseGroupMember) string { return m.ClientID })
		}
	case *kmsg.DeleteGroupsResponse:
		sortBy(r.Groups, func(g kmsg.DeleteGroupsResponseGroup) string { return g.Group })
	}
	return resp
}

// tcpTarget sends requests to a broker over TCP, with a separate connection for each client.
type tcpTarget struct {
	t     *testing.T
	addr  string
	conns map[string]net.Conn
}

func (n *tcpTarget) request(client string, req kmsg.Request) <-chan kmsg.Response {
	answer := make(chan kmsg.Response, 1)
	conn := n.conns[client]
	if conn == nil {
		var err error
		conn, err = net.Dial("tcp", n.addr)
		require.NoError(n.t, err)
		n.conns[client] = conn
		n.t.Cleanup(func() { conn.Close() })
	}
	f := kmsg.NewRequestFormatter(kmsg.FormatterClientID(client))
	_, err := conn.Write(f.AppendRequest(nil, req, goldenCorrelation))
	require.NoError(n.t, err)
	go func() {
		var size [4]byte
		if _, err := io.ReadFull(conn, size[:]); err != nil {
			// No lock is needed, because the script is blocked waiting for this response.
			delete(n.conns, client)
			answer <- nil
			return
		}
		response := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(conn, response); err != nil {
			answer <- nil
			return
		}
		answer <- decodeResponse(n.t, req.Key(), req.GetVersion(), response)
	}()
	return answer
}

// inProcess sends requests directly to a test broker's Dispatcher.
type inProcess struct{ w *world }

func (i inProcess) request(client string, req kmsg.Request) <-chan kmsg.Response {
	answer := make(chan kmsg.Response, 1)
	sink := &outcomeSink{t: i.w.t, done: make(chan outcome, 1)}
	f := kmsg.NewRequestFormatter(kmsg.FormatterClientID(client))
	i.w.d.Handle(wire.NewRequest(i.w.conns["PLAINTEXT"], f.AppendRequest(nil, req, goldenCorrelation)[4:], time.Now(), sink))
	go func() {
		o := <-sink.done
		if o.closed != nil {
			answer <- nil
			return
		}
		answer <- decodeResponse(i.w.t, req.Key(), req.GetVersion(), o.response)
	}()
	return answer
}

const transcriptDir = "testdata/groups"

func transcriptFile(name string) string { return filepath.Join(transcriptDir, name+".txt") }

// TestRecordGroupPlays records the scripts' transcripts from Apache Kafka 3.9.1. Run it by hand:
//
//	go test ./broker/api -run TestRecordGroupPlays -record
func TestRecordGroupPlays(t *testing.T) {
	if !*recordFlag {
		t.Skip("only with -record")
	}
	addr := startKafkaForScripts(t)
	require.NoError(t, os.MkdirAll(transcriptDir, 0o755))
	for _, name := range groupScriptNames() {
		p := newGroupRun(t, &tcpTarget{t: t, addr: addr, conns: map[string]net.Conn{}}, countsAsWaitingAfter)
		groupScripts[name](p)
		text := "# Performed by Apache Kafka 3.9.1 (ZooKeeper mode). Written by TestRecordGroupPlays.\n" + p.text.String()
		require.NoError(t, os.WriteFile(transcriptFile(name), []byte(text), 0o644))
	}
}

// The group scripts run against a Dispatcher.
func TestGroupResponsesMatchKafka(t *testing.T) {
	for _, name := range groupScriptNames() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1, readCluster(t))
			w.addOffsetsTopic()
			p := newGroupRun(t, inProcess{w}, 0)
			groupScripts[name](p)
			compareTranscript(t, name, p)
		})
	}
}

func compareTranscript(t *testing.T, name string, p *groupRun) {
	b, err := os.ReadFile(transcriptFile(name))
	require.NoError(t, err)
	_, want, _ := strings.Cut(string(b), "\n")
	wants, gots := strings.Split(want, "\n"), strings.Split(p.text.String(), "\n")
	for i := range min(len(wants), len(gots)) {
		before := strings.Join(wants[max(i-3, 0):i], "\n")
		if isDeliberateDifference(wants[i], gots[i]) {
			continue
		}
		if wants[i] != gots[i] {
			t.Fatalf("after\n%s\nKafka: %s\nhere:  %s", before, wants[i], gots[i])
		}
	}
	require.Len(t, gots, len(wants))
}

// addOffsetsTopic adds an offsets topic with 50 partitions to the metadata.
func (w *world) addOffsetsTopic() {
	partitions := make([][]int32, 50)
	for i := range partitions {
		partitions[i] = []int32{1}
	}
	w.applyUpdate(readCluster(w.t), topicState(offsetsTopic, [16]byte{9}, partitions))
	require.Len(w.t, w.cache.Load().Topic(offsetsTopic).Partitions, 50)
}

func startKafkaForScripts(t *testing.T) string {
	return startScriptCluster(t, func(dir, properties string) { startKafka(t, dir, properties) })
}

// startScriptCluster starts ZooKeeper and two brokers, of which the first has the topics of the
// scripts.
func startScriptCluster(t *testing.T, startBroker func(dir, properties string)) string {
	dir := t.TempDir()
	k := startCluster(t, dir, func(properties string) { startBroker(dir, properties) })
	r := &recorder{t: t, kafka: k, cluster: recordedCluster{topicIDs: make(map[string][16]byte), listeners: k.listeners}, responseTimeout: time.Minute}
	require.Eventually(t, func() bool {
		m := kmsg.NewPtrMetadataRequest()
		m.Version = 12
		resp := r.request("PLAINTEXT", m).(*kmsg.MetadataResponse)
		return len(resp.Brokers) == 2 && resp.ControllerID != metadata.NoController
	}, 3*time.Minute, 500*time.Millisecond)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 7, 60_000
	for name, count := range map[string]int{"one": 1, "two": 2, offsetsTopic: 50} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
		for id := range int32(count) {
			a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
			a.Partition, a.Replicas = id, []int32{1}
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, a)
		}
		create.Topics = append(create.Topics, topic)
	}
	for _, topic := range r.request("PLAINTEXT", create).(*kmsg.CreateTopicsResponse).Topics {
		require.Zero(t, topic.ErrorCode, topic.Topic)
	}
	d := kmsg.NewPtrDescribeGroupsRequest()
	for i := range 1000 { // enough to reach all 50 partitions
		d.Groups = append(d.Groups, fmt.Sprint("probe-", i))
	}
	// Wait until all partitions of the offsets topic have a leader and are loaded.
	require.Eventually(t, func() bool {
		return !slices.ContainsFunc(r.request("PLAINTEXT", d).(*kmsg.DescribeGroupsResponse).Groups, func(g kmsg.DescribeGroupsResponseGroup) bool { return g.ErrorCode != 0 })
	}, time.Minute, 100*time.Millisecond)
	return k.listeners["PLAINTEXT"]
}
