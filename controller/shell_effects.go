package controller

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/base/logging"
	"barnabas/zkstate"
)

// carryOut performs one of the core's effects. Like all methods in this file except execute, it
// runs on the event loop's goroutine.

func (c *Controller) carryOut(e Effect) {
	switch e := e.(type) {
	case ZKBatch:
		c.runBatch(e)
	case Connect:
		if l := c.channels[e.To.BrokerID]; l != nil && l.endpoint().BrokerEpoch == e.To.BrokerEpoch {
			l.setEndpoint(e.To)
			return
		}
		c.closeChannel(e.To.BrokerID)
		to := e.To
		c.channels[to.BrokerID] = newBrokerChannel(to, c.sender, func(req kmsg.Request, resp kmsg.Response) {
			c.put(item{event: BrokerAnswered{BrokerID: to.BrokerID, BrokerEpoch: to.BrokerEpoch, Request: req, Response: resp}})
		})
	case Disconnect:
		if l := c.channels[e.BrokerID]; l != nil && l.endpoint().BrokerEpoch == e.BrokerEpoch {
			c.closeChannel(e.BrokerID)
		}
	case Send:
		if l := c.channels[e.BrokerID]; l != nil && l.endpoint().BrokerEpoch == e.BrokerEpoch {
			l.add(e.Request)
		}
	case Respond:
		done := c.callbacks[e.ID]
		delete(c.callbacks, e.ID)
		if done != nil {
			done(e.Response)
		}
	case SetTimer:
		c.setTimer(e.ID, e.After)
	case StopTimers:
		c.stopTimers()
	case StatusChanged:
		c.status.Store(&e)
	case Log:
		c.writeLogLine(e)
	}
}

func (c *Controller) writeLogLine(l Log) {
	log := c.log
	if l.stateChange {
		log = logging.Named(log, logging.StateChange)
	}
	switch l.Level {
	case LogDebug:
		log.Debug(l.Message)
	case LogInfo:
		log.Info(l.Message)
	case LogWarn:
		log.Warn(l.Message)
	default:
		log.Error(l.Message)
	}
}

// runBatch runs a ZooKeeper batch on its own goroutine, and queues the result as an event. It first
// waits for the previous batch, so that a cancelled batch of an old session never overlaps it.
func (c *Controller) runBatch(b ZKBatch) {
	before := c.batch.done
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	c.batch.cancel, c.batch.done = cancel, done
	c.finished.Go(func() {
		defer close(done)
		defer cancel()
		if before != nil {
			<-before
		}
		results, err := c.execute(ctx, b)
		c.put(item{event: ZKDone{Tag: b.Tag, Results: results, Err: err}})
	})
}

func (c *Controller) execute(ctx context.Context, b ZKBatch) ([]zkstate.Result, error) {
	ctx = zkstate.WithGeneration(ctx, b.Generation)
	switch {
	case b.Fence != zkio.NoFence && b.Multi:
		return c.zk.FenceIn(b.Fence, b.Generation).Multi(ctx, b.Ops)
	case b.Fence != zkio.NoFence:
		return c.zk.FenceIn(b.Fence, b.Generation).Do(ctx, b.Ops)
	case b.Multi:
		return c.zk.Multi(ctx, b.Ops)
	default:
		return c.zk.Do(ctx, b.Ops)
	}
}

func (c *Controller) cancelBatch() {
	if c.batch.cancel != nil {
		c.batch.cancel()
	}
}

func (c *Controller) closeChannel(id int32) {
	l := c.channels[id]
	if l == nil {
		return
	}
	delete(c.channels, id)
	l.close()
	l.wait()
}

func (c *Controller) setTimer(id TimerID, after time.Duration) {
	if t := c.timers[id]; t != nil {
		t.Stop()
	}
	c.timers[id] = time.AfterFunc(after, func() { c.put(item{event: TimerFired{ID: id}}) })
}

func (c *Controller) stopTimers() {
	for _, t := range c.timers {
		t.Stop()
	}
	clear(c.timers)
}
