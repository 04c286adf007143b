package extension

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tag is the number of the tagged field. Kafka numbers its own from 0.
const Tag = 0x4253

// ErrDenied means that the sender of a request lacks the carrier's ACL.
var ErrDenied = errors.New("not authorized")

// ACL is the permission that a request needs. For groups and topics, whose names are inside the
// message, it is needed on at least one resource before decoding, and then on each one named.
type ACL struct {
	Operation kmsg.ACLOperation
	Resource  kmsg.ACLResourceType
}

// Carrier is a Kafka API whose requests may have a message Q in the tagged field. Its subjects share
// its ACL, because a request's subject is not known before it is decoded.
type Carrier[Req kmsg.Request, Resp kmsg.Response, Q any] struct {
	MinVersion int16 // the first version with tagged fields

	acl          ACL
	maxBytes     int
	check        func(*Q) error
	empty        func() Req // a request that asks Kafka for nothing
	requestTags  func(Req) *kmsg.Tags
	responseTags func(Resp) *kmsg.Tags
}

// Receive returns the message of a request, or nil if it has none. It asks allows for the carrier's
// ACL first, and returns ErrDenied without reading the message. A carrier without an ACL denies
// every request.
func (c *Carrier[Req, Resp, Q]) Receive(req Req, allows func(ACL) bool) (*Q, error) {
	data, found := field(c.requestTags(req))
	if !found {
		return nil, nil
	}
	if c.acl == (ACL{}) || !allows(c.acl) {
		return nil, ErrDenied
	}
	return decode(data, c.maxBytes, c.check)
}

// Subject is one kind of request of a carrier, with its response R.
type Subject[Req kmsg.Request, Resp kmsg.Response, Q, R any] struct {
	carrier  *Carrier[Req, Resp, Q]
	selects  func(*Q) bool // nil: every request
	maxBytes int
	check    func(*Q, *R) error // may be nil
	// supported tells an R from the response of a broker that ignored the fields which select this
	// subject, and responded to another one. It may be nil.
	supported func(*R) bool
}

// In reports whether a received message, which may be nil, asks for the subject.
func (s *Subject[Req, Resp, Q, R]) In(q *Q) bool {
	return q != nil && (s.selects == nil || s.selects(q))
}

// Respond adds r to the carrier's response.
func (s *Subject[Req, Resp, Q, R]) Respond(resp Resp, r *R) { encode(s.carrier.responseTags(resp), r) }

// Call sends q in an otherwise empty request. The result is nil, without an error, if the broker
// does not support the subject or left it out; the carrier's response may have an error code then.
// That response is nil only if the request failed.
func (s *Subject[Req, Resp, Q, R]) Call(ctx context.Context, via kmsg.Requestor, q Q) (*R, Resp, error) {
	return s.CallWith(ctx, via, s.carrier.empty(), q)
}

// CallWith is Call with a request that also asks for something in Kafka's own fields.
func (s *Subject[Req, Resp, Q, R]) CallWith(ctx context.Context, via kmsg.Requestor, req Req, q Q) (*R, Resp, error) {
	encode(s.carrier.requestTags(req), &q)
	untyped, err := via.Request(ctx, req)
	if err != nil {
		var none Resp
		return nil, none, err
	}
	resp := untyped.(Resp)
	data, found := field(s.carrier.responseTags(resp))
	if !found {
		return nil, resp, nil
	}
	r, err := decode(data, s.maxBytes, func(r *R) error {
		if s.check == nil {
			return nil
		}
		return s.check(&q, r)
	})
	if err != nil || s.supported != nil && !s.supported(r) {
		return nil, resp, err
	}
	return r, resp, nil
}

// RequestorFunc lets Call use a function that sends requests to one broker.
type RequestorFunc func(context.Context, kmsg.Request) (kmsg.Response, error)

// Request calls f.
func (f RequestorFunc) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return f(ctx, req)
}

func field(tags *kmsg.Tags) (data []byte, found bool) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == Tag {
			data, found = value, true
		}
	})
	return data, found
}

func encode(tags *kmsg.Tags, message any) {
	data, _ := json.Marshal(message) // strings, numbers and booleans only
	tags.Set(Tag, data)
}

func decode[M any](data []byte, maxBytes int, check func(*M) error) (m *M, err error) {
	m = new(M)
	if len(data) > maxBytes {
		err = fmt.Errorf("%d bytes, and the limit is %d", len(data), maxBytes)
	} else if err = json.Unmarshal(data, m); err == nil {
		err = check(m)
	}
	if err != nil {
		return nil, fmt.Errorf("invalid tagged field %d: %w", Tag, err)
	}
	return m, nil
}
