package controller

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
)

// Sender delivers controller requests. Package broker implements it with its connections to other
// brokers.
type Sender interface {
	// Send delivers one request and calls done exactly once, from any goroutine, maybe before it
	// returns. The request carries its version. There is never more than one request in flight to
	// one Endpoint.
	Send(to Endpoint, req kmsg.Request, done func(kmsg.Response, error))
	// Forget says that nothing more is sent to this endpoint: a connection may be closed, and a
	// request in flight should fail soon.
	Forget(to Endpoint)
}

const (
	retryMin = 100 * time.Millisecond
	retryMax = time.Second
)

// brokerChannel is the request queue for one registration of one broker. Requests are sent in
// order, one at a time, and retried until there is a response or the channel is closed. Controller
// requests are idempotent, so a retry after a lost response is safe.
type brokerChannel struct {
	sender     Sender
	onResponse func(kmsg.Request, kmsg.Response)
	finished   sync.WaitGroup

	mu struct {
		sync.Mutex
		to     Endpoint
		queue  []kmsg.Request
		closed bool
	}
	wake chan struct{} // signals that the queue or closed has changed
	done chan struct{} // closed when brokerChannel.close is called
}

func newBrokerChannel(to Endpoint, sender Sender, onResponse func(kmsg.Request, kmsg.Response)) *brokerChannel {
	l := &brokerChannel{sender: sender, onResponse: onResponse, wake: make(chan struct{}, 1), done: make(chan struct{})}
	l.mu.to = to
	l.finished.Go(l.run)
	return l
}

func (l *brokerChannel) endpoint() Endpoint {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.to
}

// setEndpoint changes the address for what is sent from now on.
func (l *brokerChannel) setEndpoint(to Endpoint) {
	l.mu.Lock()
	old := l.mu.to
	l.mu.to = to
	l.mu.Unlock()
	if old != to {
		l.sender.Forget(old)
	}
}

func (l *brokerChannel) add(req kmsg.Request) {
	l.mu.Lock()
	if !l.mu.closed {
		l.mu.queue = append(l.mu.queue, req)
	}
	l.mu.Unlock()
	wait.Signal(l.wake)
}

// close drops the queued requests. Call wait to wait for the goroutine to end.
func (l *brokerChannel) close() {
	l.mu.Lock()
	already := l.mu.closed
	l.mu.closed = true
	l.mu.queue = nil
	to := l.mu.to
	l.mu.Unlock()
	if !already {
		close(l.done)
		l.sender.Forget(to)
	}
}

func (l *brokerChannel) wait() { l.finished.Wait() }

// head returns the next request to send, and its endpoint.
func (l *brokerChannel) head() (kmsg.Request, Endpoint, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed || len(l.mu.queue) == 0 {
		return nil, Endpoint{}, false
	}
	return l.mu.queue[0], l.mu.to, true
}

func (l *brokerChannel) pop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.queue) > 0 {
		l.mu.queue[0] = nil // the array must not keep a large request alive
		l.mu.queue = l.mu.queue[1:]
	}
}

func (l *brokerChannel) run() {
	type result struct {
		resp kmsg.Response
		err  error
	}
	backoff := retryMin
	for {
		req, to, ok := l.head()
		if !ok {
			select {
			case <-l.wake:
				continue
			case <-l.done:
				return
			}
		}
		results := make(chan result, 1)
		l.sender.Send(to, req, func(resp kmsg.Response, err error) { results <- result{resp, err} })
		select {
		case <-l.done:
			return
		case a := <-results:
			if a.err == nil {
				l.pop()
				backoff = retryMin
				l.onResponse(req, a.resp)
				continue
			}
		}
		select {
		case <-l.done:
			return
		case <-time.After(backoff):
			backoff = min(2*backoff, retryMax)
		}
	}
}
