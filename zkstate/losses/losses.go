// Package losses keeps the known and possible losses of committed records in ZooKeeper, one znode per
// topic. The controller and `barnabas recover` add to them, and any broker lists and clears them for an
// operator.
package losses

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

// Root is the parent of the topics' znodes.
const Root = "/cluster/barnabas_losses"

const (
	maxPerTopic  = 1000    // keeps a znode far below ZooKeeper's limit of 1 MB
	maxListBytes = 8 << 20 // of the znodes in one response
	readsAtOnce  = 100
)

// Path returns the znode of a topic's losses.
func Path(topic string) string { return Root + "/" + topic }

type znode struct {
	Version int              `json:"version"`
	Losses  []extension.Loss `json:"elections"`
	More    int              `json:"more,omitempty"`
}

// decode counts unreadable data as one loss without details: the znode exists because of one.
func decode(data []byte) (n znode) {
	if json.Unmarshal(data, &n) != nil || len(n.Losses)+n.More <= 0 {
		return znode{More: 1}
	}
	return n
}

// Decode reads a topic's znode. The result has no version.
func Decode(topic string, data []byte) extension.TopicLosses {
	n := decode(data)
	return extension.TopicLosses{Topic: topic, Losses: n.Losses, More: n.More}
}

// Add returns the write that adds losses to a topic's znode, given the result of reading it. A
// partition has one loss per leader epoch. One that may expire yields to one that does not.
func Add(topic string, read zkstate.Result, added []extension.Loss) zkstate.Op {
	var n znode
	if read.Err == nil {
		n = decode(read.Data)
	}
	for _, l := range added {
		same := slices.IndexFunc(n.Losses, func(o extension.Loss) bool { return o.Partition == l.Partition && o.LeaderEpoch == l.LeaderEpoch })
		if same < 0 && len(n.Losses) >= maxPerTopic {
			same = slices.IndexFunc(n.Losses, extension.Loss.Agreed)
		}
		switch {
		case same >= 0:
			if o := n.Losses[same]; o.Agreed() || len(o.Awaited) > 0 && !l.Agreed() {
				n.Losses = append(slices.Delete(n.Losses, same, same+1), l)
			}
		case len(n.Losses) < maxPerTopic:
			n.Losses = append(n.Losses, l)
		case !l.Agreed():
			n.More++
		}
	}
	return n.write(topic, read)
}

func (n znode) write(topic string, read zkstate.Result) zkstate.Op {
	n.Version = 1
	data, _ := json.Marshal(n) // numbers and strings cannot fail
	if read.Err != nil {
		return zkstate.Create(Path(topic), data)
	}
	return zkstate.Set(Path(topic), data, read.Stat.Version)
}

// Revise returns the write that applies change to each of a topic's losses and drops those that have
// expired, if one is needed. change reports whether it has changed the loss.
func Revise(topic string, read zkstate.Result, now time.Time, change func(*extension.Loss) bool) (_ zkstate.Op, needed bool) {
	if read.Err != nil {
		return zkstate.Op{}, false
	}
	n := decode(read.Data)
	before := len(n.Losses)
	n.Losses = unexpired(n.Losses, now)
	if len(n.Losses)+n.More == 0 {
		return zkstate.Delete(Path(topic), read.Stat.Version), true
	}
	for i := range n.Losses {
		needed = change(&n.Losses[i]) || needed
	}
	return n.write(topic, read), needed || len(n.Losses) < before
}

func unexpired(all []extension.Loss, now time.Time) []extension.Loss {
	return slices.DeleteFunc(all, func(l extension.Loss) bool { return l.Agreed() && l.Expires <= now.UnixMilli() })
}

// Store lists and clears losses.
type Store struct{ ZK *zkstate.Client }

// List returns the losses of a topic, or of all topics if it is "".
func (s Store) List(ctx context.Context, topic string) (*extension.Losses, error) {
	results, err := s.ZK.Do(ctx, []zkstate.Op{zkstate.Sync(Root), zkstate.Children(Root)})
	if err == nil && !errors.Is(results[1].Err, zkstate.ErrNoNode) {
		err = results[1].Err
	}
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(slices.Sorted(slices.Values(results[1].Children)), func(name string) bool { return topic != "" && name != topic })
	list, size := &extension.Losses{Topics: []extension.TopicLosses{}}, 0
	for some := range slices.Chunk(names, readsAtOnce) {
		if size > maxListBytes {
			list.More += len(some)
			continue
		}
		ops := make([]zkstate.Op, len(some))
		for i, name := range some {
			ops[i] = zkstate.Get(Path(name))
		}
		if results, err = s.ZK.Do(ctx, ops); err != nil {
			return nil, err
		}
		for i, r := range results {
			switch {
			case errors.Is(r.Err, zkstate.ErrNoNode): // cleared meanwhile
			case r.Err != nil:
				return nil, r.Err
			default:
				t := Decode(some[i], r.Data)
				t.Version, size = r.Stat.Version, size+len(r.Data)
				// Only a Barnabas controller deletes the expired ones.
				if t.Losses = unexpired(t.Losses, time.Now()); len(t.Losses)+t.More > 0 {
					list.Topics = append(list.Topics, t)
				}
			}
		}
	}
	return list, nil
}

// Clear deletes a topic's losses. It succeeds if there are none, so that it can be retried.
func (s Store) Clear(ctx context.Context, c extension.ClearLosses) error {
	if strings.Contains(c.Topic, "/") || c.Topic == "." || c.Topic == ".." {
		return fmt.Errorf("%q is not a topic name", c.Topic)
	}
	_, err := s.ZK.One(ctx, zkstate.Delete(Path(c.Topic), c.Version))
	switch {
	case errors.Is(err, zkstate.ErrNoNode):
		return nil
	case errors.Is(err, zkstate.ErrBadVersion):
		return fmt.Errorf("topic %s has had another loss meanwhile", c.Topic)
	}
	return err
}
