package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

// Header precedes the body of a request: header version 0 for ControlledShutdown 0,
// version 2 (with tagged fields) where the API's version is flexible, version 1 elsewhere.
type Header struct {
	Key, Version  int16
	CorrelationID int32
	// ClientID is nil when the client sent null. It is a copy, and outlives the frame.
	ClientID *string
}

const maxHeaderTags = 16

// ParseHeader splits a frame (without its length) into header and body; body aliases frame. For an
// unsupported API or version, it returns an *UnsupportedError and a header that is filled in up to
// the correlation id, which a response needs. Other errors wrap ErrMalformed.
func ParseHeader(frame []byte) (h Header, body []byte, err error) {
	return Decoder{apis.Default}.parseHeader(frame, nil)
}

// ParseHeader is like the function ParseHeader, but consecutive requests of this connection with
// the same client id share one copy of the id. It must be called from Handle.
func (c *Conn) ParseHeader(frame []byte) (h Header, body []byte, err error) {
	return Decoder{apis.Default}.ParseHeader(c, frame)
}

// ParseHeader is like Conn.ParseHeader.
func (d Decoder) ParseHeader(c *Conn, frame []byte) (h Header, body []byte, err error) {
	last := c.clientID.Load()
	h, body, err = d.parseHeader(frame, last)
	if h.ClientID != last {
		c.clientID.Store(h.ClientID)
	}
	return h, body, err
}

// ClientID returns the client id in the last header that ParseHeader has read, or "".
func (c *Conn) ClientID() string {
	if id := c.clientID.Load(); id != nil {
		return *id
	}
	return ""
}

func (d Decoder) parseHeader(frame []byte, knownClientID *string) (h Header, body []byte, err error) {
	if len(frame) < 8 {
		return h, nil, fmt.Errorf("%w: %d bytes are too few for a header", ErrMalformed, len(frame))
	}
	h.Key = int16(binary.BigEndian.Uint16(frame))
	h.Version = int16(binary.BigEndian.Uint16(frame[2:]))
	h.CorrelationID = int32(binary.BigEndian.Uint32(frame[4:]))
	body = frame[8:]
	if h.Key == keyControlledShutdown && h.Version == 0 {
		return h, body, nil
	}
	api, err := d.served(h)
	if err != nil {
		return h, nil, err
	}
	if h.ClientID, body, err = readClientID(body, knownClientID); err != nil {
		return h, nil, err
	}
	if h.Version >= api.FirstFlexible() {
		body, err = skipTags(body, maxHeaderTags)
	}
	return h, body, err
}

// readClientID reads the client id, a nullable string with a two-byte length. Flexible headers use
// this encoding too, not the compact one.
func readClientID(src []byte, known *string) (*string, []byte, error) {
	if len(src) < 2 {
		return nil, nil, fmt.Errorf("%w: header ends before the client id", ErrMalformed)
	}
	n := int(int16(binary.BigEndian.Uint16(src)))
	src = src[2:]
	if n == -1 {
		return nil, src, nil
	}
	if n < 0 || n > len(src) {
		return nil, nil, fmt.Errorf("%w: client id of %d bytes, %d are left", ErrMalformed, n, len(src))
	}
	if known != nil && *known == string(src[:n]) {
		return known, src[n:], nil
	}
	id := string(src[:n])
	return &id, src[n:], nil
}

// AppendResponse appends a whole response (length, header, body) to dst. The body is encoded at
// h.Version. Header version 1 (with tagged fields) precedes a flexible body, except for
// ApiVersions: a client sends it before it knows whether this broker understands flexible headers.
//
// The result is nil if the response has a string that is too long, and no field to report that in.
func AppendResponse(dst []byte, h Header, resp kmsg.Response) []byte {
	resp.SetVersion(h.Version)
	start := len(dst)
	header := appendResponseHeader(dst, h, resp.IsFlexible())
	dst = resp.AppendTo(header)
	if dst == nil {
		dst = appendWithLongStrings(header, resp)
	}
	if dst == nil {
		return nil
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// appendResponseHeader appends room for the length, and the header.
func appendResponseHeader(dst []byte, h Header, flexible bool) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.CorrelationID))
	if flexible && h.Key != KeyApiVersions {
		dst = append(dst, 0)
	}
	return dst
}
