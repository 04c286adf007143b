package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/brokerstate"
)

// topicCopy is a mirrored or promoted topic.
type topicCopy struct {
	mirrorstate.Topic
	name, path string
	version    int32
	err        error // the znode, or that of the topic, cannot be used
	gone       bool  // the topic was deleted, or is being deleted

	assignment        zkstate.TopicAssignment
	assignmentVersion int32
}

// partitions returns the number of partitions that the topic has in this cluster.
func (t *topicCopy) partitions() int { return len(t.assignment.Partitions) }

// read sends reads to ZooKeeper, and returns a result for each. A missing znode is no error: its result
// has Err set. Any other failure of a read fails the whole call.
func read(zk ZooKeeper, ops ...zkstate.Op) ([]zkstate.Result, error) {
	if len(ops) == 0 {
		return nil, nil
	}
	results, err := zk.Read(ops...)
	if err != nil {
		return results, err
	}
	for i, r := range results {
		if r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode) {
			return results, fmt.Errorf("reading %s from ZooKeeper: %w", ops[i].Path, r.Err)
		}
	}
	return results, nil
}

// readEach reads the znode at the path of each item, and returns the results in the same order. A missing
// znode is no error, as for read.
func readEach[T any](zk ZooKeeper, items []T, path func(T) string) ([]zkstate.Result, error) {
	ops := make([]zkstate.Op, len(items))
	for i, item := range items {
		ops[i] = zkstate.Get(path(item))
	}
	return read(zk, ops...)
}

// children returns the sorted names of a znode's children. A missing znode has none.
func children(zk ZooKeeper, path string) ([]string, error) {
	results, err := read(zk, zkstate.Children(path))
	if err != nil {
		return nil, err
	}
	return slices.Sorted(slices.Values(results[0].Children)), nil
}

// readCopies returns the mirrored and promoted topics that pass keep, sorted by name. It reads the
// promoted ones last, so that it does not miss a topic whose znode moves there meanwhile. A topic that is
// found in both places is returned once, as promoted.
func readCopies(zk ZooKeeper, keep func(*topicCopy) bool) ([]*topicCopy, error) {
	var all []*topicCopy
	for _, root := range []string{mirrorstate.TopicsRoot, mirrorstate.PromotedRoot} {
		names, err := children(zk, root)
		if err != nil {
			return nil, err
		}
		found, err := readCopiesIn(zk, root, names, keep)
		if err != nil {
			return nil, err
		}
		all = slices.Concat(found, all)
	}
	slices.SortStableFunc(all, func(a, b *topicCopy) int { return cmp.Compare(a.name, b.name) })
	return slices.CompactFunc(all, func(a, b *topicCopy) bool { return a.name == b.name && a.ID == b.ID }), nil
}

// readCopiesIn reads the znodes with some names below root, and returns those that exist and pass keep,
// with their topics' assignments. A znode that cannot be decoded has err set.
func readCopiesIn(zk ZooKeeper, root string, names []string, keep func(*topicCopy) bool) (all []*topicCopy, _ error) {
	znodes, err := readEach(zk, names, func(name string) string { return root + "/" + name })
	if err != nil {
		return nil, err
	}
	for i, znode := range znodes {
		if znode.Err != nil {
			continue
		}
		topic, malformed := mirrorstate.DecodeTopic(znode.Data)
		t := &topicCopy{Topic: *topic, name: names[i], path: root + "/" + names[i], version: znode.Stat.Version, err: malformed}
		if keep(t) {
			all = append(all, t)
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	// The topics are read last: a znode is never older than its topic.
	deleting, err := children(zk, zkstate.DeleteTopicsPath)
	if err != nil {
		return nil, err
	}
	assignments, err := readEach(zk, all, func(t *topicCopy) string { return zkstate.TopicPath(t.name) })
	if err != nil {
		return nil, err
	}
	isDeleting := lists.Set(deleting)
	for i, t := range all {
		t.setAssignment(assignments[i], isDeleting[t.name])
	}
	return all, nil
}

// setAssignment completes t from the znode of the topic of its name. It sets t.gone if that is missing,
// is being deleted, or has another topic id. A topic whose id cannot be read is not gone, and has t.err.
func (t *topicCopy) setAssignment(znode zkstate.Result, deleting bool) {
	exists := znode.Err == nil
	if !exists || deleting {
		t.gone = true
		t.assignmentVersion = zkstate.AnyVersion
		if exists {
			t.err = errBeingDeleted
		}
		return
	}
	assignment, err := zkstate.DecodeTopicAssignment(znode.Data)
	if err == nil && assignment.ID == (topicref.TopicID{}) {
		err = errors.New("it has lost its topic id")
	}
	t.assignment = assignment
	t.assignmentVersion = znode.Stat.Version
	t.err = cmp.Or(t.err, err)
	t.gone = t.err == nil && assignment.ID.String() != t.ID
}

var errBeingDeleted = errors.New("it is being deleted")

// ForgetDeleted deletes the promotion's znode of each of these topics that is deleted or being deleted.
// It tries all, and returns the first error. It needs no mirror, and any broker may call it.
func ForgetDeleted(zk ZooKeeper, topics []string) error {
	promoted, first := readCopiesIn(zk, mirrorstate.PromotedRoot, topics, func(*topicCopy) bool { return true })
	for _, t := range promoted {
		if !t.gone {
			continue
		}
		err := zk.Multi(zkstate.Delete(t.path, t.version))
		if !errors.Is(err, zkstate.ErrNoNode) { // another broker may have been faster
			first = cmp.Or(first, err)
		}
	}
	return first
}

// liveBrokers returns the registered brokers with their racks, sorted by id. It leaves out a registration
// that has vanished meanwhile, or cannot be decoded.
func liveBrokers(zk ZooKeeper) (brokers []admin.BrokerRack, err error) {
	names, err := children(zk, zkstate.BrokerIDsPath)
	if err != nil {
		return nil, err
	}
	results, err := readEach(zk, names, func(name string) string { return zkstate.BrokerIDsPath + "/" + name })
	if err != nil {
		return nil, err
	}
	for i, r := range results {
		id, idErr := strconv.ParseInt(names[i], 10, 32)
		b, decodeErr := zkstate.DecodeBroker(int32(id), r.Data)
		if cmp.Or(r.Err, idErr, decodeErr) == nil {
			brokers = append(brokers, admin.BrokerRack{ID: b.ID, Rack: b.Rack})
		}
	}
	slices.SortFunc(brokers, func(a, b admin.BrokerRack) int { return cmp.Compare(a.ID, b.ID) })
	return brokers, nil
}

// recentBrokers returns the brokers that have run within the last hour, in ascending order.
func recentBrokers(zk ZooKeeper, now time.Time) (recent []int32, err error) {
	names, err := children(zk, brokerstate.RunningRoot)
	if err != nil {
		return nil, err
	}
	ids := brokerstate.IDs(names)
	results, err := readEach(zk, ids, brokerstate.RunningPath)
	for i, r := range results {
		if brokerstate.DecodeRunning(r.Data).IsRecent(now) {
			recent = append(recent, ids[i])
		}
	}
	return recent, err
}

// highestEpochs returns, by name, the highest leader epoch among the partitions of each topic in this
// cluster, as ZooKeeper has them.
func highestEpochs(zk ZooKeeper, topics []*topicCopy) (map[string]int32, error) {
	var names, paths []string
	for _, t := range topics {
		for _, p := range slices.Sorted(maps.Keys(t.assignment.Partitions)) {
			names = append(names, t.name)
			paths = append(paths, zkstate.PartitionStatePath(t.name, p))
		}
	}
	results, err := readEach(zk, paths, func(path string) string { return path })
	if err != nil {
		return nil, err
	}
	highest := map[string]int32{}
	for i, r := range results {
		if r.Err != nil {
			continue // it never had a leader
		}
		state, err := zkstate.DecodePartitionState(r.Data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", paths[i], err)
		}
		highest[names[i]] = max(highest[names[i]], state.LeaderEpoch)
	}
	return highest, nil
}

// change is the writes for one topic, which happen together.
type change struct {
	topic string
	ops   []zkstate.Op
	what  string // for the log
}

// rewrite returns the change that stores t, unless its znode has changed since it was read. The formatted
// text is logged once the change is written.
func rewrite(t *topicCopy, format string, args ...any) change {
	return change{t.name, []zkstate.Op{zkstate.Set(t.path, t.Encode(), t.version)}, fmt.Sprintf(format, args...)}
}

// The limits of a multi that has several changes.
const (
	multiBytes   = 256 << 10
	multiChanges = 200
)

// write stores changes in ZooKeeper, in as few multis as their size allows. Each applies only while this
// broker is the controller and the mirror's znode is as it was read. A change that fails is noted as a
// failure of its topic. It reports whether all were written. A dry run writes nothing.
func (p *pass) write(changes []change) (all bool) {
	if p.dryRun {
		return false
	}
	failures := len(p.failures)
	for len(changes) > 0 {
		n := fitInMulti(changes)
		p.writeTogether(changes[:n])
		changes = changes[n:]
	}
	return len(p.failures) == failures
}

// fitInMulti returns how many of the first changes stay within the limits of one multi. The first always
// counts, however large it is.
func fitInMulti(changes []change) int {
	size := 0
	for i, c := range changes {
		for _, op := range c.ops {
			size += len(op.Path) + len(op.Data)
		}
		if i == multiChanges || i > 0 && size > multiBytes {
			return i
		}
	}
	return len(changes)
}

// writeTogether writes changes in one multi, and logs each or notes its failure. If ZooKeeper refuses the
// multi although the controller and the mirror are unchanged, it writes them one by one, so that one
// topic does not hold up the others.
func (p *pass) writeTogether(changes []change) {
	guards := []zkstate.Op{p.checkEpochOp(), zkstate.Check(mirrorstate.Path(p.cfg.Name), p.version)}
	ops := slices.Clone(guards)
	for _, c := range changes {
		ops = append(ops, c.ops...)
	}
	err := p.Multi(ops...)
	if len(changes) > 1 && isRefusal(err) {
		guardsErr := p.Multi(guards...)
		if guardsErr == nil {
			for _, c := range changes {
				p.writeTogether([]change{c})
			}
			return
		}
	}
	for _, c := range changes {
		if err != nil {
			p.fail(c.topic, fmt.Errorf("writing to ZooKeeper: %w", err))
		} else {
			p.cfg.Logf("Topic %s: %s", c.topic, c.what)
		}
	}
}

// checkEpochOp returns the operation that fails a multi if another controller has been elected since the
// pass began.
func (p *pass) checkEpochOp() zkstate.Op {
	return zkstate.Check(zkstate.ControllerEpochPath, p.epochVersion)
}

// isRefusal reports whether ZooKeeper has refused a write, so that it has certainly not happened. After
// any other error, such as a lost connection, it may have.
func isRefusal(err error) bool {
	refusals := []error{zkstate.ErrBadVersion, zkstate.ErrNoNode, zkstate.ErrNodeExists, zkstate.ErrTooLarge, zkstate.ErrNoAuth}
	return slices.ContainsFunc(refusals, func(refused error) bool { return errors.Is(err, refused) })
}

// saveMirror stores p.mirror, if this broker is still the controller and the znode is as it was read.
// Later writes of the pass then expect the new version. A dry run stores nothing.
func (p *pass) saveMirror() error {
	if p.dryRun {
		return nil
	}
	err := p.Multi(p.checkEpochOp(), zkstate.Set(mirrorstate.Path(p.cfg.Name), p.mirror.Encode(), p.version))
	if err != nil {
		return err
	}
	p.version++
	return nil
}
