package states

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"barnabas/tools/plan"
	"barnabas/zkstate"
)

// The checks of the rows. They read ZooKeeper, or ask the brokers as a super user.

func all(checks ...check) check {
	return func(s *scene, stdout string) (err error) {
		for _, c := range checks {
			err = errors.Join(err, c(s, stdout))
		}
		return err
	}
}

// soon is for a result that the command leaves to the brokers, and says so.
func soon(c check) check {
	return func(s *scene, stdout string) error {
		s.eventually(func() error { return c(s, stdout) })
		return nil
	}
}

func znodeHas(path, pattern string) check {
	return func(s *scene, _ string) error {
		data := s.znode(path)
		if data == nil || !regexp.MustCompile(s.expand(pattern)).Match(data) {
			return fmt.Errorf("%s lacks %s: %q", path, pattern, data)
		}
		return nil
	}
}

// znodeLacks also accepts a missing znode, and with an empty pattern only that.
func znodeLacks(path, pattern string) check {
	return func(s *scene, _ string) error {
		if znodeHas(path, pattern)(s, "") == nil {
			return fmt.Errorf("%s is still %q", path, s.znode(path))
		}
		return nil
	}
}

// deleted accepts a mark, since the controller deletes a topic only when it can.
func deleted(s *scene, _ string) error {
	if s.znode("/admin/delete_topics/$N") == nil && s.znode("/brokers/topics/$N") != nil {
		return errors.New("the topic exists, and is not marked for deletion")
	}
	return nil
}

func equal[T comparable](what string, got, want T, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("%s is %v, not %v", what, got, want)
	}
	return err
}

func partitions(topic string, want int) check {
	return func(s *scene, _ string) error {
		return equal("the number of partitions", len(s.assignment(s.expand(topic))), want, nil)
	}
}

func leader(partition, want int32) check {
	return func(s *scene, _ string) error {
		state, err := zkstate.DecodePartitionState(s.znode(zkstate.PartitionStatePath(s.name, partition)))
		return equal("the leader", state.Leader, want, err)
	}
}

// committed checks the offset of group $N in partition 0; -1 is none.
func committed(want int64) check {
	return func(s *scene, _ string) error {
		offsets, err := s.admin.FetchOffsets(s.Context(), s.name)
		got, found := offsets.Lookup(s.name, 0)
		if !found {
			got.At = -1
		}
		return equal("the committed offset", got.At, want, err)
	}
}

func startOffset(want int64) check {
	return func(s *scene, _ string) error {
		offsets, err := s.admin.ListStartOffsets(s.Context(), s.name)
		return equal("the log start offset", offsets[s.name][0].Offset, want, err)
	}
}

// endOffset checks that partition 0 has at least so many records: a repeated command may write twice.
func endOffset(topic string, least int64) check {
	return func(s *scene, _ string) error {
		offsets, err := s.admin.ListEndOffsets(s.Context(), s.expand(topic))
		return equal("the log end offset", min(offsets[s.expand(topic)][0].Offset, least), least, err)
	}
}

func printed(pattern string) check {
	return func(_ *scene, stdout string) error {
		return equal("whether the output matches "+pattern, regexp.MustCompile(pattern).MatchString(stdout), true, nil)
	}
}

// prints reads back with another command.
func prints(line, pattern string) check {
	return func(s *scene, _ string) error {
		p := s.begin(line)
		code := s.exitCode(p)
		if !regexp.MustCompile(s.expand(pattern)).MatchString(p.output()) {
			return fmt.Errorf("%s exits with %d, and does not print %s: %s", line, code, pattern, p.output())
		}
		return nil
	}
}

// layout is the replicas of the partitions of a topic.
type layout map[int32][]int32

// goal judges a layout.
type goal func(layout) error

// now checks the replicas as they are, with those that a reassignment is about to remove.
func now(goals ...goal) check {
	return func(s *scene, _ string) error {
		l := layout{}
		for id, p := range s.assignment(s.name) {
			l[id] = p.Replicas
		}
		return l.judge(goals)
	}
}

// target is the layout once the running reassignments have ended.
func (s *scene) target() layout {
	l := layout{}
	for id, p := range s.assignment(s.name) {
		l[id] = plan.Without(p.Replicas, p.Removing)
	}
	return l
}

// started is for a command that does not wait for its reassignment.
func started(goals ...goal) check {
	return func(s *scene, _ string) error { return s.target().judge(goals) }
}

// planned applies the last reassignment file in the output to the cluster's layout.
func planned(goals ...goal) check {
	return func(s *scene, stdout string) error {
		if _, proposed, found := strings.Cut(stdout, "Proposed partition reassignment configuration"); found {
			stdout = proposed
		}
		var file struct {
			Partitions []struct {
				Topic     string
				Partition int32
				Replicas  []int32
			}
		}
		if err := json.Unmarshal([]byte(stdout), &file); err != nil {
			return err
		}
		l := s.target()
		for _, p := range file.Partitions {
			if p.Topic != s.name {
				return fmt.Errorf("the plan changes topic %s", p.Topic)
			}
			if slices.Contains(p.Replicas, downBroker) && !slices.Contains(s.assignment(s.name)[p.Partition].Replicas, downBroker) &&
				s.znode(zkstate.BrokerIDPath(downBroker)) == nil {
				return fmt.Errorf("partition %d gets a replica on the broker that is down", p.Partition)
			}
			l[p.Partition] = p.Replicas
		}
		return l.judge(goals)
	}
}

func (l layout) judge(goals []goal) (err error) {
	if len(l) == 0 {
		return errors.New("the topic does not exist")
	}
	for _, g := range goals {
		err = errors.Join(err, g(l))
	}
	return err
}

func each(what string, holds func(replicas []int32) bool) goal {
	return func(l layout) error {
		if slices.ContainsFunc(slices.Collect(maps.Values(l)), func(replicas []int32) bool { return !holds(replicas) }) {
			return fmt.Errorf("not every partition %s: %v", what, l)
		}
		return nil
	}
}

func without(id int32) goal {
	return each(fmt.Sprint("avoids broker ", id), func(replicas []int32) bool { return !slices.Contains(replicas, id) })
}

func keeps(id int32) goal {
	return each(fmt.Sprint("keeps broker ", id), func(replicas []int32) bool { return slices.Contains(replicas, id) })
}

func factor(n int) goal {
	return each(fmt.Sprint("has ", n, " replicas"), func(replicas []int32) bool { return len(replicas) == n })
}

// ownRacks holds if no partition has two replicas in a rack. Only brokers 1 and 4 share one.
var ownRacks = each("has its replicas in different racks", func(replicas []int32) bool {
	return !slices.Contains(replicas, 1) || !slices.Contains(replicas, 4)
})

func uses(id int32) goal {
	return func(l layout) error {
		if without(id)(l) == nil {
			return fmt.Errorf("broker %d has no replica: %v", id, l)
		}
		return nil
	}
}

func severalLeaders(l layout) error {
	if each("", func(replicas []int32) bool { return replicas[0] == l[0][0] })(l) == nil {
		return fmt.Errorf("one broker is the preferred leader of all partitions: %v", l)
	}
	return nil
}

func partition(id int32, goals ...goal) goal {
	return func(l layout) error { return layout{id: l[id]}.judge(goals) }
}

func replicasOf(partition int32, want ...int32) goal {
	return func(l layout) error { return equal("the replicas", fmt.Sprint(l[partition]), fmt.Sprint(want), nil) }
}

// empty looks at all topics, also those that the operator cannot see.
func empty(id int32) check {
	return func(s *scene, _ string) error {
		for _, topic := range s.topics() {
			for _, p := range s.assignment(topic) {
				if slices.Contains(p.Replicas, id) {
					return fmt.Errorf("broker %d has a replica of %s", id, topic)
				}
			}
		}
		return nil
	}
}

// unthrottled holds once no command has left a throttle. Those of the state "a move running" stay.
func unthrottled(s *scene, _ string) error {
	return znodeLacks("/config/topics/$N", `throttled.replicas":"\d`)(s, "")
}

func (s *scene) logDir(broker int, name string) string {
	return filepath.Join(s.Dir(), fmt.Sprint("broker-", broker), s.expand(name))
}

func noLogDir(broker int, pattern string) check {
	return func(s *scene, _ string) error {
		found, err := filepath.Glob(s.logDir(broker, pattern))
		return equal("what is left", fmt.Sprint(found), "[]", err)
	}
}

// leaveStrayLog makes the log of a topic that no longer exists.
func (s *scene) leaveStrayLog() {
	dir := s.logDir(1, "$N-gone-0.0123456789abcdef0123456789abcdef-stray")
	require.NoError(s, os.Mkdir(dir, 0o755))
	require.NoError(s, os.WriteFile(filepath.Join(dir, "00000000000000000000.log"), nil, 0o600))
}
