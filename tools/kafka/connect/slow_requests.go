package connect

import (
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// slowRequests says which response an admin tool is waiting for, once for each broker and API.
type slowRequests struct {
	stderr io.Writer
	after  time.Duration

	mu      sync.Mutex
	pending map[sentRequest]*time.Timer // stays for a request that has been announced
	retries bool                        // they have been announced
	closed  bool
}

type sentRequest struct {
	address string
	key     int16
}

func newSlowRequests(stderr io.Writer) *slowRequests {
	return &slowRequests{stderr: stderr, after: 5 * time.Second, pending: map[sentRequest]*time.Timer{}}
}

func sentTo(broker kgo.BrokerMetadata, key int16) sentRequest {
	return sentRequest{net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))), key}
}

// OnBrokerWrite implements kgo.HookBrokerWrite. A Fetch is slow on purpose.
func (s *slowRequests) OnBrokerWrite(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sent := sentTo(broker, key)
	if err != nil || key == kmsg.Fetch.Int16() || s.pending[sent] != nil {
		return
	}
	s.pending[sent] = time.AfterFunc(s.after, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.closed {
			warn(s.stderr, "Waiting for the broker at %s to respond to %s", sent.address, kmsg.NameForKey(key))
		}
	})
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (s *slowRequests) OnBrokerRead(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sent := sentTo(broker, key)
	if timer := s.pending[sent]; timer != nil && timer.Stop() {
		delete(s.pending, sent)
	}
}

// failed is told how often a request has failed. A few failures are normal, as while a broker creates
// __consumer_offsets.
func (s *slowRequests) failed(times int) {
	const normal = 6
	s.mu.Lock()
	defer s.mu.Unlock()
	if times > normal && !s.retries && !s.closed {
		s.retries = true
		warn(s.stderr, "Waiting for a controller, a leader or a coordinator, since a request has failed %d times", times)
	}
}

// OnClientClosed implements kgo.HookClientClosed.
func (s *slowRequests) OnClientClosed(*kgo.Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}
