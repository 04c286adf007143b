package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// harness is a Core with a clock and a log that the test controls.
type harness struct {
	t     testing.TB
	core  *Core
	nowMs int64
	log   []record.Batch        // what is appended
	held  []*coordinator.Append // appends that are not acknowledged, if hold is set
	hold  bool
	fail  error // the error for future appends
	next  int64
	ids   int
}

const startMs = 1_700_000_000_000

func harnessConfig() CoreConfig {
	return CoreConfig{InitialRebalanceDelayMs: 3000, MaxSize: 100, OffsetMetadataMaxBytes: 4096, OffsetsRetentionMs: 60_000, Format: FormatSince23}
}

func newHarness(t testing.TB, cfg CoreConfig) *harness {
	d := &harness{t: t, nowMs: startMs}
	cfg.NewID = func() string { d.ids++; return fmt.Sprint(d.ids) }
	d.core = NewCore(cfg)
	return d
}

// runEffects performs the core's pending effects: appends and responses.
func (d *harness) runEffects() {
	for {
		out := d.core.Take()
		for _, a := range out.Appends {
			if d.hold || len(d.held) > 0 { // appends complete in log order
				d.held = append(d.held, a)
			} else {
				d.acknowledge(a, d.fail)
			}
		}
		for _, replyFn := range out.Answers {
			replyFn()
		}
		if len(out.Appends)+len(out.Answers) == 0 {
			return
		}
	}
}

// acknowledge writes an append to the log and completes it, or fails it with err.
func (d *harness) acknowledge(a *coordinator.Append, err error) {
	if err != nil {
		a.Ended(d.nowMs, 0, err)
		return
	}
	o := record.BuilderOptions{BaseOffset: d.next}
	if a.Producer != nil {
		o.Producer = &record.Producer{ID: a.Producer.ID, Epoch: a.Producer.Epoch, Transactional: true}
	}
	b := record.NewBuilder(o)
	for _, r := range a.Records {
		b.Append(d.nowMs, r.Key, r.Value)
	}
	batch, err := b.Build()
	require.NoError(d.t, err)
	d.log = append(d.log, batch)
	first := d.next
	d.next += int64(len(a.Records))
	a.Ended(d.nowMs, first, nil)
}

// marker appends a transaction's commit or abort marker to the log.
func (d *harness) marker(producer int64, commit bool) {
	kind := record.Abort
	if commit {
		kind = record.Commit
	}
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: d.next, Control: true, Producer: &record.Producer{ID: producer, BaseSequence: record.NoSequence, Transactional: true}})
	b.Append(d.nowMs, []byte{0, 0, 0, byte(kind)}, []byte{0, 0, 0, 0, 0, 0})
	batch, err := b.Build()
	require.NoError(d.t, err)
	d.log = append(d.log, batch)
	d.next++
}

// release completes the held appends in order, with err as their result.
func (d *harness) release(err error) {
	held := d.held
	d.held = nil
	for _, a := range held {
		d.acknowledge(a, err)
	}
	d.runEffects()
}

// advanceClock advances the clock by ms and fires the timers that become due.
func (d *harness) advanceClock(ms int64) {
	end := d.nowMs + ms
	for {
		at, any := d.core.Next()
		if !any || at > end {
			break
		}
		d.nowMs = max(d.nowMs, at)
		d.core.Tick(d.nowMs)
		d.runEffects()
	}
	d.nowMs = end
}

// restart replaces the core with a new one that is loaded from the log.
func (d *harness) restart() {
	l := NewLoader(record.Limits{})
	for _, b := range d.log {
		e := record.Entry(slices.Clone(b))
		l.Add(e)
		clear(e) // an entry is valid only during the call
	}
	require.NoError(d.t, l.First)
	cfg := d.core.cfg
	d.core = NewCore(cfg)
	d.core.Loaded(d.nowMs, l)
	d.runEffects()
}

// futureResponse holds a response that may not have arrived yet.
type futureResponse[T any] struct{ value *T }

func (l *futureResponse[T]) take(v T) {
	if l.value != nil {
		panic("responded twice")
	}
	l.value = &v
}

func encodeSubscription(topics ...string) []byte {
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = topics
	return m.AppendTo(nil)
}

func joinRequest(group, member string, topics ...string) *JoinRequest {
	return &JoinRequest{
		Group: group, MemberID: member, ClientID: "c", ClientHost: "/h", RebalanceTimeoutMs: 60_000, SessionTimeoutMs: 10_000,
		ProtocolType: "consumer", Protocols: []Protocol{{Name: "range", Metadata: encodeSubscription(topics...)}},
	}
}

func (d *harness) join(req *JoinRequest) *futureResponse[JoinResult] {
	var l futureResponse[JoinResult]
	d.core.Join(d.nowMs, req, l.take)
	d.runEffects()
	return &l
}

func (d *harness) sync(group string, generation int32, member string, assignments ...Assignment) *futureResponse[SyncResult] {
	var l futureResponse[SyncResult]
	d.core.Sync(d.nowMs, &SyncRequest{Group: group, Generation: generation, MemberID: member, Assignments: assignments}, l.take)
	d.runEffects()
	return &l
}

func (d *harness) heartbeat(group string, generation int32, member string) error {
	var l futureResponse[error]
	d.core.Heartbeat(d.nowMs, &HeartbeatRequest{Group: group, Generation: generation, MemberID: member}, l.take)
	d.runEffects()
	return *l.value
}

func (d *harness) leave(group, member string) error {
	var l futureResponse[LeaveResult]
	d.core.Leave(d.nowMs, &LeaveRequest{Group: group, Members: []LeavingMember{{MemberID: member}}}, l.take)
	d.runEffects()
	return l.value.Members[0]
}

func (d *harness) commit(req *CommitRequest) *futureResponse[CommitResult] {
	var l futureResponse[CommitResult]
	d.core.Commit(d.nowMs, req, l.take)
	d.runEffects()
	return &l
}

func commitOne(group string, generation int32, member, topic string, offset int64) *CommitRequest {
	return &CommitRequest{Group: group, Generation: generation, MemberID: member, Offsets: []Commit{{
		TopicPartition: topicref.TopicPartition{Topic: topic, Partition: 0}, Offset: offset, LeaderEpoch: 2, Metadata: "m", TimeMs: NoTime, RetentionMs: NoTime,
	}}}
}

func (d *harness) fetch(group, topic string, stable bool) FetchedOffset {
	var l futureResponse[FetchOffsetsResult]
	d.core.FetchOffsets(d.nowMs, &FetchOffsetsRequest{Group: group, Partitions: []topicref.TopicPartition{{Topic: topic, Partition: 0}}, RequireStable: stable}, l.take)
	d.runEffects()
	return l.value.Offsets[0]
}

func (d *harness) deleteGroup(group string) error {
	var l futureResponse[error]
	d.core.DeleteGroup(d.nowMs, group, l.take)
	d.runEffects()
	return *l.value
}

func (d *harness) deleteOffsets(group string, partitions []topicref.TopicPartition) DeleteOffsetsResult {
	var l futureResponse[DeleteOffsetsResult]
	d.core.DeleteOffsets(d.nowMs, group, partitions, l.take)
	d.runEffects()
	return *l.value
}

// makeStoppedGroup makes a group of consumers without members that has offset 7 in partition 0 of topics.
func (d *harness) makeStoppedGroup(group string, topics ...string) {
	member, generation := d.makeStableGroup(group, topics...)
	for _, topic := range topics {
		require.NoError(d.t, d.commit(commitOne(group, generation, member, topic, 7)).value.Errs[0])
	}
	require.NoError(d.t, d.leave(group, member))
}

// makeStableGroup makes a stable group of one member that subscribes to topics.
func (d *harness) makeStableGroup(group string, topics ...string) (member string, generation int32) {
	j := d.join(joinRequest(group, "", topics...))
	d.advanceClock(3000)
	require.NotNil(d.t, j.value)
	require.NoError(d.t, j.value.Err)
	s := d.sync(group, j.value.Generation, j.value.MemberID, Assignment{j.value.MemberID, []byte("all")})
	require.NotNil(d.t, s.value)
	require.NoError(d.t, s.value.Err)
	return j.value.MemberID, j.value.Generation
}
