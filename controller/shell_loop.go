package controller

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/zkstate"
)

// This file queues events and feeds them to the core.

// item is a queued event and, for a request, its response callback.
type item struct {
	event Event
	done  func(kmsg.Response)
}

// put queues an event for the loop; false means that the controller has stopped.
func (c *Controller) put(it item) bool { return c.queue(it, false) }

// putFirst queues an event at the front.
func (c *Controller) putFirst(it item) { c.queue(it, true) }

func (c *Controller) queue(it item, first bool) bool {
	c.mu.Lock()
	if c.mu.stopped {
		c.mu.Unlock()
		return false
	}
	if first {
		c.mu.inbox = append([]item{it}, c.mu.inbox...)
	} else {
		c.mu.inbox = append(c.mu.inbox, it)
	}
	c.mu.Unlock()
	wait.Signal(c.wake)
	return true
}

// forwardZooKeeperEvents turns ZooKeeper's notifications into events. A lapsed session
// (disconnected for longer than its timeout) counts as expired: other brokers may already treat it
// so.
func (c *Controller) forwardZooKeeperEvents(events <-chan zkstate.Event) {
	lapsed := false
	for {
		select {
		case <-c.quit:
			return
		case ev, ok := <-events:
			if !ok {
				return
			}
			switch ev.Kind {
			case zkstate.SessionExpired:
				lapsed = false
				c.putFirst(item{event: SessionExpired{Session: ev.Session}})
			case zkstate.SessionLapsed:
				lapsed = true
				c.putFirst(item{event: SessionExpired{Session: ev.Session}})
			case zkstate.Connected:
				if lapsed {
					lapsed = false
					c.put(item{event: SessionReady{Session: ev.Session, Generation: ev.Generation}})
				} else {
					c.put(item{event: Reconnected{}})
				}
			case zkstate.NodeCreated, zkstate.NodeDeleted, zkstate.NodeDataChanged, zkstate.NodeChildrenChanged:
				c.put(item{event: NodeChanged{Path: ev.Path}})
			}
		}
	}
}

// loop is the one goroutine that touches the core.
func (c *Controller) loop() {
	tick := time.NewTicker(statsEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.updateStats()
			continue
		case <-c.quit:
			c.shutDown()
			return
		case <-c.wake:
		}
		c.mu.Lock()
		items := c.mu.inbox
		c.mu.inbox = nil
		c.mu.Unlock()
		for _, it := range items {
			c.step(it)
		}
	}
}

func (c *Controller) step(it item) {
	switch ev := it.event.(type) {
	case Requested:
		c.callbacks[ev.ID] = it.done
	case SessionExpired:
		if c.core.IsCurrentSession(ev) {
			c.cancelBatch()
		}
	}
	wasBusy := c.core.Busy()
	now := time.Now()
	for _, e := range c.core.Step(now, it.event) {
		c.carryOut(e)
	}
	switch {
	case !wasBusy && c.core.Busy():
		c.busySince = now
	case wasBusy && !c.core.Busy():
		c.busy += time.Since(c.busySince)
	}
	c.changed = true
	c.timeBrokerChange(now)
}

// shutDown releases the controller's resources. The event loop calls it just before it ends.
func (c *Controller) shutDown() {
	c.cancelBatch()
	for _, e := range c.core.Stop(time.Now()) {
		c.carryOut(e)
	}
	c.stopTimers()
	for id := range c.channels {
		c.closeChannel(id)
	}
	c.mu.Lock()
	items := c.mu.inbox
	c.mu.inbox = nil
	c.mu.Unlock()
	for _, it := range items {
		if r, ok := it.event.(Requested); ok {
			it.done(errorResponse(r.Request, notController))
		}
	}
}
