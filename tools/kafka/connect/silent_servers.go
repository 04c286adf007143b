package connect

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var errSilent = errors.New("the server does not respond")

// silentServers keeps a client away from a bootstrap server that is frozen when the tool starts. kgo sends
// each lookup to a random server, and would wait 10 s for that one every time.
//
// Each server gets one request. While a server's is pending and another server has responded, a connection
// to the first fails at once, and kgo goes on to the next.
type silentServers struct {
	pending map[string]chan struct{} // by address; closed when its request has ended
	begin   sync.Once

	firstResponse sync.Once
	overdue       chan struct{} // closed some time after the first response

	ctx    context.Context
	cancel context.CancelFunc
}

func newSilentServers(addresses []string) *silentServers {
	s := &silentServers{pending: map[string]chan struct{}{}, overdue: make(chan struct{})}
	for _, address := range addresses {
		s.pending[address] = make(chan struct{})
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

func (s *silentServers) avoid(dial dialFunc) dialFunc {
	if len(s.pending) == 1 {
		return dial
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		s.begin.Do(func() {
			for address := range s.pending {
				go s.probe(dial, address)
			}
		})
		if ended, isBootstrap := s.pending[addr]; isBootstrap {
			select {
			case <-ended:
			case <-s.overdue:
			case <-time.After(dialTimeout): // all are silent
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			select {
			case <-ended:
			default:
				return nil, failedDial(errSilent)
			}
		}
		return dial(ctx, network, addr)
	}
}

// probe returns when a server has responded, or has refused or closed the connection.
func (s *silentServers) probe(dial dialFunc, address string) {
	const grace = time.Second
	defer close(s.pending[address])
	for s.ctx.Err() == nil {
		err := requestVersions(s.ctx, dial, address)
		if err == nil {
			s.firstResponse.Do(func() { time.AfterFunc(grace, func() { close(s.overdue) }) })
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, context.DeadlineExceeded) {
			return
		}
	}
}

func requestVersions(ctx context.Context, dial dialFunc, address string) error {
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := conn.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return err
	}
	if _, err := conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0)); err != nil {
		return err
	}
	const wholeResponse = 4096 // unread bytes would reset the connection
	_, err = conn.Read(make([]byte, wholeResponse))
	return err
}

// OnClientClosed implements kgo.HookClientClosed.
func (s *silentServers) OnClientClosed(*kgo.Client) { s.cancel() }
