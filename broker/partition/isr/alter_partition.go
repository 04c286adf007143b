package isr

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
)

// AlterPartition changes ISRs by AlterPartition requests to the controller (KIP-497).
//
// One request is in flight at a time, and the next carries all changes submitted meanwhile. A
// request that gets no response, or a top-level error, is sent again. That is safe: the controller
// compares the partition epoch, and reports success for a change that is already applied.
type AlterPartition struct {
	request     RequestFunc
	brokerID    int32
	brokerEpoch func() int64
	useTopicIDs bool
	log         *logrus.Entry

	wake   chan struct{}
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu struct {
		sync.Mutex
		pending map[topicref.TopicPartition]pendingChange
	}
}

type pendingChange struct {
	partition.ISRChange
	done   func(partition.ISRChanged, error)
	resent bool // an earlier attempt may still reach the controller
}

const retryBackoff = 50 * time.Millisecond

// RequestFunc sends a request to the controller, at no higher version than maxVersion.
type RequestFunc func(ctx context.Context, req kmsg.Request, maxVersion int16) (kmsg.Response, error)

// NewAlterPartition starts the goroutine that sends the requests.
func NewAlterPartition(request RequestFunc, brokerID int32, brokerEpoch func() int64, topicIDs bool, log *logrus.Entry) *AlterPartition {
	c := &AlterPartition{request: request, brokerID: brokerID, brokerEpoch: brokerEpoch, useTopicIDs: topicIDs, log: log, wake: make(chan struct{}, 1)}
	c.mu.pending = map[topicref.TopicPartition]pendingChange{}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.done.Go(c.run)
	return c
}

// ChangeISR implements partition.ISRChanger.
func (c *AlterPartition) ChangeISR(req partition.ISRChange, done func(partition.ISRChanged, error)) {
	c.mu.Lock()
	earlier, twice := c.mu.pending[req.TP]
	c.mu.pending[req.TP] = pendingChange{ISRChange: req, done: done}
	c.mu.Unlock()
	if twice {
		earlier.done(partition.ISRChanged{PartitionEpoch: partition.None}, partition.ErrSuperseded)
	}
	wait.Signal(c.wake)
}

// Close implements Changer.
func (c *AlterPartition) Close() {
	c.cancel()
	c.done.Wait()
}

func (c *AlterPartition) run() {
	defer func() { c.finish(c.takePending(), context.Canceled) }()
	for {
		select {
		case <-c.wake:
		case <-c.ctx.Done():
			return
		}
		for items := c.takePending(); len(items) > 0; items = c.takePending() {
			if err := c.send(items); err != nil {
				c.log.WithError(err).Debug("AlterPartition request to the controller failed; retrying")
				c.requeue(items)
				if !wait.For(c.ctx, retryBackoff) {
					return
				}
			}
		}
	}
}

func (c *AlterPartition) takePending() []pendingChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	items := make([]pendingChange, 0, len(c.mu.pending))
	for _, i := range c.mu.pending {
		items = append(items, i)
	}
	clear(c.mu.pending)
	return items
}

// requeue keeps items for the next request, unless their partition has a newer change pending.
func (c *AlterPartition) requeue(items []pendingChange) {
	var overtaken []pendingChange
	c.mu.Lock()
	for _, i := range items {
		if _, newer := c.mu.pending[i.TP]; newer {
			overtaken = append(overtaken, i)
		} else {
			i.resent = true
			c.mu.pending[i.TP] = i
		}
	}
	c.mu.Unlock()
	c.finish(overtaken, partition.ErrSuperseded)
}

func (c *AlterPartition) finish(items []pendingChange, err error) {
	for _, i := range items {
		i.done(partition.ISRChanged{PartitionEpoch: partition.None}, err)
	}
}

// send sends the ISR changes in one request, and passes each result to the change's callback. If it
// returns an error, no callback was called, and all changes must be sent again.
func (c *AlterPartition) send(items []pendingChange) error {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.BrokerID, req.BrokerEpoch = c.brokerID, c.brokerEpoch()
	maxVersion := int16(3)
	for _, i := range items {
		if !c.useTopicIDs || i.TopicID == (topicref.TopicID{}) {
			maxVersion = 1 // versions up to 1 identify topics by name
		}
	}
	// Topics are keyed by name and id, since a deleted topic and its recreation may both have a
	// change pending.
	type topic struct {
		name string
		id   topicref.TopicID
	}
	topics := map[topic]int{}
	names := map[[16]byte]string{}
	for _, i := range items {
		at, known := topics[topic{i.TP.Topic, i.TopicID}]
		if !known {
			at = len(req.Topics)
			topics[topic{i.TP.Topic, i.TopicID}] = at
			names[i.TopicID] = i.TP.Topic
			t := kmsg.NewAlterPartitionRequestTopic()
			t.Topic, t.TopicID = i.TP.Topic, i.TopicID
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition, p.LeaderEpoch, p.PartitionEpoch = i.TP.Partition, i.LeaderEpoch, i.PartitionEpoch
		p.UnknownTags = i.Limit.Tags()
		if i.Recovering {
			p.LeaderRecoveryState = 1
		}
		for _, m := range i.ISR {
			p.NewISR = append(p.NewISR, m.ID)
			e := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
			e.BrokerID, e.BrokerEpoch = m.ID, m.BrokerEpoch
			p.NewEpochISR = append(p.NewEpochISR, e)
		}
		req.Topics[at].Partitions = append(req.Topics[at].Partitions, p)
	}

	response, err := c.request(c.ctx, req, maxVersion)
	if err != nil {
		return err
	}
	resp := response.(*kmsg.AlterPartitionResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	requested := map[topicref.TopicPartition]pendingChange{}
	for _, i := range items {
		requested[i.TP] = i
	}
	for _, t := range resp.Topics {
		name := t.Topic
		if resp.Version >= 2 {
			name = names[t.TopidID] // kmsg misspells TopicID as TopidID
		}
		for _, p := range t.Partitions {
			tp := topicref.TopicPartition{Topic: name, Partition: p.Partition}
			i, ok := requested[tp]
			if !ok {
				continue
			}
			delete(requested, tp)
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				if i.resent {
					err = fmt.Errorf("%w (an earlier attempt: %w)", err, kerr.RequestTimedOut)
				}
				i.done(partition.ISRChanged{PartitionEpoch: partition.None}, err)
				continue
			}
			i.done(partition.ISRChanged{LeaderID: p.LeaderID, LeaderEpoch: p.LeaderEpoch, ISR: p.ISR,
				PartitionEpoch: p.PartitionEpoch, Recovering: p.LeaderRecoveryState == 1}, nil)
		}
	}
	// The response omits these partitions, so the outcome of their changes is unknown.
	for _, i := range requested {
		i.done(partition.ISRChanged{PartitionEpoch: partition.None}, kerr.UnknownServerError)
	}
	return nil
}
