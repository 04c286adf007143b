package zkstate

import (
	"sync"

	"barnabas/internal/base/wait"
)

// Subscription is one consumer's queue of events.
type Subscription struct {
	out       chan Event
	wake      chan struct{} // signals that the queue may be non-empty
	done      chan struct{}
	closeOnce sync.Once
	client    *Client

	mu struct {
		sync.Mutex
		queue   []Event
		waiting map[Event]struct{} // the queued watch events, for merging duplicates
	}
}

// Subscribe delivers every later event, in order, to one consumer. No event is dropped, but equal
// undelivered watch events are merged, so a slow consumer's queue is bounded by its number of
// watches.
func (c *Client) Subscribe() *Subscription {
	s := &Subscription{out: make(chan Event), wake: make(chan struct{}, 1), done: make(chan struct{}), client: c}
	s.mu.waiting = map[Event]struct{}{}
	c.mu.Lock()
	if c.mu.closed {
		s.closeOnce.Do(func() { close(s.done) })
	} else {
		c.mu.subscriptions[s] = struct{}{}
	}
	// Add to the WaitGroup under mu, so that a concurrent Client.Close waits for this subscription.
	c.stopped.Add(1)
	c.mu.Unlock()
	go s.pump()
	return s
}

// C returns the channel of events. It is closed when the client or the subscription is closed.
func (s *Subscription) C() <-chan Event { return s.out }

// Close ends the subscription.
func (s *Subscription) Close() {
	s.closeOnce.Do(func() { close(s.done) })
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	delete(s.client.mu.subscriptions, s)
}

func (s *Subscription) push(e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Path != "" {
		if _, ok := s.mu.waiting[e]; ok {
			return
		}
		s.mu.waiting[e] = struct{}{}
	}
	s.mu.queue = append(s.mu.queue, e)
	wait.Signal(s.wake)
}

func (s *Subscription) pop() (Event, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.queue) == 0 {
		s.mu.queue = nil
		return Event{}, false
	}
	e := s.mu.queue[0]
	s.mu.queue = s.mu.queue[1:]
	delete(s.mu.waiting, e)
	return e, true
}

func (s *Subscription) pump() {
	defer s.client.stopped.Done()
	defer close(s.out)
	for {
		e, ok := s.pop()
		if !ok {
			select {
			case <-s.wake:
				continue
			case <-s.done:
				return
			}
		}
		select {
		case s.out <- e:
		case <-s.done:
			return
		}
	}
}
