package undeletion

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// The topic of these tests is "t". It has one partition, with ISR 1,2 in leader epoch 4.
const (
	topicID    = "AQAAAAAAAAAAAAAAAAAAAA"
	recordPath = "/cluster/barnabas_deleted/" + topicID
	statePath  = "/brokers/topics/t/partitions/0/state"
	startMs    = 1_700_000_000_000
	hourMs     = 3_600_000
)

// fixture is a Machine with a ZooKeeper in memory, and is that Machine's Cluster.
type fixture struct {
	*Machine
	t   *testing.T
	now time.Time

	znodes map[string]zkstate.Result
	zxid   int64
	// before runs before an operation, by "kind path". If it returns an error, the operation fails.
	before map[string]func() error
	// loseMulti is called after each multi that succeeded; true loses its response.
	loseMulti func() bool

	brokers    map[int32]int64
	topics     map[string]Topic
	partitions map[string]map[int32]undelete.Partition
	restored   []int32
	forgotten  []string

	logs     map[int32][]undelete.Log // what each broker has kept
	refusing map[string]bool          // the groups whose coordinator takes no offsets
	pending  []sentStep
	steps    []string // all that were sent
	timers   []time.Duration
	warnings []string
	endings  []Ended
}

type sentStep struct {
	broker int32
	undelete.Control
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{
		t: t, now: time.UnixMilli(startMs), znodes: map[string]zkstate.Result{}, before: map[string]func() error{},
		loseMulti: func() bool { return false }, brokers: map[int32]int64{}, topics: map[string]Topic{}, refusing: map[string]bool{},
		partitions: map[string]map[int32]undelete.Partition{"t": {0: {Replicas: []int32{1, 2}, ISR: []int32{1, 2}, LeaderEpoch: 4}}},
		logs:       map[int32][]undelete.Log{1: {wholeLog(9)}, 2: {wholeLog(9)}},
	}
	f.register(1)
	f.register(2)
	f.put("/brokers/topics/t", "")
	f.topics["t"] = Topic{Name: "t", ID: topicref.TopicID{1}, Czxid: f.zxid}
	warnf := func(format string, args ...any) { f.warnings = append(f.warnings, fmt.Sprintf(format, args...)) }
	f.Machine = New(Config{
		Enabled: true, DeleteTopics: true, Retention: time.Hour, ControllerEpoch: 3, Now: func() time.Time { return f.now },
		Send: f.send, ExpireAfter: func(d time.Duration) { f.timers = append(f.timers, d) }, Infof: func(string, ...any) {}, Warnf: warnf,
	}, f, &zkio.Conn{Run: f.run, Warnf: warnf})
	require.NoError(t, f.Load(nil))
	return f
}

// deleted returns a fixture in which the deletion of t has ended. The changes come before it.
func deleted(t *testing.T, changes ...func(*fixture)) *fixture {
	f := newFixture(t)
	for _, change := range changes {
		change(f)
	}
	f.beginDeletion()
	f.endDeletion()
	return f
}

func wholeLog(end int64) undelete.Log {
	return undelete.Log{End: end, HighWatermark: end, Epochs: []undelete.Epoch{{Epoch: 4}}, Whole: true}
}

func (f *fixture) change(name string, change func(*Topic)) {
	topic := f.topics[name]
	change(&topic)
	f.topics[name] = topic
}

func (f *fixture) beginDeletion() {
	f.put("/admin/delete_topics/t", "")
	require.NoError(f.t, f.Record([]string{"t"}))
	f.change("t", func(t *Topic) { t.Queued, t.Deleting, t.Started = true, true, true })
}

func (f *fixture) endDeletion() {
	delete(f.topics, "t")
	for _, znode := range []string{"/brokers/topics/t", "/config/topics/t", "/admin/delete_topics/t"} {
		delete(f.znodes, znode)
	}
}

// failover replaces the Machine with that of the next controller.
func (f *fixture) failover(requested ...string) {
	f.Machine = New(f.cfg, f, f.zk)
	require.NoError(f.t, f.Load(requested))
}

func (f *fixture) register(broker int32) {
	delete(f.znodes, zkstate.BrokerIDPath(broker))
	f.put(zkstate.BrokerIDPath(broker), "")
	f.brokers[broker] = f.zxid
}

func (f *fixture) pass(d time.Duration) { f.now = f.now.Add(d) }

func undeleteT() undelete.Command {
	return undelete.Command{Verb: undelete.Undelete, ID: "first", Topic: "t", TopicID: topicID}
}

func undeleteAs(name string) undelete.Command {
	c := undeleteT()
	c.As = name
	return c
}

func purgeT() undelete.Command {
	return undelete.Command{Verb: undelete.Purge, ID: "purge", Topic: "t", TopicID: topicID}
}

// ask does with a command what the controller does.
func (f *fixture) ask(c undelete.Command) undelete.Result {
	result, begun, err := f.Command(c)
	require.NoError(f.t, err)
	if !begun {
		return result
	}
	if c.Verb == undelete.Undelete && !f.topics[c.Name()].exists() {
		f.topics[c.Name()] = Topic{Name: c.Name(), ID: topicref.TopicID{1}, Queued: true, Deleting: true, Started: true}
		f.partitions[c.Name()] = map[int32]undelete.Partition{}
		for id, p := range f.record().Partitions {
			f.partitions[c.Name()][id] = undelete.Partition{Replicas: p.Replicas, LeaderEpoch: -1}
		}
	}
	f.tick()
	return result
}

// tick calls Advance, and reports whether a command still runs.
func (f *fixture) tick() bool {
	ended, more, err := f.Advance()
	require.NoError(f.t, err)
	f.endings = append(f.endings, ended...)
	return more
}

// finish runs a command to its end, with brokers that respond at once.
func (f *fixture) finish(c undelete.Command) undelete.Result {
	for range 1000 {
		if result := f.ask(c); !result.Pending {
			return result
		}
		f.respond()
		f.pass(Tick)
		f.tick()
	}
	require.Fail(f.t, "the command does not end")
	return undelete.Result{}
}

func (f *fixture) send(broker int32, control undelete.Control) {
	f.pending = append(f.pending, sentStep{broker, control})
	text := fmt.Sprintf("to %d: ", broker)
	switch step := control.Step; {
	case step.Purge:
		text += "purge"
	case len(step.Restore) > 0:
		text += fmt.Sprint("restore ", step.Restore)
	case len(step.Markers) > 0:
		text += fmt.Sprintf("markers %+v", step.Markers)
	case len(step.Offsets) > 0:
		text += "offsets"
		for _, o := range step.Offsets {
			text += fmt.Sprintf(" %s/%d=%d@%d", o.Group, o.Partition, o.Offset, o.LeaderEpoch)
		}
	default:
		return
	}
	f.steps = append(f.steps, text)
}

// respond lets the brokers carry out the pending steps, and returns what StepAnswered said of each.
func (f *fixture) respond() (due []bool) {
	for len(f.pending) > 0 {
		var report undelete.Report
		next := f.pending[0]
		if len(next.Step.Restore) > 0 {
			report.Logs = f.logs[next.broker]
		}
		for _, o := range next.Step.Offsets {
			if !f.refusing[string(o.Group)] {
				report.Groups = append(report.Groups, o.Group)
			}
		}
		due = append(due, f.respondWith(report, 0))
	}
	return due
}

// respondWith responds to the oldest pending step.
func (f *fixture) respondWith(report undelete.Report, code int16) (due bool) {
	next := f.pending[0]
	f.pending = f.pending[1:]
	req, resp := &kmsg.StopReplicaRequest{}, &kmsg.StopReplicaResponse{ErrorCode: code}
	undelete.Attach(&req.UnknownTags, next.Control)
	undelete.Attach(&resp.UnknownTags, report)
	return f.StepAnswered(next.broker, req, resp)
}

func (f *fixture) note(name string, n undelete.Note) {
	n.Version = undelete.Version
	f.put(recordPath+"/"+name, string(undelete.Encode(n)))
}

func (f *fixture) record() *undelete.Record {
	r, err := undelete.DecodeRecord(f.znodes[recordPath].Data)
	require.NoError(f.t, err)
	return r
}

func (f *fixture) data(znode string) string { return string(f.znodes[znode].Data) }

func (f *fixture) put(znode, data string) {
	f.zxid++
	n, exists := f.znodes[znode]
	if exists {
		n.Stat.Version++
	} else {
		n.Stat.Czxid = f.zxid
	}
	n.Data = []byte(data)
	n.Stat.Mzxid = f.zxid
	f.znodes[znode] = n
}

func (f *fixture) fail(operation string, err error) {
	f.before[operation] = func() error { return err }
}

// once runs do before the next such operation.
func (f *fixture) once(operation string, do func() error) {
	f.before[operation] = func() error {
		delete(f.before, operation)
		return do()
	}
}

func (f *fixture) run(ops []zkstate.Op, multi bool, _ int32) (results []zkstate.Result, _ error) {
	snapshot := maps.Clone(f.znodes)
	for _, op := range ops {
		r := f.apply(op)
		if r.Err == zkstate.ErrSessionExpired || multi && r.Err != nil {
			f.znodes = snapshot
			return nil, r.Err
		}
		results = append(results, r)
	}
	if multi && f.loseMulti() {
		return nil, zkstate.ErrConnectionLoss
	}
	return results, nil
}

func (f *fixture) apply(op zkstate.Op) zkstate.Result {
	if hook := f.before[op.Kind.String()+" "+op.Path]; hook != nil {
		if err := hook(); err != nil {
			return zkstate.Result{Err: err}
		}
	}
	n, exists := f.znodes[op.Path]
	n.Children = slices.DeleteFunc(lists.SortedKeys(f.znodes), func(znode string) bool { return path.Dir(znode) != op.Path })
	for i, child := range n.Children {
		n.Children[i] = strings.TrimPrefix(child, op.Path+"/")
	}
	switch {
	case op.Kind == zkstate.OpCreate && exists:
		return zkstate.Result{Err: zkstate.ErrNodeExists}
	case op.Kind == zkstate.OpCreate:
	case !exists:
		return zkstate.Result{Err: zkstate.ErrNoNode}
	case !op.Kind.Writes():
		return n
	case op.Version != zkstate.AnyVersion && op.Version != n.Stat.Version:
		return zkstate.Result{Err: zkstate.ErrBadVersion}
	case op.Kind == zkstate.OpDelete && len(n.Children) > 0:
		return zkstate.Result{Err: zkstate.ErrNotEmpty}
	case op.Kind == zkstate.OpDelete:
		delete(f.znodes, op.Path)
		return zkstate.Result{}
	}
	f.put(op.Path, string(op.Data))
	return zkstate.Result{}
}

func (f *fixture) BrokerEpochs() map[int32]int64 { return maps.Clone(f.brokers) }
func (f *fixture) TopicNames() []string          { return lists.SortedKeys(f.topics) }
func (f *fixture) Topic(name string) Topic       { return f.topics[name] }
func (f *fixture) ForgetStates(name string)      { f.forgotten = append(f.forgotten, name) }

func (f *fixture) MarkRestored(_ string, broker int32) { f.restored = append(f.restored, broker) }

func (f *fixture) Partitions(name string) map[int32]undelete.Partition {
	return maps.Clone(f.partitions[name])
}

func (f *fixture) NameOf(id topicref.TopicID) string {
	for name, t := range f.topics {
		if t.ID == id {
			return name
		}
	}
	return ""
}
