package netserver

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// scriptedConn is a connection whose bytes come in pieces of given sizes.
type scriptedConn struct {
	bytes  []byte
	pieces []byte // the sizes of successive reads, repeated in a cycle
	turn   int
}

func (s *scriptedConn) Read(p []byte) (int, error) {
	if len(s.bytes) == 0 {
		return 0, io.EOF
	}
	n := len(p)
	if len(s.pieces) > 0 {
		n = min(n, 1+int(s.pieces[s.turn%len(s.pieces)]))
		s.turn++
	}
	n = copy(p[:n], s.bytes)
	s.bytes = s.bytes[n:]
	return n, nil
}

func (s *scriptedConn) Write(p []byte) (int, error)      { return len(p), nil }
func (s *scriptedConn) Close() error                     { return nil }
func (s *scriptedConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (s *scriptedConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (s *scriptedConn) SetDeadline(time.Time) error      { return nil }
func (s *scriptedConn) SetReadDeadline(time.Time) error  { return nil }
func (s *scriptedConn) SetWriteDeadline(time.Time) error { return nil }

// splitFrames is the reference implementation that splits a stream into frames. broken reports an
// invalid frame.
func splitFrames(stream []byte, limit int32) (frames [][]byte, broken bool) {
	for {
		if len(stream) < 4 {
			return frames, false
		}
		size := int32(binary.BigEndian.Uint32(stream))
		if size < 0 || size > limit {
			return frames, true
		}
		if len(stream)-4 < int(size) {
			return frames, false
		}
		frames = append(frames, stream[4:4+size])
		stream = stream[4+size:]
	}
}

func TestInvalidLengthErrorNamesTLSOrHTTP(t *testing.T) {
	for start, want := range map[string]string{
		"\x16\x03\x01\x02\x00\x01": "uses TLS", "GET / HTTP/1.1\r\n\r\n": "sent an HTTP request", "\xff\xff\xff\xff": "request of -1 bytes",
	} {
		s := &Server{cfg: Config{MaxRequestBytes: 1000}, memory: newBudget(0)}
		c := newConn(s, &scriptedConn{bytes: []byte(start)}, netip.Addr{}, Listener{})
		_, err := c.in.next()
		require.ErrorContains(t, err, want)
	}
}

func TestMemoryForAFrameThatHasPartlyArrived(t *testing.T) {
	for name, row := range map[string]struct{ trusted, size, arrived, want int }{
		"new connection":        {size: 1 << 20, want: initialFrameBuffer},
		"trusted size":          {trusted: 1 << 20, size: 1 << 20, want: 1 << 20},
		"larger":                {trusted: maxTrustedSize, size: 6 << 20, want: 384 << 10},
		"larger, after a copy":  {trusted: maxTrustedSize, size: 6<<20 + 1, arrived: 384<<10 + 1, want: 6<<20 + 1},
		"far above the trusted": {trusted: 8 << 10, size: 6 << 20, want: 8 << 10},
	} {
		s := &Server{memory: newBudget(1 << 30)}
		c := newConn(s, &scriptedConn{bytes: make([]byte, row.arrived)}, netip.Addr{}, Listener{})
		c.in.trustedSize = row.trusted
		_, err := c.in.readBody(new(memoryClaim), row.size)
		require.ErrorIs(t, err, io.EOF, name)
		require.EqualValues(t, row.want, s.memory.held(), name)
	}
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte{0, 0, 0, 3, 1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 1, 9}, []byte{0})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff}, []byte{})
	long := binary.BigEndian.AppendUint32(nil, 9000)
	long = append(long, make([]byte, 9000)...)
	f.Add(append(long, long...), []byte{200, 3, 255})
	f.Add(append(long[:4:4], make([]byte, 100)...), []byte{50})
	const limit = 20_000
	f.Fuzz(func(t *testing.T, stream, pieces []byte) {
		s := &Server{cfg: Config{MaxRequestBytes: limit}, memory: newBudget(1 << 20)}
		c := newConn(s, &scriptedConn{bytes: stream, pieces: pieces}, netip.Addr{}, Listener{})
		want, broken := splitFrames(stream, limit)
		for i := 0; ; i++ {
			x, err := c.in.next()
			if err != nil {
				require.Len(t, want, i)
				var fault *protocolError
				require.Equal(t, broken, errors.As(err, &fault), "%v", err)
				require.Zero(t, s.memory.held())
				return
			}
			require.Less(t, i, len(want))
			require.Equal(t, string(want[i]), string(x.Frame))
			s.memory.release(&x.claim)
		}
	})
}
