package sharing

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// DeadLetterTopics checks, creates and writes to dead-letter topics (KIP-1191).
type DeadLetterTopics struct {
	ZK      *zkstate.Client
	Admin   *admin.Admin
	Cluster *metadata.Cache
	Peers   *peer.Pool
	Values  func() *config.Values
	Named   func() []string // the dead-letter topics in the configs of all groups

	accepted sync.Map // by topic id: when the topic's config was last seen to allow dead letters
	soonOnce sync.Once
	soon     chan struct{}
}

const (
	recheckAfter   = time.Second // while dead letters are written
	checkTimeout   = time.Second
	produceTimeout = 10 * time.Second
)

// check returns nil if a topic accepts dead letters, a refusedError if it does not, and another error
// if that is unknown. It asks ZooKeeper, since a topic that is missing from the metadata may still
// exist. With mayCreate, it creates a missing topic if the broker's configs allow that.
func (d *DeadLetterTopics) check(ctx context.Context, name string, mayCreate bool) error {
	v := d.Values()
	if err := checkDeadLetterTopicName(name, v.String("errors.deadletterqueue.topic.name.prefix")); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	node, err := d.ZK.One(ctx, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, name)))
	missing := errors.Is(err, zkstate.ErrNoNode)
	switch {
	case missing && mayCreate && v.Bool("errors.deadletterqueue.auto.create.topics.enable"):
		return d.create(ctx, name)
	case missing:
		return refusedError{fmt.Errorf("the dead-letter topic %s does not exist", name)}
	case err != nil:
		return err
	}
	return checkDeadLetterTopicConfig(name, node.Data)
}

// create creates a topic that accepts dead letters, with the broker's default partition count and
// replication factor.
func (d *DeadLetterTopics) create(ctx context.Context, name string) error {
	spec := admin.TopicSpec{
		Name:              name,
		Partitions:        -1,
		ReplicationFactor: -1,
		Configs: []admin.ConfigEntry{
			{Name: groupconfig.AcceptsDeadLetters, Value: new("true")},
			{Name: "message.timestamp.type", Value: new("CreateTime")},
		},
	}
	return d.Admin.CreateTopics(ctx, []admin.TopicSpec{spec}, false)[0].Err
}

// find returns the metadata of a topic if it accepts dead letters. It checks the topic's config at
// most every recheckAfter; without ZooKeeper, the last check holds. A missing topic is created if that
// is allowed, and has a retriable error until it is in the metadata.
func (d *DeadLetterTopics) find(ctx context.Context, name string) (*metadata.Topic, error) {
	t := d.Cluster.Load().Topic(name)
	if t == nil || len(t.Partitions) == 0 {
		if err := d.check(ctx, name, true); err != nil {
			return nil, err
		}
		return nil, kerr.LeaderNotAvailable
	}
	acceptedAt, acceptedBefore := d.accepted.Load(t.ID)
	if acceptedBefore && time.Since(acceptedAt.(time.Time)) < recheckAfter {
		return t, nil
	}
	err := d.check(ctx, name, true)
	if !mayWriteLetters(err, acceptedBefore) {
		d.accepted.Delete(t.ID)
		return nil, err
	}
	d.accepted.Store(t.ID, time.Now())
	return t, nil
}

// The intervals of checkAhead.
const (
	lookForTopicsEvery = time.Second // reads only memory
	recheckRefused     = 10 * time.Second
	recheckAccepted    = 10 * time.Minute
)

// checkAhead checks the groups' dead-letter topics before they are used, until ctx ends. Otherwise a
// broker's first dead letter would wait for ZooKeeper, and the queue would stop at its lock limit.
func (d *DeadLetterTopics) checkAhead(ctx context.Context) {
	ticker := time.NewTicker(lookForTopicsEvery)
	defer ticker.Stop()
	var due map[topicref.TopicID]time.Time
	for {
		due = d.checkDue(ctx, due)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-d.wakeups():
		}
	}
}

// checkDue checks each existing dead-letter topic whose time in due has passed, or that has none. It
// returns the times of the next checks, which omit the topics that no group names any more.
func (d *DeadLetterTopics) checkDue(ctx context.Context, due map[topicref.TopicID]time.Time) map[topicref.TopicID]time.Time {
	next := map[topicref.TopicID]time.Time{}
	for _, name := range d.Named() {
		t := d.Cluster.Load().Topic(name)
		if t == nil {
			continue
		}
		next[t.ID] = due[t.ID]
		now := time.Now()
		if now.After(due[t.ID]) {
			interval := d.checkOnce(ctx, t)
			next[t.ID] = now.Add(interval)
		}
	}
	return next
}

// checkOnce checks whether a topic accepts dead letters, remembers the result for find, and returns
// the time until the topic's next check.
func (d *DeadLetterTopics) checkOnce(ctx context.Context, t *metadata.Topic) time.Duration {
	err := d.check(ctx, t.Name, false)
	switch {
	case err == nil:
		// The zero time makes the first dead letter check again, if ZooKeeper responds then.
		d.accepted.LoadOrStore(t.ID, time.Time{})
		return recheckAccepted
	case isRefused(err):
		d.accepted.Delete(t.ID)
		return recheckRefused
	}
	return 0 // ZooKeeper has not responded, and may do so only briefly
}

// wakeups returns the channel by which checkSoon wakes checkAhead, and creates it at the first call.
func (d *DeadLetterTopics) wakeups() chan struct{} {
	d.soonOnce.Do(func() { d.soon = make(chan struct{}, 1) })
	return d.soon
}

// checkSoon makes checkAhead look for new topics now, and not at its next tick. It never blocks.
func (d *DeadLetterTopics) checkSoon() {
	wait.Signal(d.wakeups())
}

// produce writes a batch to a dead-letter topic once, with acks=all. The partition is the source
// partition's index modulo the topic's partition count. It returns a refusedError if a retry would not
// help.
func (d *DeadLetterTopics) produce(ctx context.Context, name string, sourcePartition int32, batch record.Batch) error {
	t, err := d.find(ctx, name)
	if err != nil {
		return err
	}
	p := t.Partitions[int(sourcePartition)%len(t.Partitions)]
	if p.Leader == metadata.NoLeader {
		return kerr.LeaderNotAvailable
	}
	const version = 9
	req := &kmsg.ProduceRequest{
		Acks:          -1,
		TimeoutMillis: int32(produceTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic:      name,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.ID, Records: batch}},
		}},
	}
	resp, err := d.Peers.Request(ctx, p.Leader, req, version)
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return errors.New("the Produce response has no result for the partition")
	}
	return produceError(name, topics[0].Partitions[0].ErrorCode)
}
