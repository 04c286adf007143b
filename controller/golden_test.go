package controller

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

var update = flag.Bool("update", false, "write what the scripts in testdata/core print")

// Each script in testdata/core drives the core and records its output. An entry is a command, a
// line of dashes, and the effects that the core produced, up to an empty line. Any change in the
// core's behaviour therefore shows up as a diff of these files.
//
// A line "== RULE" begins a case with a cluster of its own. Its output is brief: equal requests to
// several brokers share a line, and the commands after "given" print nothing.
func TestScripts(t *testing.T) {
	for _, file := range scriptFiles(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			var got []string
			for _, want := range readCases(t, file) {
				output := newHarness(t).runScript(want)
				got = append(got, output)
				if !*update {
					assert.Equal(t, want, output)
				}
			}
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(strings.Join(got, "\n")), 0o644))
			}
		})
	}
}

func scriptFiles(t *testing.T) []string {
	files, err := filepath.Glob("testdata/core/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

// readCases returns the cases of a script, or the whole script if it has none.
func readCases(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	cases := strings.Split(string(text), "\n== ")
	for i := 1; i < len(cases); i++ {
		cases[i] = "== " + cases[i]
	}
	return cases
}

// runScript runs a script and returns it with the core's current output.
func (s *harness) runScript(script string) string {
	var out strings.Builder
	defer func() { s.core.Stop(s.now) }()
	s.maxEvents = 2000
	if strings.HasPrefix(script, "== ") {
		s.brief = true
		s.log = LogInfo
	}
	for block := range strings.SplitSeq(script, "\n\n") {
		head, _, _ := strings.Cut(block, "\n----")
		out.WriteString(strings.TrimRight(head, "\n"))
		s.printed.Reset()
		commands := 0
		for line := range strings.Lines(head) {
			line = strings.TrimSpace(line)
			if line == "" || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "== ") {
				continue
			}
			commands++
			s.runLine(line)
			if s.interrupted {
				return ""
			}
		}
		switch {
		case commands == 0:
			out.WriteString("\n")
		case s.brief:
			out.WriteString("\n----\n" + mergeRecipients(s.printed.String()))
		default:
			out.WriteString("\n----\n" + s.printed.String())
		}
		out.WriteString("\n")
	}
	return strings.TrimRight(out.String(), "\n") + "\n"
}

// runLine runs commands that are separated by semicolons. After "given" they print nothing. After
// "together" the core sees no watch before the last of them has run.
func (s *harness) runLine(line string) {
	line, s.muted = strings.CutPrefix(line, "given ")
	line, s.racing = strings.CutPrefix(line, "together ")
	for command := range strings.SplitSeq(line, ";") {
		if !s.interrupted {
			s.command(strings.Fields(command))
		}
	}
	s.racing = false
	s.flush()
	s.muted = false
}

// harness runs a core against an in-memory ZooKeeper that responds at once, and scripted fake
// brokers.
type harness struct {
	t       *testing.T
	core    *Core
	now     time.Time
	printed strings.Builder

	nodes   map[string]*fakeZnode
	watches map[string]bool
	zxid    int64
	session int64

	printReads            bool // print the core's ZooKeeper reads as well as its writes
	silent                map[int32]bool
	held                  []Send                // requests that silent brokers have not responded to
	faulty                map[string]int16      // by "broker partition": the error code to respond with
	logs                  map[string]replicaLog // by "broker partition": set by the script command "log"
	damaged               map[string]bool       // by "broker partition"
	loseNextWriteResponse bool                  // the response to the next write is lost
	unclean               bool
	nextID                uint64
	pending               []Event
	log                   LogLevel

	maxZnodeBytes int          // 0: no limit
	observe       func(Effect) // sees each effect before it is carried out; may be nil

	// amendResponse adds to a broker's response to LeaderAndIsr; may be nil.
	amendResponse func(int32, *kmsg.LeaderAndISRRequest, *kmsg.LeaderAndISRResponse)

	disconnected bool
	races        []race
	racing       bool

	events, maxEvents int // 0: no limit

	brief, muted bool
	denied       map[string]bool            // by "operation path": ZooKeeper responds with ErrNoAuth
	rejected     map[string]int16           // by "broker request": the error code of the whole response
	cached       map[int32][]removal.Cached // by broker: the topics in its metadata, set by the command "caches"
	// intercept may take over a ZooKeeper batch. If it returns true, the script ends there.
	intercept   func(ZKBatch) bool
	interrupted bool
}

// race is a script command that runs just before a given ZooKeeper operation of the core.
type race struct {
	op      string
	command []string
}

func (s *harness) runRaces(op zkstate.Op) {
	before := s.racing
	s.racing = true
	for len(s.races) > 0 && s.races[0].op == op.Kind.String()+" "+op.Path {
		command := s.races[0].command
		s.races = s.races[1:]
		s.printf("meanwhile: %s", strings.Join(command, " "))
		s.command(command)
	}
	s.racing = before
}

type fakeZnode struct {
	data                []byte
	version             int32
	czxid, mzxid, owner int64
}

// sequentialBytes is a deterministic source of distinct topic ids.
type sequentialBytes struct{ n byte }

func (e *sequentialBytes) Read(p []byte) (int, error) {
	e.n++
	for i := range p {
		p[i] = e.n
	}
	return len(p), nil
}

func newHarness(t *testing.T) *harness {
	s := &harness{t: t, now: time.Unix(1_700_000_000, 0), nodes: map[string]*fakeZnode{"/": {}}, watches: map[string]bool{}, silent: map[int32]bool{},
		faulty: map[string]int16{}, damaged: map[string]bool{}, logs: map[string]replicaLog{}, session: 100, log: LogWarn,
		denied: map[string]bool{}, rejected: map[string]int16{}, cached: map[int32][]removal.Cached{}}
	for _, path := range []string{"/brokers", "/brokers/ids", "/brokers/topics", "/admin", "/admin/delete_topics", "/isr_change_notification",
		"/log_dir_event_notification", "/config", "/config/topics"} {
		s.nodes[path] = &fakeZnode{}
	}
	s.boot("3.9")
	return s
}

func (s *harness) boot(ibp string) {
	v, err := ParseIBP(ibp)
	require.NoError(s.t, err)
	s.core = NewCore(CoreConfig{BrokerID: 1, IBP: v, Listener: "PLAINTEXT", DeleteTopics: true, UncleanElection: func() bool { return s.unclean },
		AutoRebalance: true, RebalanceInterval: 300 * time.Second, RebalancePercent: 10, Random: &sequentialBytes{}, ElectionWait: 5 * time.Minute})
}

func (s *harness) printf(format string, args ...any) {
	if !s.muted {
		fmt.Fprintf(&s.printed, format+"\n", args...)
	}
}

// step feeds the core an event, and then all events that result from its effects.
func (s *harness) step(ev Event) {
	queue := append([]Event{ev}, s.pending...)
	s.pending = nil
	for len(queue) > 0 && !s.interrupted {
		s.events++
		if s.maxEvents > 0 && s.events > s.maxEvents {
			s.t.Fatalf("the core does not come to rest: %#v, after\n%.2000s", queue[0], s.printed.String())
		}
		next := queue[0]
		queue = queue[1:]
		for _, e := range s.core.Step(s.now, next) {
			queue = append(queue, s.carryOut(e)...)
		}
		queue = append(queue, s.pending...)
		s.pending = nil
	}
}

func (s *harness) carryOut(e Effect) []Event {
	if s.observe != nil {
		s.observe(e)
	}
	switch e := e.(type) {
	case ZKBatch:
		if s.intercept != nil && s.intercept(e) {
			s.interrupted = true
			return nil
		}
		return []Event{s.runBatch(e)}
	case Connect:
		s.printf("connect %d@%d %s:%d", e.To.BrokerID, e.To.BrokerEpoch, e.To.Host, e.To.Port)
	case Disconnect:
		s.printf("disconnect %d@%d", e.BrokerID, e.BrokerEpoch)
	case Send:
		s.printf("to %d: %s", e.BrokerID, s.describeRequest(e.Request))
		if s.silent[e.BrokerID] {
			s.held = append(s.held, e)
			return nil
		}
		return []Event{s.responseEvent(e)}
	case Respond:
		s.printf("answer %d: %s", e.ID, describeResponse(e.Response))
	case SetTimer:
		if s.brief {
			s.printf("timer %s in %v", timerNames[e.ID], e.After)
		} else {
			s.printf("timer %d in %v", e.ID, e.After)
		}
	case StopTimers:
		s.printf("stop timers")
	case StatusChanged:
		s.printf("status: controller %d active %v epoch %d", e.ControllerID, e.Active, e.Epoch)
	case Log:
		if e.Level >= s.log {
			s.printf("log: %s", e.Message)
		}
	}
	return nil
}

func (s *harness) responseEvent(e Send) Event {
	return BrokerAnswered{BrokerID: e.BrokerID, BrokerEpoch: e.BrokerEpoch, Request: e.Request, Response: s.brokerResponse(e.BrokerID, e.Request)}
}

func (s *harness) brokerResponse(id int32, req kmsg.Request) kmsg.Response {
	resp := successResponse(req)
	code := func(topic string, partition int32) int16 {
		return s.faulty[fmt.Sprintf("%d %s-%d", id, topic, partition)]
	}
	rejection := s.rejected[fmt.Sprintf("%d %s", id, kmsg.NameForKey(req.Key()))]
	switch r := resp.(type) {
	case *kmsg.UpdateMetadataResponse:
		r.ErrorCode = rejection
		if req := req.(*kmsg.UpdateMetadataRequest); removal.InRequest(req).Whole {
			removal.ResponseTo(req, s.cached[id]).Attach(r)
		}
	case *kmsg.LeaderAndISRResponse:
		r.ErrorCode = rejection
		var damaged []topicref.TopicPartition
		for i, t := range req.(*kmsg.LeaderAndISRRequest).TopicStates {
			for j, p := range t.PartitionStates {
				r.Topics[i].Partitions[j].ErrorCode = code(t.Topic, p.Partition)
				r.Topics[i].Partitions[j].Topic = t.Topic
				if s.damaged[fmt.Sprintf("%d %s-%d", id, t.Topic, p.Partition)] {
					damaged = append(damaged, topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition})
				}
			}
		}
		if req.GetVersion() < 5 { // no topic ids yet
			for _, t := range r.Topics {
				r.Partitions = append(r.Partitions, t.Partitions...)
			}
			r.Topics = nil
		}
		logreport.NameDamaged(r, damaged)
		logreport.Attach(r, s.logReports(id, req.(*kmsg.LeaderAndISRRequest)))
		if s.amendResponse != nil {
			s.amendResponse(id, req.(*kmsg.LeaderAndISRRequest), r)
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range req.(*kmsg.ListOffsetsRequest).Topics {
			topic := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				end := s.logs[fmt.Sprintf("%d %s-%d", id, t.Topic, p.Partition)].End
				topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: end, ErrorCode: rejection})
			}
			r.Topics = append(r.Topics, topic)
		}
	case *kmsg.StopReplicaResponse:
		for i, p := range r.Partitions {
			r.Partitions[i].ErrorCode = code(p.Topic, p.Partition)
		}
		r.Partitions = slices.DeleteFunc(r.Partitions, func(p kmsg.StopReplicaResponsePartition) bool { return p.ErrorCode == leftOut })
		r.ErrorCode = rejection
		s.reportStep(id, req.(*kmsg.StopReplicaRequest), r)
	}
	return resp
}

// logReports returns what a fake broker reports about its logs in a LeaderAndIsr response. Like a
// real broker, it keeps reporting a possible loss of records until it is outside the ISR or the
// controller has compared its log with the others.
func (s *harness) logReports(id int32, req *kmsg.LeaderAndISRRequest) (reports []logreport.Report) {
	compared, _ := logreport.Asked(req)
	for _, t := range req.TopicStates {
		for _, p := range t.PartitionStates {
			tp, key := topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}, fmt.Sprintf("%d %s-%d", id, t.Topic, p.Partition)
			l := s.logs[key]
			if compared[tp] || !slices.Contains(p.ISR, id) {
				l.Doubt = logreport.None
				s.logs[key] = l
			}
			if !l.kafka && (p.Leader == noLeader || l.Doubt != logreport.None || l.Returned || l.Emptied || l.Committed > l.End) {
				reports = append(reports, logreport.Report{TopicPartition: tp, Log: l.Log})
				l.Emptied = false // a broker reports that once
				s.logs[key] = l
			}
		}
	}
	return reports
}

// runBatch is the fake ZooKeeper.
func (s *harness) runBatch(b ZKBatch) Event {
	fenced := b.Fence >= 0 && (s.nodes["/controller_epoch"] == nil || s.nodes["/controller_epoch"].version != b.Fence)
	results := make([]zkstate.Result, len(b.Ops))
	s.zxid++
	for i, op := range b.Ops {
		s.runRaces(op)
		if !op.Kind.Writes() {
			if s.printReads && op.Kind != zkstate.OpSync {
				s.printf("zk: %s %s", op.Kind, op.Path)
			}
			results[i] = s.read(op)
			continue
		}
		if !b.Multi {
			s.zxid++
		}
		mark := "zk"
		if b.Multi {
			mark = "zk multi"
		}
		if fenced {
			s.printf("%s: %s %s: fenced", mark, op.Kind, op.Path)
			results[i] = zkstate.Result{Err: zkstate.ErrFenced}
			continue
		}
		results[i] = s.write(op)
		s.printf("%s: %s %s %s%s", mark, op.Kind, op.Path, op.Data, outcomeText(results[i].Err))
		if b.Multi && results[i].Err != nil {
			return ZKDone{Tag: b.Tag, Results: results, Err: results[i].Err}
		}
		if s.loseNextWriteResponse && !b.Multi {
			s.loseNextWriteResponse = false
			s.printf("zk: the answer is lost")
			results[i] = zkstate.Result{Err: zkstate.ErrConnectionLoss}
		}
	}
	if b.Multi && fenced {
		return ZKDone{Tag: b.Tag, Results: results, Err: zkstate.ErrFenced}
	}
	if b.Multi && s.loseNextWriteResponse {
		s.loseNextWriteResponse = false
		s.printf("zk: the answer is lost")
		return ZKDone{Tag: b.Tag, Err: zkstate.ErrConnectionLoss}
	}
	return ZKDone{Tag: b.Tag, Results: results}
}

func outcomeText(err error) string {
	if err != nil {
		return ": " + strings.TrimPrefix(err.Error(), "zookeeper: ")
	}
	return ""
}

func (s *harness) children(path string) (names []string) {
	for p := range s.nodes {
		if rest, ok := strings.CutPrefix(p, path+"/"); ok && !strings.Contains(rest, "/") {
			names = append(names, rest)
		}
	}
	slices.Sort(names)
	return names
}

func (s *harness) read(op zkstate.Op) zkstate.Result {
	if s.denied[op.Kind.String()+" "+op.Path] {
		return zkstate.Result{Err: zkstate.ErrNoAuth, Path: op.Path}
	}
	n := s.nodes[op.Path]
	if op.Watch && (n != nil || op.Kind == zkstate.OpExists) {
		s.watches[watchKey(op.Path, op.Kind == zkstate.OpChildren)] = true
	}
	if n == nil {
		if op.Kind == zkstate.OpSync {
			return zkstate.Result{}
		}
		return zkstate.Result{Err: zkstate.ErrNoNode, Path: op.Path}
	}
	var children []string
	if op.Kind == zkstate.OpChildren {
		children = s.children(op.Path)
	}
	return zkstate.Result{Data: n.data, Children: children, Path: op.Path,
		Stat: zkstate.Stat{Czxid: n.czxid, Mzxid: n.mzxid, Version: n.version, EphemeralOwner: n.owner}}
}

func watchKey(path string, children bool) string { return path + " " + strconv.FormatBool(children) }

func (s *harness) fireWatch(path string, children bool) {
	if s.watches[watchKey(path, children)] && !s.disconnected {
		delete(s.watches, watchKey(path, children))
		s.pending = append(s.pending, NodeChanged{Path: path})
	}
}

func (s *harness) write(op zkstate.Op) zkstate.Result {
	if op.Kind == zkstate.OpCreateSequential {
		op.Kind, op.Path = zkstate.OpCreate, fmt.Sprintf("%s%010d", op.Path, s.zxid)
	}
	parent, n := filepath.Dir(op.Path), s.nodes[op.Path]
	switch {
	case s.denied[op.Kind.String()+" "+op.Path]:
		return zkstate.Result{Err: zkstate.ErrNoAuth}
	case op.Kind == zkstate.OpCreate || op.Kind == zkstate.OpCreateEphemeral:
		if n != nil {
			return zkstate.Result{Err: zkstate.ErrNodeExists}
		} else if s.nodes[parent] == nil {
			return zkstate.Result{Err: zkstate.ErrNoNode}
		}
		made := &fakeZnode{data: op.Data, czxid: s.zxid, mzxid: s.zxid}
		if op.Kind == zkstate.OpCreateEphemeral {
			made.owner = s.session
		}
		s.nodes[op.Path] = made
		s.fireWatch(op.Path, false)
		s.fireWatch(parent, true)
		return zkstate.Result{Path: op.Path}
	case n == nil:
		return zkstate.Result{Err: zkstate.ErrNoNode}
	case s.maxZnodeBytes > 0 && len(op.Data) > s.maxZnodeBytes:
		return zkstate.Result{Err: zkstate.ErrTooLarge}
	case op.Version >= 0 && op.Version != n.version:
		return zkstate.Result{Err: zkstate.ErrBadVersion}
	case op.Kind == zkstate.OpDelete:
		if len(s.children(op.Path)) > 0 {
			return zkstate.Result{Err: zkstate.ErrNotEmpty}
		}
		delete(s.nodes, op.Path)
		s.fireWatch(op.Path, false)
		s.fireWatch(op.Path, true)
		s.fireWatch(parent, true)
		return zkstate.Result{Path: op.Path}
	}
	n.data, n.mzxid = op.Data, s.zxid
	n.version++
	s.fireWatch(op.Path, false)
	return zkstate.Result{Path: op.Path, Stat: zkstate.Stat{Czxid: n.czxid, Mzxid: n.mzxid, Version: n.version}}
}

// command runs one line of a script.
func (s *harness) command(words []string) {
	arg := func(i int) string {
		if i < len(words) {
			return words[i]
		}
		return ""
	}
	external := func(op zkstate.Op) {
		s.zxid++
		if r := s.write(op); r.Err != nil {
			s.printf("script: %v", r.Err)
		}
		s.flush()
	}
	switch words[0] {
	case "ibp":
		s.boot(arg(1))
	case "batch": // "batch 2" limits a batch of reassignments to 2 partitions
		s.core.cfg.ReassignmentBatch = int(s.number(arg(1)))
	case "show":
		s.printReads = slices.Contains(words, "reads")
		if slices.Contains(words, "info") {
			s.log = LogInfo
		}
	case "broker": // "broker 2 [port]" registers broker 2
		id, port := s.number(arg(1)), 9090+s.number(arg(1))
		if arg(2) != "" {
			port = s.number(arg(2))
		}
		data := zkstate.Broker{ID: id, Version: 5, JMXPort: -1, Endpoints: []zkstate.Endpoint{{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "b", Port: port}}}.Encode()
		if s.nodes[zkstate.BrokerIDPath(id)] != nil {
			external(zkstate.Set(zkstate.BrokerIDPath(id), data, -1))
		} else {
			external(zkstate.Create(zkstate.BrokerIDPath(id), data))
		}
	case "lost":
		external(zkstate.Delete(zkstate.BrokerIDPath(s.number(arg(1))), -1))
	// "bounce 2" restarts broker 2 so quickly that the controller never sees it unregistered.
	case "bounce":
		path := zkstate.BrokerIDPath(s.number(arg(1)))
		n := *s.nodes[path]
		s.zxid++
		n.czxid = s.zxid
		s.nodes[path] = &n
		s.fireWatch(path, false)
		s.fireWatch(zkstate.BrokerIDsPath, true)
		s.flush()
	case "topic": // "topic t 1,2 2,1" writes topic t, with one replica list per partition
		node := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{}}
		for i, ids := range words[2:] {
			node.Partitions[int32(i)] = zkstate.ReplicaAssignment{Replicas: s.numbers(ids)}
		}
		if old := s.nodes[zkstate.TopicPath(arg(1))]; old != nil {
			before, err := zkstate.DecodeTopicAssignment(old.data)
			require.NoError(s.t, err)
			node.ID = before.ID
			external(zkstate.Set(zkstate.TopicPath(arg(1)), node.Encode(), -1))
		} else {
			external(zkstate.Create(zkstate.TopicPath(arg(1)), node.Encode()))
		}
	case "create":
		external(zkstate.Create(arg(1), []byte(strings.Join(words[2:], " "))))
	case "set":
		external(zkstate.Set(arg(1), []byte(strings.Join(words[2:], " ")), -1))
	case "delete":
		external(zkstate.Delete(arg(1), -1))
	case "session":
		s.session++
		s.step(SessionReady{Session: s.session, Generation: int(s.session)})
	case "expire":
		s.step(SessionExpired{Session: s.session})
	case "again": // repeats SessionReady for the current session
		s.step(SessionReady{Session: s.session, Generation: int(s.session)})
	case "disconnect": // watches miss every change until the reconnect
		s.disconnected = true
	case "reconnect":
		s.disconnected = false
		s.step(Reconnected{})
	case "before":
		// "before delete /a set /a x" runs the command "set /a x" right before the core's operation
		// "delete /a".
		s.races = append(s.races, race{op: arg(1) + " " + arg(2), command: words[3:]})
	case "wait": // "wait 60" lets 60 s pass, and fires the timer of elections that wait for offline replicas
		s.now = s.now.Add(time.Duration(s.number(arg(1))) * time.Second)
		s.step(TimerFired{ID: timerElectionWait})
	case "timer": // "timer fencing" and "timer 5" fire that timer
		id := slices.Index(timerNames[:], arg(1))
		if id < 0 {
			id = int(s.number(arg(1)))
		}
		s.step(TimerFired{ID: TimerID(id)})
	case "silent": // "silent 2" holds back broker 2's responses; "silent 2 no" releases them
		id := s.number(arg(1))
		s.silent[id] = arg(2) != "no"
		if held := s.held; !s.silent[id] {
			s.held = slices.DeleteFunc(slices.Clone(held), func(e Send) bool { return e.BrokerID == id })
			for _, e := range held {
				if e.BrokerID == id {
					s.step(s.responseEvent(e))
				}
			}
		}
	case "respond": // "respond 2" makes silent broker 2 respond to its oldest request
		i := slices.IndexFunc(s.held, func(e Send) bool { return e.BrokerID == s.number(arg(1)) })
		e := s.held[i]
		s.held = slices.Delete(s.held, i, i+1)
		s.printf("from %d: response to %s", e.BrokerID, s.describeRequest(e.Request))
		s.step(s.responseEvent(e))
	case "faulty": // "faulty 2 t-0 56" makes broker 2 return error code 56 for partition t-0
		s.faulty[arg(1)+" "+arg(2)] = int16(s.number(arg(3)))
	// "log 2 t-0 EPOCH END COMMITTED [unverified|suspect|kafka|eligible|returned]" sets what broker 2
	// reports about its log of t-0.
	case "log":
		committed, end := int64(s.number(arg(5))), int64(s.number(arg(4)))
		l := replicaLog{Log: logreport.Log{End: end, HighWatermark: min(committed, end), Committed: committed}, kafka: arg(6) == "kafka"}
		l.Doubt = map[string]logreport.Doubt{"unverified": logreport.Unverified, "suspect": logreport.Suspect}[arg(6)]
		l.Eligible = arg(6) == "eligible"
		l.Returned = arg(6) == "returned"
		if end > 0 {
			l.Epochs = []logreport.Epoch{{Epoch: s.number(arg(3))}}
		}
		s.logs[arg(1)+" "+arg(2)] = l
	case "damaged": // "damaged 2 t-0" makes broker 2 report damage in t-0; "damaged 2 t-0 no" ends that
		s.damaged[arg(1)+" "+arg(2)] = arg(3) != "no"
	case "lose":
		s.loseNextWriteResponse = true
	case "unclean":
		s.unclean = true
		s.step(UncleanElectionEnabled{Topic: arg(1)})
	case "ask":
		s.nextID++
		s.step(Requested{ID: s.nextID, Request: s.request(words[1:])})
	case "counts":
		s.printf("%+v", s.core.Counts())
	default:
		s.setUp(words[0], words[1:])
	}
}

func (s *harness) flush() {
	for len(s.pending) > 0 && !s.racing {
		next := s.pending[0]
		s.pending = s.pending[1:]
		s.step(next)
	}
}

func (s *harness) number(text string) int32 {
	n, err := strconv.ParseInt(text, 10, 32)
	require.NoError(s.t, err)
	return int32(n)
}

func (s *harness) numbers(text string) []int32 {
	ids := []int32{}
	for id := range strings.SplitSeq(text, ",") {
		if id != "" {
			ids = append(ids, s.number(id))
		}
	}
	return ids
}

// request builds a controller request from the arguments of the script command "ask".
func (s *harness) request(words []string) kmsg.Request {
	var tp topicref.TopicPartition
	var named []topicref.TopicPartition
	value := map[string]string{}
	for _, w := range words[1:] {
		if key, v, ok := strings.Cut(w, "="); ok {
			value[key] = v
		} else if i := strings.LastIndexByte(w, '-'); i > 0 {
			tp = topicref.TopicPartition{Topic: w[:i], Partition: s.number(w[i+1:])}
			named = append(named, tp)
		}
	}
	has := func(key string) int32 {
		if value[key] == "" {
			return -1
		}
		return s.number(value[key])
	}
	epochOf := func(id int32) int64 {
		if value["brokerepoch"] != "" {
			return int64(has("brokerepoch"))
		}
		if n := s.nodes[zkstate.BrokerIDPath(id)]; n != nil {
			return n.czxid
		}
		return -1
	}
	switch words[0] {
	case "isr": // AlterPartition, written as: isr t-0 broker=1 epoch=0 version=0 to=1,2 [api=0]
		req := kmsg.NewPtrAlterPartitionRequest()
		req.Version, req.BrokerID, req.BrokerEpoch = 3, has("broker"), epochOf(has("broker"))
		if value["api"] != "" {
			req.Version = int16(has("api"))
		}
		p := kmsg.AlterPartitionRequestTopicPartition{Partition: tp.Partition, LeaderEpoch: has("epoch"), PartitionEpoch: has("version")}
		if value["recovering"] != "" {
			p.LeaderRecoveryState = int8(has("recovering"))
		}
		if value["limit"] != "" { // limit=OFFSET elr=2,3
			limit := elr.Limit{Offset: int64(has("limit")), Replicas: s.numbers(value["elr"]), Controller: s.core.epoch()}
			p.UnknownTags = limit.Tags()
		}
		for i, id := range s.numbers(value["to"]) {
			member := kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: -1}
			switch { // the broker epochs with which the leader has seen the members
			case value["memberepoch"] != "":
				member.BrokerEpoch = int64(has("memberepoch"))
			case value["epochs"] == "current":
				member.BrokerEpoch = epochOf(id)
			case value["epochs"] != "":
				member.BrokerEpoch = int64(s.numbers(value["epochs"])[i])
			}
			p.NewEpochISR = append(p.NewEpochISR, member)
			p.NewISR = append(p.NewISR, id)
		}
		t := kmsg.AlterPartitionRequestTopic{Topic: tp.Topic, Partitions: []kmsg.AlterPartitionRequestTopicPartition{p}}
		t.TopicID = s.topicID(tp.Topic)
		for _, other := range named[:len(named)-1] {
			p.Partition = other.Partition
			req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{Topic: other.Topic, TopicID: s.topicID(other.Topic),
				Partitions: []kmsg.AlterPartitionRequestTopicPartition{p}})
		}
		req.Topics = append(req.Topics, t)
		return req
	case "shutdown":
		req := kmsg.NewPtrControlledShutdownRequest()
		req.Version, req.BrokerID, req.BrokerEpoch = 3, has("broker"), epochOf(has("broker"))
		return req
	case "elect": // "elect t-0 type=0" is ElectLeaders for t-0; with no partition, for all
		req := kmsg.NewPtrElectLeadersRequest()
		req.Version, req.ElectionType = 2, int8(max(0, has("type")))
		for _, tp := range named {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
		}
		return req
	case "reassign": // "reassign t-0 t-1 to=2,3" starts reassignments; without to=, it cancels them
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		if value["factor"] != "" { // fixed or free
			req.Version = 1
		}
		req.AllowReplicationFactorChange = value["factor"] == "free"
		for _, tp := range named {
			p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: tp.Partition}
			if to, ok := value["to"]; ok {
				p.Replicas = s.numbers(to)
			}
			req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: tp.Topic,
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p}})
		}
		return req
	case "list":
		req := kmsg.NewPtrListPartitionReassignmentsRequest()
		for _, tp := range named {
			req.Topics = append(req.Topics, kmsg.ListPartitionReassignmentsRequestTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
		}
		return req
	case "deletions":
		return extension.ControllerQuery{Deletions: true}.Request()
	case "refusals":
		return extension.ControllerQuery{MetadataRefusals: true}.Request()
	case "delete-removed": // "delete-removed t u" deletes topics without znodes
		return &kmsg.DeleteTopicsRequest{TopicNames: words[1:]}
	case "features": // "features a b" asks for level 1 of features a and b
		req := kmsg.NewPtrUpdateFeaturesRequest()
		for _, name := range words[1:] {
			req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: 1})
		}
		return req
	case "metadata": // not a request for the controller
		return kmsg.NewPtrMetadataRequest()
	case "deleted", undelete.Undelete, undelete.Purge: // "undelete t [as=u]"
		return s.undeleteRequest(words, value["as"])
	case "ids":
		req := kmsg.NewPtrAllocateProducerIDsRequest()
		req.BrokerID, req.BrokerEpoch = has("broker"), epochOf(has("broker"))
		return req
	}
	require.Fail(s.t, "unknown request "+words[0])
	return nil
}

func describe(req kmsg.Request) string {
	var b bytes.Buffer
	switch r := req.(type) {
	case *kmsg.LeaderAndISRRequest:
		fmt.Fprintf(&b, "LeaderAndIsr v%d epoch %d/%d", r.Version, r.ControllerEpoch, r.BrokerEpoch)
		for _, t := range r.TopicStates {
			for _, p := range t.PartitionStates {
				fmt.Fprintf(&b, "; %s-%d leader %d epoch %d isr %v version %d replicas %v", t.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.ISR, p.ZKVersion, p.Replicas)
				if len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
					fmt.Fprintf(&b, " adding %v removing %v", p.AddingReplicas, p.RemovingReplicas)
				}
				if p.IsNew {
					b.WriteString(" new")
				}
				if p.LeaderRecoveryState != 0 {
					b.WriteString(" recovering")
				}
				if compared, _ := logreport.Asked(r); compared[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] {
					b.WriteString(" compared")
				}
				if logreport.ComparedAll(r)[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] {
					b.WriteString(" all")
				}
				if limit := elr.InTags(&p.UnknownTags); limit != nil {
					fmt.Fprintf(&b, " limit %d", limit.Offset)
				}
				if m := mirrorstate.Named(r)[t.Topic]; m != nil {
					fmt.Fprintf(&b, " mirrored %q from epoch %d", m.State, m.MinEpoch)
				}
			}
		}
	case *kmsg.ListOffsetsRequest:
		fmt.Fprintf(&b, "ListOffsets v%d replica %d", r.Version, r.ReplicaID)
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "; %s-%d at %d", t.Topic, p.Partition, p.Timestamp)
			}
		}
	case *kmsg.UpdateMetadataRequest:
		fmt.Fprintf(&b, "UpdateMetadata v%d epoch %d/%d brokers", r.Version, r.ControllerEpoch, r.BrokerEpoch)
		for _, live := range r.LiveBrokers {
			fmt.Fprintf(&b, " %d", live.ID)
		}
		for _, t := range removal.InRequest(r).Removed {
			fmt.Fprintf(&b, "; removed %s", strings.TrimSpace(t.Name+" "+t.ID))
		}
		for _, t := range r.TopicStates {
			for _, p := range t.PartitionStates {
				fmt.Fprintf(&b, "; %s-%d leader %d epoch %d isr %v replicas %v", t.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.ISR, p.Replicas)
				if len(p.OfflineReplicas) > 0 {
					fmt.Fprintf(&b, " offline %v", p.OfflineReplicas)
				}
				if limit := elr.InTags(&p.UnknownTags); limit != nil {
					fmt.Fprintf(&b, " eligible %v", limit.Replicas)
				}
			}
		}
	case *kmsg.StopReplicaRequest:
		fmt.Fprintf(&b, "StopReplica v%d epoch %d/%d delete %v", r.Version, r.ControllerEpoch, r.BrokerEpoch, r.DeletePartitions)
		for _, t := range r.Topics {
			for _, p := range t.PartitionStates {
				fmt.Fprintf(&b, "; %s-%d epoch %d delete %v", t.Topic, p.Partition, p.LeaderEpoch, p.Delete)
			}
		}
	}
	return b.String()
}

func codeText(code int16) string {
	if code == 0 {
		return "ok"
	}
	if e, ok := errors.AsType[*kerr.Error](kerr.ErrorForCode(code)); ok {
		return e.Message
	}
	return strconv.Itoa(int(code))
}

func describeResponse(resp kmsg.Response) string {
	var b bytes.Buffer
	text := func(p *string) string {
		if p == nil {
			return ""
		}
		return " (" + *p + ")"
	}
	switch r := resp.(type) {
	case *kmsg.AlterPartitionResponse:
		b.WriteString(codeText(r.ErrorCode))
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "; %d %s leader %d epoch %d isr %v version %d", p.Partition, codeText(p.ErrorCode), p.LeaderID, p.LeaderEpoch, p.ISR, p.PartitionEpoch)
			}
		}
	case *kmsg.ControlledShutdownResponse:
		b.WriteString(codeText(r.ErrorCode))
		for _, p := range r.PartitionsRemaining {
			fmt.Fprintf(&b, "; still leads %s-%d", p.Topic, p.Partition)
		}
	case *kmsg.ElectLeadersResponse:
		b.WriteString(codeText(r.ErrorCode))
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "; %s-%d %s%s", t.Topic, p.Partition, codeText(p.ErrorCode), text(p.ErrorMessage))
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		b.WriteString(codeText(r.ErrorCode))
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "; %s-%d %s%s", t.Topic, p.Partition, codeText(p.ErrorCode), text(p.ErrorMessage))
			}
		}
	case *kmsg.ListPartitionReassignmentsResponse:
		b.WriteString(codeText(r.ErrorCode))
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "; %s-%d %v adding %v removing %v", t.Topic, p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas)
			}
		}
		r.UnknownTags.Each(func(_ uint32, value []byte) { fmt.Fprintf(&b, "; %s", value) })
	case *kmsg.AllocateProducerIDsResponse:
		fmt.Fprintf(&b, "%s from %d, %d", codeText(r.ErrorCode), r.ProducerIDStart, r.ProducerIDLen)
	case *kmsg.UpdateFeaturesResponse:
		b.WriteString(codeText(r.ErrorCode) + text(r.ErrorMessage))
		for _, f := range r.Results {
			fmt.Fprintf(&b, "; %s %s", f.Feature, codeText(f.ErrorCode))
		}
	case *kmsg.DeleteTopicsResponse:
		var rows []string
		for _, t := range r.Topics {
			rows = append(rows, *t.Topic+" "+codeText(t.ErrorCode))
		}
		if len(rows) > 0 {
			return strings.Join(rows, "; ")
		}
		result, _ := undelete.Read[undelete.Result](&r.UnknownTags)
		b.Write(undelete.Encode(result))
	default:
		b.WriteString(kmsg.NameForKey(resp.Key()) + " without content")
	}
	return b.String()
}

type replicaLog struct {
	logreport.Log
	kafka bool // the broker sends no reports
}
