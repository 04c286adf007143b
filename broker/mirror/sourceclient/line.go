package sourceclient

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/mirror"
	"barnabas/broker/peer"
	"barnabas/internal/base/wait"
)

const fetchTimeout = time.Minute

// Pacer limits the rate and the memory of a line. Both methods may wait.
type Pacer interface {
	// FetchBytes returns the size of the next fetch.
	FetchBytes() int32
	// Fetched is called once the batches of a response are appended.
	Fetched(bytes int64, throttled bool)
}

// Driver returns the function that sends a new line's requests, until the line or ctx ends. It sets the
// broker and the timeout in cfg.
func Driver(ctx context.Context, l *mirror.Line, cfg peer.Config, pacer Pacer) func() {
	cfg.ID, cfg.Addr, cfg.Timeout = l.Leader.ID, net.JoinHostPort(l.Leader.Host, strconv.Itoa(int(l.Leader.Port))), fetchTimeout
	wake := make(chan struct{}, 1)
	l.Wake = func() {
		wait.Signal(wake)
	}
	return func() {
		conn := peer.NewLine(cfg)
		defer conn.Close()
		for ctx.Err() == nil {
			next, delay := l.Next()
			switch req := next.(type) {
			case nil:
				if delay < 0 {
					return
				}
				wait.OrSignal(ctx, delay, wake)
			case *kmsg.FetchRequest:
				fetch(ctx, l, conn, req, pacer)
			default:
				l.Answer(conn.Do(ctx, req))
			}
		}
	}
}

func fetch(ctx context.Context, l *mirror.Line, conn *peer.Line, req *kmsg.FetchRequest, pacer Pacer) {
	req.MaxBytes = pacer.FetchBytes()
	resp, release, err := conn.Fetch(ctx, req)
	if err != nil {
		l.Answer(nil, err)
		return
	}
	// The source's quotas expect a client to wait by itself (KIP-219).
	size, throttle := recordBytes(resp), min(time.Duration(resp.ThrottleMillis)*time.Millisecond, fetchTimeout)
	until := time.Now().Add(throttle)
	l.Answer(resp, nil)
	release()
	pacer.Fetched(size, throttle > 0)
	wait.For(ctx, time.Until(until))
}

func recordBytes(resp *kmsg.FetchResponse) (n int64) {
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			n += int64(len(resp.Topics[i].Partitions[j].RecordBatches))
		}
	}
	return n
}
