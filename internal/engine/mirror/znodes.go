package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"barnabas/admin"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// copied is a mirrored or promoted topic.
type copied struct {
	mirrors.Topic
	name, path string
	version    int32
	err        error // the znode, or that of the topic, cannot be used
	gone       bool  // the topic was deleted, or is being deleted

	assignment        zkstate.TopicAssignment
	assignmentVersion int32
}

func (t *copied) partitions() int { return len(t.assignment.Partitions) }

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// read fails unless each znode was read or is missing.
func read(zk ZooKeeper, ops ...zkstate.Op) ([]zkstate.Result, error) {
	if len(ops) == 0 {
		return nil, nil
	}
	results, err := zk.Read(ops...)
	for i, r := range results {
		if err == nil && r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode) {
			err = fmt.Errorf("reading %s from ZooKeeper: %w", ops[i].Path, r.Err)
		}
	}
	return results, err
}

func readEach[T any](zk ZooKeeper, items []T, path func(T) string) ([]zkstate.Result, error) {
	ops := make([]zkstate.Op, len(items))
	for i, item := range items {
		ops[i] = zkstate.Get(path(item))
	}
	return read(zk, ops...)
}

func children(zk ZooKeeper, path string) ([]string, error) {
	results, err := read(zk, zkstate.Children(path))
	if err != nil {
		return nil, err
	}
	return slices.Sorted(slices.Values(results[0].Children)), nil
}

// readCopies reads the znodes of mirrored topics, and then those of promoted ones, so that it does not
// miss a topic that moves. It returns those that pass keep, by name.
func readCopies(zk ZooKeeper, keep func(*copied) bool) ([]*copied, error) {
	var all []*copied
	for _, root := range []string{mirrors.TopicsRoot, mirrors.PromotedRoot} {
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
	slices.SortStableFunc(all, func(a, b *copied) int { return cmp.Compare(a.name, b.name) })
	return slices.CompactFunc(all, func(a, b *copied) bool { return a.name == b.name && a.ID == b.ID }), nil
}

func readCopiesIn(zk ZooKeeper, root string, names []string, keep func(*copied) bool) (all []*copied, err error) {
	results, err := readEach(zk, names, func(name string) string { return root + "/" + name })
	if err != nil {
		return nil, err
	}
	for i, r := range results {
		topic, err := mirrors.DecodeTopic(r.Data)
		if t := (&copied{Topic: *topic, name: names[i], path: root + "/" + names[i], version: r.Stat.Version, err: err}); r.Err == nil && keep(t) {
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
	if results, err = readEach(zk, all, func(t *copied) string { return zkstate.TopicPath(t.name) }); err != nil {
		return nil, err
	}
	for i, t := range all {
		if _, marked := slices.BinarySearch(deleting, t.name); marked || results[i].Err != nil {
			t.gone = true
			t.assignmentVersion = zkstate.AnyVersion
			if results[i].Err == nil {
				t.err = errBeingDeleted
			}
			continue
		}
		t.assignment, err = zkstate.DecodeTopicAssignment(results[i].Data)
		if err == nil && t.assignment.ID == (zkstate.TopicID{}) {
			err = errors.New("it has lost its topic id")
		}
		t.err, t.assignmentVersion = cmp.Or(t.err, err), results[i].Stat.Version
		t.gone = t.err == nil && t.assignment.ID.String() != t.ID
	}
	return all, nil
}

var errBeingDeleted = errors.New("it is being deleted")

// ForgetDeleted deletes the znodes of those topics that were promoted, and are deleted or being deleted.
// It needs no mirror, and any broker may call it.
func ForgetDeleted(zk ZooKeeper, topics []string) error {
	promoted, err := readCopiesIn(zk, mirrors.PromotedRoot, topics, func(*copied) bool { return true })
	for _, t := range promoted {
		if t.gone {
			if failure := zk.Multi(zkstate.Delete(t.path, t.version)); !errors.Is(failure, zkstate.ErrNoNode) {
				err = cmp.Or(err, failure)
			}
		}
	}
	return err
}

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
		id, notID := strconv.ParseInt(names[i], 10, 32)
		if b, malformed := zkstate.DecodeBroker(int32(id), r.Data); cmp.Or(r.Err, notID, malformed) == nil {
			brokers = append(brokers, admin.BrokerRack{ID: b.ID, Rack: b.Rack})
		}
	}
	slices.SortFunc(brokers, func(a, b admin.BrokerRack) int { return cmp.Compare(a.ID, b.ID) })
	return brokers, nil
}

// highestEpochs returns the highest leader epoch of each topic here.
func highestEpochs(zk ZooKeeper, topics []*copied) (map[string]int32, error) {
	var names, paths []string
	for _, t := range topics {
		for _, p := range sortedKeys(t.assignment.Partitions) {
			names, paths = append(names, t.name), append(paths, zkstate.PartitionStatePath(t.name, p))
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

// rewrite returns the change that stores t, unless its znode has changed since it was read.
func rewrite(t *copied, format string, args ...any) change {
	return change{t.name, []zkstate.Op{zkstate.Set(t.path, t.Encode(), t.version)}, fmt.Sprintf(format, args...)}
}

// The limits of a multi that has several changes.
const (
	multiBytes   = 256 << 10
	multiChanges = 200
)

// write makes changes while this broker is the controller and the mirror is as it was read.
func (p *pass) write(changes []change) {
	for len(changes) > 0 && !p.dry {
		ops, n := []zkstate.Op{zkstate.Check(zkstate.ControllerEpochPath, p.fence), zkstate.Check(mirrors.Path(p.cfg.Name), p.version)}, 0
		for size := 0; n < min(len(changes), multiChanges); n++ {
			for _, op := range changes[n].ops {
				size += len(op.Path) + len(op.Data)
			}
			if size > multiBytes && n > 0 {
				break
			}
			ops = append(ops, changes[n].ops...)
		}
		err := p.Multi(ops...)
		if n > 1 && err != nil && !isOutage(err) && p.Multi(ops[:2]...) == nil {
			for i := range n { // one topic must not hold up the others
				p.write(changes[i : i+1])
			}
		} else {
			for _, c := range changes[:n] {
				if err != nil {
					p.fail(c.topic, fmt.Errorf("writing to ZooKeeper: %w", err))
				} else {
					p.cfg.Logf("Topic %s: %s", c.topic, c.what)
				}
			}
		}
		changes = changes[n:]
	}
}

// isOutage reports whether ZooKeeper has not refused a write, which may then have happened.
func isOutage(err error) bool {
	return !slices.ContainsFunc([]error{zkstate.ErrBadVersion, zkstate.ErrNoNode, zkstate.ErrNodeExists, zkstate.ErrTooLarge, zkstate.ErrNoAuth},
		func(refusal error) bool { return errors.Is(err, refusal) })
}

// save stores p.mirror.
func (p *pass) save() error {
	if p.dry {
		return nil
	}
	err := p.Multi(zkstate.Check(zkstate.ControllerEpochPath, p.fence), zkstate.Set(mirrors.Path(p.cfg.Name), p.mirror.Encode(), p.version))
	if err == nil {
		p.version++
	}
	return err
}
