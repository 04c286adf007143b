package faults

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/wire"
)

// ErrInjected closes a connection with a reset, as a failed network or process does.
var ErrInjected = fmt.Errorf("injected fault: %w", wire.ErrTryAnotherBroker)

// Handler applies a Set to the requests of one broker.
type Handler struct {
	wire.Handler
	Faults   *Set
	Broker   int
	Spared   string // the listener that has no faults
	Cluster  *metadata.Cache
	Stopping <-chan struct{} // once it is closed, delayed requests are dropped
	Log      *logrus.Entry

	shareSessions shareSessions
}

// request is a decoded request. Its body does not alias the frame.
type request struct {
	*wire.Request
	header wire.Header
	body   kmsg.Request
}

// Handle implements wire.Handler.
func (h *Handler) Handle(raw *wire.Request) {
	r, candidates := h.decode(raw)
	restores := false
	if fetch, ok := r.body.(*kmsg.ShareFetchRequest); ok {
		restores = h.shareSessions.complete(raw.Conn, fetch, len(candidates) > 0)
	}
	if len(candidates) == 0 && !restores {
		h.Handler.Handle(raw)
		return
	}
	if fetch, ok := r.body.(*kmsg.FetchRequest); ok {
		// A fetch in a session does not name its topics, so the client has to do without one.
		if fetch.SessionEpoch > 0 {
			r.reply(&kmsg.FetchResponse{ErrorCode: kerr.FetchSessionIDNotFound.Code})
			return
		}
		fetch.SessionEpoch = -1
	}
	for _, f := range candidates {
		topic := topicFilter{name: f.Rule.Topic}
		if known := h.Cluster.Load().Topic(topic.name); known != nil {
			topic.id = known.ID
		}
		if topic.isIn(r.body) && f.hit() {
			h.apply(f, topic, r)
			return
		}
	}
	h.forward(r, r.ReplyLast)
}

// Disconnected implements wire.Handler.
func (h *Handler) Disconnected(conn *wire.Conn) {
	h.shareSessions.end(conn)
	h.Handler.Disconnected(conn)
}

// decode returns the faults for a request's API. A malformed request has none: the broker refuses it.
// The body is decoded only if there are faults, or to follow a share session.
func (h *Handler) decode(raw *wire.Request) (request, []*Fault) {
	if raw.Conn.Listener == h.Spared {
		return request{}, nil
	}
	decoder := wire.Decoder{Features: apis.All}
	header, body, err := decoder.ParseHeader(raw.Conn, raw.Frame)
	candidates := slices.DeleteFunc(h.Faults.List(), func(f *Fault) bool {
		return f.key.Int16() != header.Key || cmp.Or(f.Rule.Broker, h.Broker) != h.Broker
	})
	if err != nil || len(candidates) == 0 && header.Key != kmsg.ShareFetch.Int16() {
		return request{}, nil
	}
	decoded, err := decoder.DecodeRequest(header, bytes.Clone(body))
	if err != nil {
		return request{}, nil
	}
	return request{raw, header, decoded}, candidates
}

func (h *Handler) apply(f *Fault, topic topicFilter, r request) {
	h.Log.Infof("Injecting a fault into request %d from %s: %+v", r.header.CorrelationID, r.Conn.Remote, f.Rule)
	if f.Rule.Delay > 0 {
		r.FreeFrame()
		// Waiting on the connection's goroutine keeps its later requests behind this one.
		select {
		case <-time.After(f.Rule.Delay):
		case <-f.removed:
		case <-h.Stopping:
			r.Close(ErrInjected)
			return
		}
	}
	switch {
	case f.Rule.LoseResponse:
		h.forward(r, r.drop)
	case f.code != 0:
		h.fail(r, topic, f.code)
	default:
		h.forward(r, r.ReplyLast)
	}
}

// fail gives the topic an error, and has the broker handle the rest of the request.
func (h *Handler) fail(r request, topic topicFilter, code int16) {
	amend, hasRest := splitOff(r.body, topic, code)
	finish := func(rest wire.Response, failure error) {
		if produce, ok := r.body.(*kmsg.ProduceRequest); failure != nil || ok && produce.Acks == 0 {
			r.drop(rest, nil) // as Kafka reports an error with acks=0
			return
		}
		resp := r.body.ResponseKind()
		if hasRest {
			if err := readResponse(rest, resp); err != nil {
				r.Close(err)
				return
			}
		}
		amend(resp)
		r.reply(resp)
	}
	if hasRest {
		h.forward(r, finish)
	} else {
		finish(wire.Response{}, nil)
	}
}

// forward has the broker handle r.body, which may have been changed.
func (h *Handler) forward(r request, done outcome) {
	var options []kmsg.RequestFormatterOpt
	if id := r.header.ClientID; id != nil {
		options = append(options, kmsg.FormatterClientID(*id))
	}
	frame := kmsg.NewRequestFormatter(options...).AppendRequest(nil, r.body, r.header.CorrelationID)
	r.FreeFrame()
	h.Handler.Handle(wire.NewRequest(r.Conn, frame[4:], time.Now(), done))
}

// outcome is a function as a wire.Sink.
type outcome func(response wire.Response, failure error)

func (o outcome) Answered(_ *wire.Request, response wire.Response, failure error) {
	o(response, failure)
}

func (r request) reply(resp kmsg.Response) { r.Reply(wire.Encode(r.header, resp)) }

func (r request) drop(response wire.Response, _ error) {
	response.Sent()
	r.Close(ErrInjected)
}

// readResponse decodes and releases a response.
func readResponse(response wire.Response, into kmsg.Response) error {
	defer response.Sent()
	var frame []byte
	for _, part := range response.Parts {
		records, err := part.Range.ReadAll()
		if err != nil {
			return err
		}
		frame = append(append(frame, part.Bytes...), records...)
	}
	header := 8 // the length and the correlation id
	if into.IsFlexible() {
		header++
	}
	return into.ReadFrom(frame[header:])
}
