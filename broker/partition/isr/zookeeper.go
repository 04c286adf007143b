package isr

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// ZooKeeper changes ISRs by writing the partition's state znode, conditional on its version, and
// then notifies the controller. Notifications are batched as in Kafka, since each makes the
// controller send UpdateMetadata to every broker.
type ZooKeeper struct {
	zk  *zkstate.Client
	log *logrus.Entry

	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu struct {
		sync.Mutex
		changed                  []topicref.TopicPartition
		lastChange, lastNotified time.Time
	}
}

// A notification is sent when no ISR has changed for notifyLinger, or after notifyMaxDelay.
const (
	notifyCheckInterval = 2500 * time.Millisecond
	notifyLinger        = 5 * time.Second
	notifyMaxDelay      = 60 * time.Second
)

// NewZooKeeper starts the goroutine that notifies the controller.
func NewZooKeeper(zk *zkstate.Client, log *logrus.Entry) *ZooKeeper {
	c := &ZooKeeper{zk: zk, log: log}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.done.Go(c.notifyLoop)
	return c
}

// ChangeISR implements partition.ISRChanger.
func (c *ZooKeeper) ChangeISR(req partition.ISRChange, done func(partition.ISRChanged, error)) {
	c.done.Go(func() { done(c.change(req)) })
}

// Close implements Changer.
func (c *ZooKeeper) Close() {
	c.cancel()
	c.done.Wait()
}

func (c *ZooKeeper) change(req partition.ISRChange) (partition.ISRChanged, error) {
	refused := partition.ISRChanged{PartitionEpoch: partition.None}
	path := zkstate.PartitionStatePath(req.TP.Topic, req.TP.Partition)
	want := zkstate.PartitionState{Leader: req.LeaderID, LeaderEpoch: req.LeaderEpoch, ControllerEpoch: req.ControllerEpoch}
	for _, m := range req.ISR {
		want.ISR = append(want.ISR, m.ID)
	}
	r, err := c.zk.One(c.ctx, zkstate.Set(path, want.Encode(), req.PartitionEpoch))
	version := r.Stat.Version
	switch {
	case err == nil:
	case errors.Is(err, zkstate.ErrBadVersion), errors.Is(err, zkstate.ErrConnectionLoss):
		// This broker's own write may have succeeded although its response was lost. Read the znode
		// to find out.
		got, readErr := c.zk.One(c.ctx, zkstate.Get(path))
		if readErr != nil {
			return refused, readErr
		}
		state, readErr := zkstate.DecodePartitionState(got.Data)
		if readErr != nil {
			return refused, readErr
		}
		if state.LeaderEpoch != want.LeaderEpoch || state.Leader != want.Leader {
			return refused, kerr.FencedLeaderEpoch
		}
		current := partition.ISRChanged{LeaderID: state.Leader, LeaderEpoch: state.LeaderEpoch, ISR: state.ISR, PartitionEpoch: got.Stat.Version}
		if !slices.Equal(state.ISR, want.ISR) {
			return current, kerr.InvalidUpdateVersion
		}
		version = got.Stat.Version
	default:
		return refused, err
	}
	c.mu.Lock()
	c.mu.changed = append(c.mu.changed, topicref.TopicPartition{Topic: req.TP.Topic, Partition: req.TP.Partition})
	c.mu.lastChange = time.Now()
	c.mu.Unlock()
	return partition.ISRChanged{LeaderID: want.Leader, LeaderEpoch: want.LeaderEpoch, ISR: want.ISR, PartitionEpoch: version}, nil
}

func (c *ZooKeeper) notifyLoop() {
	ticker := time.NewTicker(notifyCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case now := <-ticker.C:
			c.mu.Lock()
			changed := c.mu.changed
			due := len(changed) > 0 && (now.Sub(c.mu.lastChange) > notifyLinger || now.Sub(c.mu.lastNotified) > notifyMaxDelay)
			if due {
				c.mu.changed, c.mu.lastNotified = nil, now
			}
			c.mu.Unlock()
			if !due {
				continue
			}
			if err := c.zk.NotifyISRChange(c.ctx, changed); err != nil {
				c.log.WithError(err).Warn("Could not write the ISR change notification to ZooKeeper; retrying")
				c.mu.Lock()
				c.mu.changed = append(changed, c.mu.changed...)
				c.mu.Unlock()
			}
		}
	}
}
