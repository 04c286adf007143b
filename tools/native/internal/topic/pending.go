package topic

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
)

// This file tells the operator of deletions that wait for a broker. Such a topic is no longer in the
// metadata, so only the controller knows of it. The same holds for topics whose znodes were removed.

// topicsWithConfigs describes topics that are in the metadata. The brokers call a topic unknown if the
// znode of its configs was removed too, so the error says that.
func topicsWithConfigs(c *command.Call, names []string) ([]cluster.Topic, error) {
	topics, err := c.Cluster.Topics(c.Ctx, names)
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return topics, err
	}
	deletions, _ := c.Cluster.PendingDeletions(c.Ctx) // without them, the error is reported as it is
	at := slices.IndexFunc(names, deletions.WasRemoved)
	if at < 0 {
		return nil, err
	}
	c.Note("The znodes of topic %s were removed, and /config/topics/%[1]s is missing too. 'barnabas doctor' says what to do.", names[at])
	return nil, fmt.Errorf("the configs of topic %s are unknown: %w", names[at], err)
}

// deletionBehind returns the deletion that has caused the refusal of a topic's creation, if that
// deletion is known to wait for a broker. Otherwise it returns nil.
func deletionBehind(c *command.Call, topic string, refusal error) *extension.PendingDeletion {
	// Kafka has no error code of its own for this case.
	if !errors.Is(refusal, kerr.TopicAlreadyExists) || !strings.Contains(refusal.Error(), "marked for deletion") {
		return nil
	}
	deletions, _ := c.Cluster.PendingDeletions(c.Ctx) // without them, the refusal is reported as it is
	if d := deletions.Of(topic); d.WaitsForBroker() {
		return d
	}
	return nil
}

func noteWaitingDeletion(c *command.Call, d extension.PendingDeletion) {
	c.Note("The deletion of topic %s waits for %s. The name cannot be used until it completes: %s.", d.Topic, d.Obstacle(), d.Remedy())
}

// replicasOnStoppedBrokers returns, by topic, the brokers that have replicas and are not running. It is
// empty if the metadata cannot be read.
func replicasOnStoppedBrokers(c *command.Call, topics []string) map[string][]int32 {
	running, _, err := c.Cluster.Brokers(c.Ctx)
	if err != nil || len(topics) == 0 {
		return nil
	}
	assignment, _, _ := c.Cluster.Replicas(c.Ctx, topics)
	stopped := map[string][]int32{}
	for _, p := range assignment.Partitions() {
		for _, id := range assignment[p] {
			runs := slices.ContainsFunc(running, func(b cluster.Broker) bool { return b.ID == id })
			if !runs && !slices.Contains(stopped[p.Topic], id) {
				stopped[p.Topic] = append(stopped[p.Topic], id)
			}
		}
	}
	return stopped
}

// reportWaitingDeletions marks the changes of d whose deletion waits for a broker, and says what
// completes it. stopped is the result of replicasOnStoppedBrokers from before the deletion.
func reportWaitingDeletions(c *command.Call, d *command.Changes, topics []string, stopped map[string][]int32) {
	deletions, err := c.Cluster.PendingDeletions(c.Ctx)
	changeOf := map[string]int{}
	for i, one := range slices.Backward(d.Changes) { // a topic's first change counts
		changeOf[one.Name] = i
	}
	for _, topic := range topics {
		pending := deletions.Of(topic)
		if err != nil && len(stopped[topic]) > 0 {
			// Every controller waits for a broker that is down, also one that does not say so.
			pending = &extension.PendingDeletion{Topic: topic, Down: stopped[topic]}
		}
		at, listed := changeOf[topic]
		// Without the controller's word, a deletion that has failed may not have been accepted.
		if !pending.WaitsForBroker() || err != nil && listed && !d.Changes[at].Done {
			continue
		}
		noteWaitingDeletion(c, *pending)
		if listed {
			d.Changes[at].WaitsFor = pending.Brokers()
		}
	}
}

// reportLogsOfRemoved says that the logs are still on disk for each deleted topic of d whose znodes
// were removed by hand. With --purge that is a failure. deletions is from before the deletion.
func reportLogsOfRemoved(c *command.Call, d *command.Changes, deletions *extension.Deletions) (err error) {
	for _, one := range d.Changes {
		if !one.Done || !deletions.WasRemoved(one.Name) {
			continue
		}
		c.Note("The znodes of topic %s had been removed by hand, so its logs stay on the brokers. "+
			"Remove them with 'barnabas unreferenced delete'.", one.Name)
		if c.Bool("purge") {
			err = d.Result(command.Change{Kind: "topic", Name: one.Name, Action: "purge"}, errors.New("its logs are still on disk"))
		}
	}
	return err
}
