package simulation

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// This file and tiered_tasks.go model broker/tiering. The decisions (package tier), the
// remote reads (package remoteread) and the follower's start from remote storage are the real code.

// tierInterval is remote.log.manager.task.interval.ms.
const tierInterval = 400 * time.Millisecond

var errNoSegment = errors.New("no remote segment is known to have the offset")

// tiering is the tiered storage of one broker process.
type tiering struct {
	*tiers
	b         *broker
	reader    *remoteread.Reader
	views     map[tier.Partition]*view
	tasks     map[*commitlog.Log]*tierTask
	stops     []func() // these end the routines
	unmounted bool     // the process sees an empty store; see checkStore
	downloads []func() // the reader's pending work
}

// view is what a broker has read of one partition's metadata.
type view struct {
	tier.Segments
	read  int // the number of records applied
	saved int // read at the last snapshot
}

func newTiering(b *broker) *tiering {
	n := b.n
	t := &tiering{tiers: n.s.tiers, b: b, views: map[tier.Partition]*view{}, tasks: map[*commitlog.Log]*tierTask{}}
	t.reader = remoteread.New(remoteread.Config{
		Source: t, CacheBytes: 64 << 10, BlockBytes: pick(n.s.w, []int64{256, 2 << 10}), Log: n.s.logger(n), Now: n.s.wallClock,
		Go: func(f func()) {
			t.downloads = append(t.downloads, f)
			n.later(n.s.w.between(time.Millisecond, 30*time.Millisecond), func() { t.download() })
		},
		Corrupt: t.suspect,
		Observe: func(_ string, e remoteread.Event, _ int64, err error) {
			if err == nil && e == remoteread.BuildState {
				n.s.Done.RemoteStarts++
			} else if err == nil {
				n.s.Done.Downloads++
			}
		},
	})
	t.reader.SetMaxWait(0)
	t.repeat(2*tierInterval, func() bool { return true }, t.sweepDeletedTopics)
	if n.s.only.untiers {
		t.repeat(tierInterval, func() bool { return true }, t.emptyUntiered)
	}
	t.unmounted = t.claimed && t.chance(t.unmounts)
	return t
}

// download runs the reader's oldest pending work. It returns false if there is none.
func (t *tiering) download() bool {
	if t == nil || len(t.downloads) == 0 {
		return false
	}
	next := t.downloads[0]
	t.downloads = t.downloads[1:]
	next()
	return true
}

func (t *tiering) close() {
	for _, stop := range t.stops {
		stop()
	}
	t.reader.Close()
}

// routine stands for a goroutine of the broker. It is a coroutine that runs within the events of
// its node, so a node can pause or crash wherever a routine waits.
type routine struct {
	b     *broker
	yield func(time.Duration) bool
	ended bool
}

// sleep waits in virtual time. It returns false if the process has ended.
func (r *routine) sleep(d time.Duration) bool {
	r.ended = r.ended || !r.yield(d)
	return !r.ended
}

// repeat starts a routine that calls round about once per interval, as long as wanted is true.
func (t *tiering) repeat(interval time.Duration, wanted func() bool, round func(*routine) error) {
	n := t.b.n
	next, stop := iter.Pull(func(yield func(time.Duration) bool) {
		for r := (&routine{b: t.b, yield: yield}); wanted(); {
			if err := round(r); err != nil && !r.ended {
				n.s.w.tracef("node %d: a task of tiered storage fails: %v", n.id, err)
			}
			if r.ended || !r.sleep(n.s.w.between(interval/2, interval)) {
				return
			}
		}
	})
	t.stops = append(t.stops, stop)
	var resume func()
	resume = func() {
		if wait, more := next(); more {
			n.later(wait, resume)
		}
	}
	n.later(0, resume)
}

// save writes a node's snapshot of a partition's metadata after every few records.
func (t *tiers) save(n *node, p *remotePartition, v *view) {
	if v.read >= v.saved+5 {
		v.saved = v.read
		p.snapshots[n.id] = tier.Snapshot{Next: int64(v.read), Partitions: map[tier.Partition]*tier.Segments{p.id: &v.Segments}}.Encode()
	}
}

// restore returns the view with which a process begins.
func (t *tiers) restore(n *node, p *remotePartition) *view {
	if p.snapshots[n.id] == nil {
		return &view{}
	}
	s, err := tier.DecodeSnapshot(p.snapshots[n.id])
	must(err)
	return &view{Segments: *s.Partitions[p.id], read: int(s.Next)}
}

// catchUp reads a partition's metadata to the end that it had when the request arrived.
func (t *tiering) catchUp(r *routine, p *remotePartition) (*view, error) {
	var records [][]byte
	if err := r.request(&t.metadata, func() { records = p.records }); err != nil {
		return nil, err
	}
	v := t.views[p.id]
	if v == nil {
		v = t.restore(t.b.n, p)
		t.views[p.id] = v
	}
	for ; v.read < len(records); v.read++ {
		record, err := tier.Decode(records[v.read])
		must(err)
		v.Apply(record)
	}
	t.save(t.b.n, p, v)
	return v, nil
}

// run runs the steps of a job. It calls do for each step, and then writes the step's record, if
// there is one, and reads it back.
func (t *tiering) run(r *routine, p *remotePartition, job *tier.Job, history func() (tier.History, error), do func(tier.Step) error) error {
	if err := t.checkStore(r, job.Steps[0] == tier.Verify); err != nil {
		return err
	}
	for _, step := range job.Steps {
		h, err := history()
		if err != nil {
			return err
		}
		if !t.views[p.id].Allows(*job, step, h) {
			return errNotAllowed
		}
		if err := do(step); err != nil {
			return err
		}
		if record, writes := job.Record(step, p.id, t.b.n.id, t.b.clock.Stamp(t.b.n.clock().UnixMilli())); writes {
			if err := r.request(&t.metadata, func() { t.appendRecord(p, record) }); err != nil {
				return err
			}
			if _, err := t.catchUp(r, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// delete runs a job of tier.Segments.Cleanup.
func (t *tiering) delete(r *routine, p *remotePartition, job tier.Job) error {
	return t.run(r, p, &job, func() (tier.History, error) { return tier.History{}, nil }, func(step tier.Step) error {
		if step == tier.CheckObjects {
			return t.confirm(r, p, job.Segment.ID)
		} else if step != tier.DeleteObjects {
			return nil
		}
		return r.request(&t.store, func() { t.remove(p, job.Segment.ID) })
	})
}

func (t *tiering) list(r *routine, p *remotePartition) ([]*object, error) {
	var listed []*object
	if err := t.checkStore(r, false); err != nil {
		return nil, err
	}
	if err := r.request(&t.store, func() { listed = slices.Clone(p.objects) }); err != nil {
		return nil, err
	}
	return listed, nil
}

// noteDeletion notes the topic that a StopReplica request deletes, if ZooKeeper confirms it.
func (t *tiering) noteDeletion(r partition.Role) {
	if t == nil || !r.Deleted || r.LeaderEpoch != partition.EpochDuringDelete {
		return
	}
	request := t.s.zk.leader.nodes[zkstate.DeleteTopicPath(r.TP.Topic)]
	if a, _, ok := t.s.topicNode(r.TP.Topic); ok && request != nil {
		t.noted[notedDeletion{t.b.n.id, a.ID}] = request.czxid
	}
}

// recordDeletion marks a partition whose deletion this node has noted.
func (t *tiering) recordDeletion(r *routine, p *remotePartition) error {
	request, noted := t.noted[notedDeletion{t.b.n.id, p.id.TopicID}]
	if p.marked || !noted || t.s.undeletes.mayReturn(p.id.Topic, p.id.TopicID, request) {
		return nil
	}
	mark := tier.DeletionMark(p.id, t.b.n.id, t.b.n.clock().UnixMilli())
	return r.request(&t.metadata, func() { p.records, p.marked = append(p.records, mark.Encode()), true })
}

// sweepDeletedTopics deletes the remote segments of deleted topics. A node that acts as the
// controller stands for the leader of the metadata partitions.
func (t *tiering) sweepDeletedTopics(r *routine) error {
	for _, p := range t.partitions {
		if err := t.recordDeletion(r, p); err != nil {
			return err
		}
		if !t.b.n.status.Active || !t.topicIsGone(p) || p.isEmpty() {
			continue
		}
		v, err := t.catchUp(r, p)
		if err != nil {
			return err
		}
		// A mark can precede the controller's record, so the product looks at that again (lookupKeptToo).
		if _, marked := v.DeletionRequested(); !marked || t.s.undeletes.isKept(p.id.TopicID) || !t.topicIsGone(p) {
			continue
		}
		for _, s := range slices.Collect(v.All()) {
			if err := t.delete(r, p, tier.Deletion(s)); err != nil && !errors.Is(err, errNotAllowed) {
				return err
			}
		}
		listed, err := t.list(r, p)
		for _, o := range listed {
			if err == nil {
				err = r.request(&t.store, func() { t.remove(p, o.id) })
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func partitionOf(log *commitlog.Log) tier.Partition {
	return tier.Partition{Topic: log.TP().Topic, TopicID: log.TopicID(), Index: log.TP().Partition}
}

func historyOf(log *commitlog.Log) tier.History {
	h := tier.History{Start: log.StartOffset(), End: log.EndOffset()}
	for _, e := range log.Epochs() {
		h.Epochs = append(h.Epochs, tier.Epoch(e))
	}
	return h
}

// find returns the segment of the piece that lookup finds in the broker's view.
func (t *tiering) find(log *commitlog.Log, lookup func(*view) (tier.Piece, bool)) (remoteread.Segment, error) {
	if v := t.views[partitionOf(log)]; v != nil {
		if p, ok := lookup(v); ok {
			return remoteread.Segment{ID: p.ID, Base: p.Start, End: p.End, UsableEnd: p.Until, Size: int64(p.Size),
				MaxTimestamp: p.MaxTimestamp, Ref: t.byID[partitionOf(log)]}, nil
		}
	}
	return remoteread.Segment{}, errNoSegment
}

// SegmentAt implements remoteread.Source.
func (t *tiering) SegmentAt(log *commitlog.Log, offset int64) (remoteread.Segment, error) {
	return t.find(log, func(v *view) (tier.Piece, bool) { return v.At(historyOf(log), offset) })
}

// SegmentInEpoch implements remoteread.Source.
func (t *tiering) SegmentInEpoch(log *commitlog.Log, epoch int32, offset int64) (remoteread.Segment, error) {
	return t.find(log, func(v *view) (tier.Piece, bool) { return v.InEpoch(epoch, offset) })
}

// HighestOffset implements remoteread.Source.
func (t *tiering) HighestOffset(log *commitlog.Log) (int64, error) {
	v, highest := t.views[partitionOf(log)], int64(-1)
	if v == nil {
		return highest, errNoSegment
	}
	for p := range v.Pieces(historyOf(log), 0) {
		highest = p.Until - 1
	}
	return highest, nil
}

func (t *tiering) get(s remoteread.Segment) (*object, error) {
	if t.refuses(&t.store) {
		return nil, errRemote
	}
	if o := t.see(s.Ref.(*remotePartition), s.ID); o != nil {
		return o, nil
	}
	t.suspect(s)
	return nil, errNoObject
}

// Open implements remoteread.Source. During the fault phase, some downloads end early.
func (t *tiering) Open(_ context.Context, s remoteread.Segment, from, to int64) (io.ReadCloser, error) {
	o, err := t.get(s)
	if err != nil {
		return nil, err
	}
	if to > from && t.refuses(&t.store) {
		to = from + t.s.w.rand.Int64N(to-from)
	}
	return io.NopCloser(bytes.NewReader(t.stored(o)[from:to])), nil
}

// Index implements remoteread.Source.
func (t *tiering) Index(_ context.Context, s remoteread.Segment, kind remoteread.IndexKind) ([]byte, error) {
	o, err := t.get(s)
	if err != nil {
		return nil, err
	}
	return t.s.bugInjector.remoteIndex(kind, o.indexes[kind]), nil
}
