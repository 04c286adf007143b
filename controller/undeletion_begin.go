package controller

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/mirrors"
	"barnabas/internal/undelete"
	"barnabas/zkstate"
)

// This file begins an undelete: it checks the name, and reserves it.

// keptAfterAttempt leaves time for another attempt after a refusal.
const keptAfterAttempt = 10 * time.Minute

func (c *Core) beginUndelete(u *undeletion) (undelete.Result, error) {
	name, pending := u.Name(), c.cluster.stillDeleting(u.TopicID)
	if refused := c.mayUndelete(u, pending); refused.Code != 0 || refused.Pending {
		return refused, nil
	}
	var err error
	if u.detaches, err = c.mustDetach(u); err != nil {
		return undelete.Result{}, err
	}
	r := *u.record.Record
	r.UntilMs = max(r.UntilMs, c.now.Add(min(keptAfterAttempt, c.cfg.DeletedTopicRetention)).UnixMilli())
	var ops []zkstate.Op
	if pending == nil {
		if ops, err = c.topicCreation(u); err != nil {
			return undelete.Result{}, err
		}
	}
	if refused, err := c.writeRecord(u, &r, ops...); err != nil || refused.Code != 0 {
		return refused, err
	}
	if u.topic = pending; pending == nil {
		tps, err := c.readTopics([]string{name}, true)
		if u.topic = c.cluster.topics[name]; err != nil || u.topic == nil {
			return refusal(kerr.UnknownServerError, "the znode of topic %s was removed meanwhile", name), err
		}
		u.topic.queuedForDeletion, u.topic.beingDeleted, u.topic.deletionStarted = true, true, true
		for _, replica := range c.cluster.replicasOf(tps) {
			c.cluster.partition(replica.TopicPartition).replicas[replica.broker] = deletionSuccessful
		}
	}
	u.topic.undeletion = u
	c.logf(LogInfo, "Undeleting topic %s (id %s) as %s", u.Topic, u.TopicID, name)
	c.beginAttempt(u, phaseNotes)
	return undelete.Result{}, nil
}

// mayUndelete checks the new name. pending is the topic, if its deletion has not ended.
func (c *Core) mayUndelete(u *undeletion, pending *topic) undelete.Result {
	name := u.Name()
	switch holder := c.cluster.topics[name]; {
	case !c.cfg.DeleteTopics:
		return refusal(kerr.TopicDeletionDisabled, "a topic cannot be undeleted while delete.topic.enable is false")
	case name != u.Topic && whyNameIsFixed(u.record.Record) != "":
		return refusal(kerr.InvalidRequest, "%s", whyNameIsFixed(u.record.Record))
	case pending != nil && pending == holder:
		return undelete.Result{}
	case holder != nil && holder.beingDeleted && !holder.deletionIneligible, holder == nil && pending != nil && !pending.deletionIneligible:
		return undelete.Result{Pending: true, Message: "waiting for a deletion to end"}
	case holder != nil && holder.queuedForDeletion:
		return refusal(kerr.TopicAlreadyExists, "another topic has the name %s, and its deletion waits for a replica or a reassignment; "+
			"try again when it has ended", name)
	case holder != nil:
		return nameTaken(u)
	case pending != nil:
		return refusal(kerr.InvalidRequest, "the deletion of %s waits for a replica, so the topic can only be undeleted under that name", pending.name)
	}
	for _, t := range c.cluster.sortedTopics() {
		if strings.ReplaceAll(t.name, ".", "_") == strings.ReplaceAll(name, ".", "_") {
			return refusal(kerr.InvalidTopicException, "the name %s collides with topic %s", name, t.name)
		}
	}
	return undelete.Result{}
}

func nameTaken(u *undeletion) undelete.Result {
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
func (c *Core) mustDetach(u *undeletion) (bool, error) {
	if u.record.Mirror == nil || u.record.Detached || u.Name() != u.Topic {
		return u.record.Mirror != nil, nil
	}
	copied, err := mirrors.DecodeTopic(u.record.Mirror)
	if err != nil || copied.Mirror == "" {
		return false, nil
	}
	found, err := c.read(zkstate.Get(mirrors.Path(copied.Mirror)))
	if err != nil {
		return false, err
	}
	mirror, invalid := mirrors.DecodeMirror(found[0].Data)
	return errors.Is(found[0].Err, zkstate.ErrNoNode) || invalid == nil && mirror.SourceCluster != copied.SourceCluster, nil
}

// topicCreation returns the operations that create the topic as one that is being deleted.
func (c *Core) topicCreation(u *undeletion) ([]zkstate.Op, error) {
	name := u.Name()
	node := zkstate.TopicAssignment{Version: topicNodeVersion, ID: u.id, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	for _, id := range sortedKeys(u.record.Partitions) {
		node.Partitions[id] = zkstate.ReplicaAssignment{Replicas: u.record.Partitions[id].Replicas}
	}
	config := zkstate.EntityConfig{}
	maps.Copy(config, u.record.Configs)
	ops := []zkstate.Op{zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, name), config.Encode()), zkstate.Create(zkstate.DeleteTopicPath(name), nil)}
	if u.record.Mirror != nil && !u.detaches {
		ops = append(ops, zkstate.Create(mirrors.TopicPath(name), u.record.Mirror))
	}
	for i, op := range ops { // a failed creation or deletion may have left one of these
		found, err := c.read(zkstate.Exists(op.Path))
		if err != nil {
			return nil, err
		}
		if found[0].Err == nil {
			ops[i] = zkstate.Set(op.Path, op.Data, found[0].Stat.Version)
		}
	}
	return append(ops, zkstate.Create(zkstate.TopicPath(name), node.Encode())), nil
}
