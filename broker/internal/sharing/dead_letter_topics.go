package sharing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin"
	"barnabas/broker/metadata"
	"barnabas/broker/record"
	"barnabas/config"
	"barnabas/internal/engine/peerclient"
	"barnabas/internal/groupconfig"
	"barnabas/zkstate"
)

// DeadLetterTopics checks, creates and writes to dead-letter topics (KIP-1191).
type DeadLetterTopics struct {
	ZK      *zkstate.Client
	Admin   *admin.Admin
	Cluster *metadata.Cache
	Peers   *peerclient.Pool
	Values  func() *config.Values
	Named   func() []string // the dead-letter topics in the configs of all groups

	accepted sync.Map // by topic id: when the topic's config was last seen to allow dead letters
	soonOnce sync.Once
	soon     chan struct{}
}

// refusedError is a failure that a retry would not end.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

const (
	recheckAfter   = time.Second
	produceTimeout = 10 * time.Second
)

// check asks ZooKeeper, since a topic that is missing from the metadata may still exist.
func (d *DeadLetterTopics) check(ctx context.Context, name string, mayCreate bool) error {
	v := d.Values()
	if prefix := v.String("errors.deadletterqueue.topic.name.prefix"); !strings.HasPrefix(name, prefix) {
		return refusedError{fmt.Errorf("the dead-letter topic %q does not begin with errors.deadletterqueue.topic.name.prefix=%s", name, prefix)}
	}
	if err := admin.ValidateTopicName(name); err != nil {
		return refusedError{err}
	}
	ctx, cancel := context.WithTimeout(ctx, recheckAfter)
	defer cancel()
	node, err := d.ZK.One(ctx, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, name)))
	switch {
	case errors.Is(err, zkstate.ErrNoNode) && mayCreate && v.Bool("errors.deadletterqueue.auto.create.topics.enable"):
		return d.Admin.CreateTopics(ctx, []admin.TopicSpec{{Name: name, Partitions: -1, ReplicationFactor: -1, Configs: []admin.ConfigEntry{
			{Name: groupconfig.AcceptsDeadLetters, Value: new("true")}, {Name: "message.timestamp.type", Value: new("CreateTime")},
		}}}, false)[0].Err
	case errors.Is(err, zkstate.ErrNoNode):
		return refusedError{fmt.Errorf("the dead-letter topic %s does not exist", name)}
	case err != nil:
		return err
	}
	configs, err := zkstate.DecodeEntityConfig(node.Data)
	if err == nil && !strings.EqualFold(config.Trim(configs[groupconfig.AcceptsDeadLetters]), "true") {
		return refusedError{fmt.Errorf("the dead-letter topic %s does not have %s=true", name, groupconfig.AcceptsDeadLetters)}
	}
	return err
}

// find returns a topic that accepts dead letters. Without ZooKeeper, the last check holds.
func (d *DeadLetterTopics) find(ctx context.Context, name string) (*metadata.Topic, error) {
	t := d.Cluster.Load().Topic(name)
	if t == nil || len(t.Partitions) == 0 {
		return nil, cmp.Or[error](d.check(ctx, name, true), kerr.LeaderNotAvailable)
	}
	at, known := d.accepted.Load(t.ID)
	if known && time.Since(at.(time.Time)) < recheckAfter {
		return t, nil
	}
	err := d.check(ctx, name, true)
	if _, refused := errors.AsType[refusedError](err); refused || err != nil && !known {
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
	due := map[metadata.TopicID]time.Time{}
	for {
		next := map[metadata.TopicID]time.Time{}
		for _, name := range d.Named() {
			t := d.Cluster.Load().Topic(name)
			if t == nil {
				continue
			}
			next[t.ID] = due[t.ID]
			if time.Now().After(due[t.ID]) {
				next[t.ID] = time.Now().Add(d.checkOnce(ctx, t))
			}
		}
		due = next
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-d.wakeups():
		}
	}
}

// checkOnce returns the time until the topic's next check.
func (d *DeadLetterTopics) checkOnce(ctx context.Context, t *metadata.Topic) time.Duration {
	err := d.check(ctx, t.Name, false)
	if err == nil {
		// The zero time makes the first dead letter check again, if ZooKeeper responds then.
		d.accepted.LoadOrStore(t.ID, time.Time{})
		return recheckAccepted
	}
	if _, refused := errors.AsType[refusedError](err); refused {
		d.accepted.Delete(t.ID)
		return recheckRefused
	}
	return 0 // ZooKeeper has not responded, and may do so only briefly
}

func (d *DeadLetterTopics) wakeups() chan struct{} {
	d.soonOnce.Do(func() { d.soon = make(chan struct{}, 1) })
	return d.soon
}

// checkSoon makes checkAhead look for new topics now.
func (d *DeadLetterTopics) checkSoon() {
	select {
	case d.wakeups() <- struct{}{}:
	default:
	}
}

// produce writes a batch to the partition that belongs to a source partition.
func (d *DeadLetterTopics) produce(ctx context.Context, name string, source int32, batch record.Batch) error {
	t, err := d.find(ctx, name)
	if err != nil {
		return err
	}
	p := t.Partitions[int(source)%len(t.Partitions)]
	if p.Leader == metadata.NoLeader {
		return kerr.LeaderNotAvailable
	}
	const version = 9
	resp, err := d.Peers.Request(ctx, p.Leader, &kmsg.ProduceRequest{
		Acks: -1, TimeoutMillis: int32(produceTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.ID, Records: batch}}}},
	}, version)
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return errors.New("the Produce response has no result for the partition")
	}
	err = kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
	if err != nil && !kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownServerError) {
		return refusedError{fmt.Errorf("the dead-letter topic %s: %w", name, err)}
	}
	return err
}
