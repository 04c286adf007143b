package producer

import (
	"context"
	"encoding/binary"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// watchResponses returns a dialer whose connections call onResult for each partition of a Produce
// response, before the client gets the response's last byte. franz-go has no hook for that.
func watchResponses(dial dialFunc, onResult func(topic string, partition int32, err error)) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &watchedConn{Conn: conn, onResult: onResult, others: map[int32]bool{}}, nil
	}
}

// watchedConn relies on two habits of the client: it writes a request with one call, and it has
// a connection of its own for Produce, on which the login ends before the first such request.
type watchedConn struct {
	net.Conn
	onResult func(topic string, partition int32, err error)
	frame    []byte // what has been read of the current response

	mu        sync.Mutex
	producing bool
	version   int16          // of Produce
	others    map[int32]bool // the correlation ids of a repeated login
}

func (c *watchedConn) Write(request []byte) (int, error) {
	header := kbin.Reader{Src: request}
	size := header.Int32()
	key := header.Int16()
	version := header.Int16()
	correlation := header.Int32()
	c.mu.Lock()
	switch {
	case !header.Ok() || int(size) != len(request)-4:
	case key == kmsg.Produce.Int16():
		c.producing, c.version = true, version
	case c.producing:
		c.others[correlation] = true
	}
	c.mu.Unlock()
	return c.Conn.Write(request)
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.producing {
		return n, err
	}
	c.frame = append(c.frame, p[:n]...)
	for len(c.frame) >= 4 {
		end := 4 + int64(binary.BigEndian.Uint32(c.frame))
		if int64(len(c.frame)) < end {
			break
		}
		c.reportLocked(c.frame[4:end])
		c.frame = c.frame[end:]
	}
	return n, err
}

// reportLocked leaves an invalid response to the client.
func (c *watchedConn) reportLocked(response []byte) {
	in := kbin.Reader{Src: response}
	if correlation := in.Int32(); c.others[correlation] {
		delete(c.others, correlation)
		return
	}
	decoded := kmsg.ProduceResponse{Version: c.version}
	if decoded.IsFlexible() {
		kmsg.SkipTags(&in)
	}
	if decoded.ReadFrom(in.Src) != nil {
		return
	}
	for _, t := range decoded.Topics {
		for _, p := range t.Partitions {
			c.onResult(t.Topic, p.Partition, kerr.ErrorForCode(p.ErrorCode))
		}
	}
}
