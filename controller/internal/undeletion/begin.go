package undeletion

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// keptAfterAttempt leaves time for another attempt after a refusal.
const keptAfterAttempt = 10 * time.Minute

// beginUndelete reserves the name. pending is the topic, if its deletion has not ended.
func (m *Machine) beginUndelete(u *run, pending Topic) (undelete.Result, error) {
	if refused := m.mayUndelete(u, pending); refused.Code != 0 || refused.Pending {
		return refused, nil
	}
	var err error
	if u.detaches, err = m.mustDetach(u); err != nil {
		return undelete.Result{}, err
	}
	r := *u.record.Record
	r.UntilMs = max(r.UntilMs, m.stampTime().Add(min(keptAfterAttempt, m.cfg.Retention)).UnixMilli())
	var ops []zkstate.Op
	if pending.exists() {
		ops, err = m.throttleRemoval(u)
	} else {
		ops, err = m.topicCreation(u)
	}
	if err != nil {
		return undelete.Result{}, err
	}
	if refused, err := m.writeRecord(u, &r, ops...); err != nil || refused.Code != 0 {
		return refused, err
	}
	m.cfg.Infof("Undeleting topic %s (id %s) as %s", u.Topic, u.TopicID, u.Name())
	m.beginAttempt(u, phaseNotes)
	return undelete.Result{}, nil
}

// mayUndelete checks the new name.
func (m *Machine) mayUndelete(u *run, pending Topic) undelete.Result {
	name := u.Name()
	switch holder := m.cluster.Topic(name); {
	case !m.cfg.DeleteTopics:
		return refusal(kerr.TopicDeletionDisabled, "a topic cannot be undeleted while delete.topic.enable is false")
	case name != u.Topic && whyNameIsFixed(u.record.Record) != "":
		return refusal(kerr.InvalidRequest, "%s", whyNameIsFixed(u.record.Record))
	case pending.Name == name:
		return undelete.Result{}
	case holder.goneSoon(), !holder.exists() && pending.goneSoon():
		return undelete.Result{Pending: true, Message: "waiting for a deletion to end"}
	case holder.Queued:
		return refusal(kerr.TopicAlreadyExists, "another topic has the name %s, and its deletion waits for a replica or a reassignment; "+
			"try again when it has ended", name)
	case holder.exists():
		return nameTaken(u)
	case pending.exists():
		return refusal(kerr.InvalidRequest, "the deletion of %s waits for a replica, so the topic can only be undeleted under that name", pending.Name)
	}
	for _, other := range m.cluster.TopicNames() {
		if strings.ReplaceAll(other, ".", "_") == strings.ReplaceAll(name, ".", "_") {
			return refusal(kerr.InvalidTopicException, "the name %s collides with topic %s", name, other)
		}
	}
	return undelete.Result{}
}

func nameTaken(u *run) undelete.Result {
	if why := whyNameIsFixed(u.record.Record); why != "" {
		return refusal(kerr.TopicAlreadyExists, "another topic has the name %s, and %s", u.Name(), why)
	}
	return refusal(kerr.TopicAlreadyExists, "another topic has the name %s. Choose a new name with --as; or stop its clients, "+
		"delete it, and undelete this one with --id", u.Name())
}

// whyNameIsFixed explains why a topic cannot get a new name, and what to do. It is empty if it can.
// Kafka and earlier releases find remote segments by the topic's name, so no alias could last.
func whyNameIsFixed(r *undelete.Record) string {
	if !strings.EqualFold(strings.TrimSpace(r.Configs["remote.storage.enable"]), "true") {
		return ""
	}
	return fmt.Sprintf("the deleted topic %s has remote segments, which are stored by its name, so it cannot get a new name. If another topic has "+
		"the name, stop its clients and delete it, and then undelete this one with --id. The other topic is kept too; "+
		"docs/undelete.md shows how to have both", r.Topic)
}

// mustDetach reports whether the topic is a copy that no mirror would follow or promote.
func (m *Machine) mustDetach(u *run) (bool, error) {
	if u.record.Mirror == nil || u.record.Detached || u.Name() != u.Topic {
		return u.record.Mirror != nil, nil
	}
	copied, err := mirrorstate.DecodeTopic(u.record.Mirror)
	if err != nil || copied.Mirror == "" {
		return false, nil
	}
	found, err := m.zk.Read(zkstate.Get(mirrorstate.Path(copied.Mirror)))
	if err != nil {
		return false, err
	}
	mirror, invalid := mirrorstate.DecodeMirror(found[0].Data)
	return errors.Is(found[0].Err, zkstate.ErrNoNode) || invalid == nil && mirror.SourceCluster != copied.SourceCluster, nil
}

// withoutThrottledReplicas returns a topic's overrides without the lists of replicas that a reassignment
// throttles. No reassignment outlasts a deletion, and the tool that set the lists cannot remove them from
// a deleted topic. A wildcard stays, since operators also set it for good.
func withoutThrottledReplicas(configs map[string]string) zkstate.EntityConfig {
	kept := zkstate.EntityConfig{}
	maps.Copy(kept, configs)
	for _, name := range []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"} {
		if strings.Contains(kept[name], ":") {
			delete(kept, name)
		}
	}
	return kept
}

// throttleRemoval returns the operation that applies withoutThrottledReplicas to a topic whose znodes still exist.
func (m *Machine) throttleRemoval(u *run) ([]zkstate.Op, error) {
	if len(withoutThrottledReplicas(u.record.Configs)) == len(u.record.Configs) {
		return nil, nil
	}
	path := zkstate.EntityPath(zkstate.TopicEntity, u.Name())
	found, err := m.zk.Read(zkstate.Get(path))
	if err != nil {
		return nil, err
	}
	configs, invalid := zkstate.DecodeEntityConfig(found[0].Data)
	if found[0].Err != nil || invalid != nil {
		return nil, nil // the lists are no reason to refuse the undelete
	}
	return []zkstate.Op{zkstate.Set(path, withoutThrottledReplicas(configs).Encode(), found[0].Stat.Version)}, nil
}

// topicCreation returns the operations that create the topic as one that is being deleted.
func (m *Machine) topicCreation(u *run) ([]zkstate.Op, error) {
	name := u.Name()
	node := zkstate.TopicAssignment{Version: 3, ID: u.id, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	for _, id := range lists.SortedKeys(u.record.Partitions) {
		node.Partitions[id] = zkstate.ReplicaAssignment{Replicas: u.record.Partitions[id].Replicas}
	}
	config := withoutThrottledReplicas(u.record.Configs)
	ops := []zkstate.Op{zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, name), config.Encode()), zkstate.Create(zkstate.DeleteTopicPath(name), nil)}
	if u.record.Mirror != nil && !u.detaches {
		ops = append(ops, zkstate.Create(mirrorstate.TopicPath(name), u.record.Mirror))
	}
	for i, op := range ops { // a failed creation or deletion may have left one of these
		found, err := m.zk.Read(zkstate.Exists(op.Path))
		if err != nil {
			return nil, err
		}
		if found[0].Err == nil {
			ops[i] = zkstate.Set(op.Path, op.Data, found[0].Stat.Version)
		}
	}
	return append(ops, zkstate.Create(zkstate.TopicPath(name), node.Encode())), nil
}
