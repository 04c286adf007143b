package wire

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/purgatory"
	"barnabas/internal/host/vfs"
)

// Conn describes one client connection. The server sets the fields from ID to Accepted before it
// calls Connected, and never changes them.
type Conn struct {
	// ID is unique in this process, and higher for a connection that was accepted later.
	ID               uint64
	Listener         string // name of the listener that accepted it
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Remote, Local    net.Addr
	Accepted         time.Time

	// Principal is the authenticated client. The server sets it from a TLS certificate before
	// Connected, or the SASL exchange sets it in Handle.
	Principal Principal

	// These fields belong to the handler. Only Handle, Connected and Disconnected, which never
	// overlap for one connection, may use them without a lock.
	ClientSoftwareName    string
	ClientSoftwareVersion string
	Attachment            any
	ByToken               bool   // Principal was proven by a delegation token (KIP-48)
	TokenID               string // of that token
	Authenticating        bool   // the listener uses SASL, and the first exchange has not succeeded
	LoginFailure          string // why authentication failed, or ""
	Account               any    // the handler's request counters for this connection

	// FrameLimit is the size of the largest frame that is accepted from now on; 0: the server's own
	// limit. Only Handle, Connected and Disconnected may use it.
	FrameLimit int32

	// Fetches lists this connection's fetch requests that wait for records.
	Fetches purgatory.List

	// Counts holds the counters of the connection's listener. It is nil for a Conn that no server
	// created.
	Counts *ListenerCounts

	// Memory is nil for a Conn that no server created.
	Memory ResponseMemory

	// Movable takes the connection off the network loops. It is nil for a Conn that no server created.
	Movable interface{ Leave() }

	// CloseAfterResponses stops the reading of requests, and closes the connection once the pending
	// responses are sent. Any goroutine may call it. It is nil for a Conn that no server created.
	CloseAfterResponses func()

	software   atomic.Pointer[ClientSoftware]
	published  atomic.Pointer[Principal]
	lastUse    atomic.Int64
	mutedUntil atomic.Int64

	lastRequestWasBrief atomic.Bool
	clientID            atomic.Pointer[string] // client id of the last request
}

// ResponseMemory bounds the memory of large responses, over all connections of a server.
type ResponseMemory interface {
	// ReserveForResponse waits until the request that is being handled may use that many bytes for its
	// response. It returns false if the connection ends first. Only Handle may call it, once a request.
	ReserveForResponse(bytes int64) bool
}

// Brief reports whether the next request is expected to take only microseconds. The server then
// reads it without waking the Go runtime's monitor thread.
func (c *Conn) Brief() bool { return c.lastRequestWasBrief.Load() }

// SetBrief is called in Handle, before any long work, and says whether this request takes only
// microseconds. If a long request follows a brief one, SetBrief wakes the Go runtime's monitor
// thread (sysmon), which is needed to preempt the handler and to poll other connections meanwhile.
func (c *Conn) SetBrief(brief bool) {
	if c.lastRequestWasBrief.Load() == brief {
		return
	}
	if c.lastRequestWasBrief.Store(brief); !brief {
		_, _ = syscall.Read(-1, nil) // any blocking system call wakes sysmon
	}
}

// LeaveLoops is called for a request whose kind suits the network loops, but whose work other goroutines
// do. The connection returns to the loops after some requests that do not call it. Any goroutine may call it.
func (c *Conn) LeaveLoops() {
	if c.Movable != nil {
		c.Movable.Leave()
	}
}

// LastUse is when the last request arrived, or when the connection was accepted.
func (c *Conn) LastUse() time.Time { return time.Unix(0, c.lastUse.Load()) }

// Touch records that a request arrived at now. The server calls it.
func (c *Conn) Touch(now time.Time) { c.lastUse.Store(now.UnixNano()) }

// Mute keeps the server from reading the next request before until, to throttle a client (KIP-219).
// It may be called from any goroutine, before or after the response; the latest time counts.
func (c *Conn) Mute(until time.Time) {
	at := until.UnixNano()
	for {
		known := c.mutedUntil.Load()
		if known >= at || c.mutedUntil.CompareAndSwap(known, at) {
			return
		}
	}
}

// MutedUntil is when the next request may be read; the zero time for a connection that never was
// muted.
func (c *Conn) MutedUntil() time.Time {
	if at := c.mutedUntil.Load(); at != 0 {
		return time.Unix(0, at)
	}
	return time.Time{}
}

// ErrLate is the reason for closing a connection whose request may be stale: the client may have
// given up on the request before the broker read it.
var ErrLate = errors.New("its sender has used a newer connection, or the leader has changed since this one was accepted")

// Handler receives a server's connections and requests. For one connection, the calls of Connected,
// Handle and Disconnected come in this order and never overlap. Calls for different connections may
// overlap. Disconnected is called once no more requests will be handled, which may be before the
// last request is completed.
type Handler interface {
	Connected(*Conn)
	Handle(*Request)
	Disconnected(*Conn)
}

// Sink is implemented by the network server, and receives a request's response from the handler.
type Sink interface {
	// Answered is called exactly once with the outcome of a request. response has no parts if there
	// is nothing to send. If failure is not nil, the connection is closed after the response.
	Answered(r *Request, response Response, failure error)
}

// FrameOwner is a Sink that can release a frame before its request is completed. Freed may be
// called more than once.
type FrameOwner interface {
	Freed(r *Request)
}

// Request is a request that the handler must complete by calling exactly one of Reply, ReplyLast,
// NoReply and Close, from any goroutine. A second such call only releases the response passed to
// it. Frame is pooled: neither it nor anything that aliases it may be used after the request is
// completed, or after FreeFrame.
type Request struct {
	Conn     *Conn
	Frame    []byte // the request's bytes, without the length prefix
	Received time.Time
	// Pipelined is set if the connection has lately had several requests in flight.
	Pipelined bool

	sink      Sink
	completed atomic.Bool
}

// NewRequest creates a request whose outcome goes to sink.
func NewRequest(conn *Conn, frame []byte, received time.Time, sink Sink) *Request {
	r := new(Request)
	r.Init(conn, frame, received, sink)
	return r
}

// Init is like NewRequest, but for a request that is embedded in another struct. It is called once,
// before anything else.
func (r *Request) Init(conn *Conn, frame []byte, received time.Time, sink Sink) {
	r.Conn, r.Frame, r.Received, r.sink = conn, frame, received, sink
}

// Reply sends the response, after those of all earlier requests on the connection.
func (r *Request) Reply(response Response) { r.finish(response, nil) }

// NoReply ends a request that has no response, as a produce request with acks=0.
func (r *Request) NoReply() { r.finish(Response{}, nil) }

// ErrTryAnotherBroker is wrapped by a reason for closing a connection when the client is not at
// fault. Such a connection is closed with a TCP reset. After an orderly close before the first
// response, franz-go would assume a wrong TLS or SASL config, and fail its records instead of
// retrying.
var ErrTryAnotherBroker = errors.New("the client has to try another broker")

// Close ends the request by closing its connection; reason is logged.
func (r *Request) Close(reason error) { r.finish(Response{}, reason) }

// ReplyLast responds as Reply does, and closes the connection when the response has gone out;
// reason is logged.
func (r *Request) ReplyLast(response Response, reason error) { r.finish(response, reason) }

// FreeFrame releases the frame before the response, for a request that has been decoded or appended
// and now waits. Until then the frame counts against the memory that all requests share, which
// could starve the follower fetches that the request waits for. Neither Frame nor anything that
// aliases it may be touched afterwards. It may be called at any time, even after the response.
func (r *Request) FreeFrame() {
	if owner, ok := r.sink.(FrameOwner); ok {
		owner.Freed(r)
	}
}

func (r *Request) finish(response Response, failure error) {
	if r.completed.Swap(true) {
		response.Sent()
		return
	}
	r.sink.Answered(r, response, failure)
}

// Response is a response ready to be written: the parts, in order, beginning with the length of the
// frame.
type Response struct {
	Parts []Part
	// OnSent, if not nil, releases what the parts hold. It is called once, when they are sent or
	// abandoned. The writer of a Response calls Sent, and must not use Bytes or Range afterwards.
	OnSent func()
	// OnWrite is called before the first part is written. It may be nil, and must not block.
	OnWrite func()
}

// Part is a piece of a response: bytes, or a piece of a file when Range has a length.
type Part struct {
	Bytes []byte
	Range vfs.FileRange
}

// Sent releases what the response holds.
func (r Response) Sent() {
	if r.OnSent != nil {
		r.OnSent()
	}
}

// Size is the number of bytes that the response puts on the wire.
func (r Response) Size() int64 {
	var n int64
	for i := range r.Parts {
		n += int64(len(r.Parts[i].Bytes)) + r.Parts[i].Range.Length
	}
	return n
}

// Encode creates a response of one part in a pooled buffer. It has no parts if AppendResponse fails.
func Encode(h Header, resp kmsg.Response) Response {
	return Pooled(AppendResponse(GetBuffer(0), h, resp))
}

// Pooled creates a response from a GetBuffer buffer, which returns to the pool once it is sent.
func Pooled(buf []byte) Response {
	if buf == nil {
		return Response{}
	}
	r, _ := singlePartResponses.Get().(*Response)
	if r == nil {
		r = newSinglePartResponse()
	}
	r.Parts[0].Bytes = buf
	return *r
}

// singlePartResponses pools the responses that Pooled returns, so that most requests allocate none.
var singlePartResponses sync.Pool

func newSinglePartResponse() *Response {
	r := &Response{Parts: make([]Part, 1)}
	r.OnSent = func() {
		PutBuffer(r.Parts[0].Bytes)
		r.Parts[0].Bytes = nil
		singlePartResponses.Put(r)
	}
	return r
}
