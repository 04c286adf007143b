package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
)

// An operator deletes topics, and then undeletes them, purges them or lets them expire (H62). A
// topic that is back continues its history, also under a new name, so every invariant on committed
// records applies to it.

const (
	deletedRetention = 8 * time.Second

	plantedEmptyForMissing = "a kept log that is gone counts as empty"
	plantedNoPurge         = "a purge leaves the logs"
)

// undeletes is the operator's state. It is nil in a run that keeps no deleted topics.
type undeletes struct {
	s *Sim
	// reserved has the names that an undelete was sent for. They are not created again: the history
	// goes by name.
	reserved map[string]bool
	purged   map[string]bool                  // by topic id
	epochs   map[string]int32                 // the highest leader epoch with a leader, by partition and topic id
	names    map[topicref.TopicID]incarnation // the last name of each topic that the operator has deleted
	commands int
}

func (s *Sim) drawUndeletes() {
	planted := s.hasPlantedBug(plantedEmptyForMissing) || s.hasPlantedBug(plantedNoPurge)
	if (s.only.undeletes || planted) && s.ibp.AtLeast(2, 8, 0) {
		s.undeletes = &undeletes{s: s, reserved: map[string]bool{}, purged: map[string]bool{}, epochs: map[string]int32{},
			names: map[topicref.TopicID]incarnation{}}
		s.undeletes.plan()
	}
}

func (u *undeletes) reserves(name string) bool {
	if u == nil || !u.reserved[name] {
		return false
	}
	return slices.ContainsFunc(u.records(), func(id string) bool { return u.record(id).Topic == name })
}

func (u *undeletes) records() []string {
	if root := u.s.zk.leader.nodes[undelete.Root]; root != nil {
		return sortedNames(root.children)
	}
	return nil
}

func (u *undeletes) record(id string) *undelete.Record {
	n := u.s.zk.leader.nodes[undelete.Path(id)]
	if n == nil {
		return nil
	}
	r, err := undelete.DecodeRecord(n.data)
	must(err)
	return r
}

// mayReturn models the check before a tiered topic's deletion is marked. noted is the zxid of the
// request that the broker has seen; a later one is for the topic after its undelete.
func (u *undeletes) mayReturn(name string, id topicref.TopicID, noted int64) bool {
	if u == nil {
		return false
	}
	a, _, exists := u.s.topicNode(name)
	request := u.s.zk.leader.nodes[zkstate.DeleteTopicPath(name)]
	return u.isKept(id) || exists && a.ID == id && (request == nil || request.czxid != noted)
}

func (u *undeletes) isKept(id topicref.TopicID) bool {
	if u == nil {
		return false
	}
	r := u.record(id.String())
	return r != nil && r.UntilMs > 0 && !r.Undeleted
}

// plan deletes a topic now and then, and soon regrets it.
func (u *undeletes) plan() {
	s := u.s
	s.duringFaults(s.w.between(time.Second, 5*time.Second), func() {
		u.plan()
		s.runUnlessDropped(func() {
			names := s.plainTopics()
			if len(names) == 0 {
				return
			}
			name := pick(s.w, names)
			a, _, ok := s.topicNode(name)
			if !ok || a.ID == (topicref.TopicID{}) {
				return
			}
			_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(zkstate.DeleteTopicPath(name), nil)})
			u.commands++
			command := undelete.Command{Verb: undelete.Undelete, ID: fmt.Sprint(u.commands), Topic: name, TopicID: a.ID.String()}
			if s.w.chance(0.2) {
				command.Verb = undelete.Purge
			} else if u.commands%2 == 1 && s.tiers == nil && s.site == nil { // tiered topics and copies keep their names
				command.As = fmt.Sprintf("r%d", u.commands)
			}
			u.names[a.ID] = s.incarnation(topicref.TopicPartition{Topic: name})
			creation := s.facts.topicCreations[name]
			s.w.schedule(s.w.between(0, 2*time.Second), func() { u.send(command, creation, 40) })
		})
	})
}

// send repeats a command until it has succeeded. A refusal is followed by a new attempt.
func (u *undeletes) send(command undelete.Command, creation, tries int) {
	s := u.s
	if tries == 0 || command.As == "" && s.facts.topicCreations[command.Topic] != creation {
		return
	}
	u.reserved[command.Name()] = u.reserved[command.Name()] || command.Verb == undelete.Undelete
	done := false
	s.w.schedule(s.w.between(100*time.Millisecond, 400*time.Millisecond), func() {
		if !done {
			u.send(command, creation, tries-1)
		}
	})
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version = 6
	undelete.Attach(&req.UnknownTags, command)
	s.sendAdminRequest(req, func(resp kmsg.Response) {
		r, _ := undelete.Read[undelete.Result](&resp.(*kmsg.DeleteTopicsResponse).UnknownTags)
		traced := r
		traced.Saved = nil // its address would make two traces of one seed differ
		s.w.tracef("%s of %s: %+v", command.Verb, command.Topic, traced)
		switch done = r.Code == 0 && !r.Pending; {
		case done && command.Verb == undelete.Purge:
			s.Done.Purges++
		case done && command.As != "":
			s.Done.Renames++
		case r.Code == kerr.ReplicaNotAvailable.Code:
			s.Done.RefusedUndeletes++
			command.ID, tries = command.ID+"+", min(tries, 4)
		case r.Code != 0 && r.Code != kerr.NotController.Code:
			command.ID += "+"
		}
	})
}

// noteChange is called for each change in ZooKeeper.
func (u *undeletes) noteChange(c change) {
	if u == nil {
		return
	}
	s := u.s
	path, ofTopic := strings.CutPrefix(c.path, zkstate.TopicsPath+"/")
	name, below, _ := strings.Cut(path, "/")
	if ofTopic && below == "" && c.kind == zkstate.OpCreate {
		u.followName(name)
	}
	if ofTopic && c.kind != zkstate.OpDelete && strings.HasSuffix(below, "/state") {
		a, _, _ := s.topicNode(name)
		state, _ := zkstate.DecodePartitionState(c.data)
		key := below + a.ID.String()
		if highest, led := u.epochs[key]; state.Leader >= 0 && !s.zk.leader.nodes[zkstate.DeleteTopicsPath].children[name] {
			s.check(!led || state.LeaderEpoch >= highest, "I30: %s is back in leader epoch %d after %d", c.path, state.LeaderEpoch, highest)
			u.epochs[key] = state.LeaderEpoch
		}
	}
	id, isRecord := strings.CutPrefix(c.path, undelete.Root+"/")
	if !isRecord {
		return
	}
	if c.kind == zkstate.OpDelete {
		s.Done.RecordsRemoved++
		return
	}
	r, err := undelete.DecodeRecord(c.data)
	if s.check(err == nil, "I19: %s is %q", c.path, c.data); err != nil {
		return
	}
	s.check(!u.purged[id] || r.UntilMs == 0, "I30: topic %s is kept again after its purge", r.Topic)
	if u.purged[id] = r.UntilMs == 0; r.Undeleted {
		s.Done.Undeletes++
	}
}

// followName carries what is known of a deleted topic over to the name that an undelete gives it.
func (u *undeletes) followName(name string) {
	s := u.s
	a, _, _ := s.topicNode(name)
	from, deleted := u.names[a.ID]
	to := s.incarnation(topicref.TopicPartition{Topic: name})
	if !deleted || from == to {
		return
	}
	u.names[a.ID] = to
	for p := range int32(len(a.Partitions)) {
		from.tp.Partition, to.tp.Partition = p, p
		isNew := s.histories[to] == nil
		s.histories[to] = s.history(from)
		for _, n := range s.nodes {
			carry(n.incompleteLogs, from, to)
			carry(n.checkpointedWatermarks, from, to)
			carry(n.damaged, from.tp, to.tp)
			carry(n.damagedRecords, from.tp, to.tp)
			carry(n.idsBeforeDamage, from.tp, to.tp)
		}
		for _, producer := range s.producers { // a client starts at sequence number 0 under a new name
			if old := producer.to[from]; old != nil && producer.to[to] == nil && isNew {
				producer.to[to] = &partitionProducer{pid: old.pid}
			}
		}
	}
}

// wasRenamed reports whether an undelete under a new name has appended a producer reset to a log.
func wasRenamed(log *commitlog.Log) bool {
	epoch, _ := log.EpochAt(log.EndOffset() - 1)
	return epoch >= record.MinProducerResetEpoch
}

func carry[K comparable, V any](m map[K]V, from, to K) {
	if v, found := m[from]; found {
		m[to] = v
	}
}

// converged returns an error while something of a deleted topic is left (I30).
func (u *undeletes) converged() error {
	if u == nil {
		return nil
	}
	for _, id := range u.records() {
		// A controller whose clock was ahead has recorded a time that the run does not reach.
		if u.record(id).UntilMs < u.s.wallClock().Add(deletedRetention).UnixMilli() {
			return fmt.Errorf("I30: the record of deleted topic %s is left", u.record(id).Topic)
		}
	}
	for _, n := range u.s.nodes {
		for _, k := range n.broker.logs.Kept() {
			if k.UntilMs < u.s.wallClock().Add(deletedRetention).UnixMilli() {
				return fmt.Errorf("I30: broker %d keeps a log of deleted topic %s", n.id, k.Topic)
			}
		}
	}
	return nil
}

// admitControl models the handlers' part: it passes a request through the filter, and carries out a
// step. The response is nil for any other request that is not late.
func (b *broker) admitControl(req kmsg.Request) (resp kmsg.Response) {
	switch req := req.(type) {
	case *kmsg.UpdateMetadataRequest:
		control, _ := undelete.Read[undelete.Control](&req.UnknownTags)
		if !b.lateRequests.Admit(req.ControllerEpoch, req.BrokerEpoch, control.Serial, func() {}) {
			return &kmsg.UpdateMetadataResponse{Version: req.Version, ErrorCode: kerr.StaleControllerEpoch.Code}
		}
	case *kmsg.StopReplicaRequest:
		control, _ := undelete.Read[undelete.Control](&req.UnknownTags)
		if !b.lateRequests.Admit(req.ControllerEpoch, req.BrokerEpoch, control.Serial, func() {}) {
			return &kmsg.StopReplicaResponse{Version: req.Version, ErrorCode: kerr.StaleControllerEpoch.Code}
		}
		if control.Step != nil {
			return b.undeleteStep(req, control.Step)
		}
	}
	return nil
}

func (b *broker) undeleteStep(req *kmsg.StopReplicaRequest, step *undelete.Step) kmsg.Response {
	s, purges := b.n.s, step.Purge
	step.Purge = purges && !s.hasPlantedBug(plantedNoPurge)
	report, err := b.replicas.Undelete(partition.StopReplicas{ControllerID: req.ControllerID, ControllerEpoch: req.ControllerEpoch, BrokerEpoch: req.BrokerEpoch}, step)
	if purges && err == nil {
		s.check(!slices.ContainsFunc(b.logs.Kept(), func(k commitlog.KeptLog) bool { return k.TopicID == step.TopicID }),
			"I30: broker %d keeps a log of %s after its purge", b.n.id, step.Topic)
	}
	for _, p := range step.Restore {
		if s.hasPlantedBug(plantedEmptyForMissing) && !slices.ContainsFunc(report.Logs, func(l undelete.Log) bool { return l.Partition == p }) {
			report.Logs = append(report.Logs, undelete.Log{Partition: p, Whole: true})
		}
	}
	resp := &kmsg.StopReplicaResponse{Version: req.Version, ErrorCode: codeOf(err)}
	undelete.Attach(&resp.UnknownTags, report)
	return resp
}

func keptBy(req *kmsg.StopReplicaRequest) map[string]undelete.Keep {
	control, _ := undelete.Read[undelete.Control](&req.UnknownTags)
	return control.Keep
}
