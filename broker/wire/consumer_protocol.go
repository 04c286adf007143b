package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerProtocolVersion returns the extra version, above its Max, that an API supports on a
// broker with the consumer protocol (KIP-848) enabled. All these versions are flexible.
//
// TxnOffsetCommit stays at 4, because clients take version 5 or later to mean that the broker
// supports transaction version 2.
func ConsumerProtocolVersion(key int16) (version int16, ok bool) {
	switch kmsg.Key(key) {
	case kmsg.OffsetCommit, kmsg.OffsetFetch:
		return 10, true
	case kmsg.DescribeGroups:
		return 6, true
	case kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe:
		return 1, true
	}
	return 0, false
}

// IsConsumerProtocol reports whether a request has its API's ConsumerProtocolVersion.
func IsConsumerProtocol(h Header) bool {
	version, ok := ConsumerProtocolVersion(h.Key)
	return ok && h.Version == version
}

// DecodeConsumerProtocol decodes a request that has its API's ConsumerProtocolVersion, or one of
// ShareAPIs. For such a frame, ParseHeader returns a partial header h and an *UnsupportedError.
// DecodeConsumerProtocol fills in the rest of h.
func DecodeConsumerProtocol(h *Header, frame []byte) (req kmsg.Request, err error) {
	var body []byte
	if h.ClientID, body, err = readClientID(frame[8:], h.ClientID); err != nil {
		return nil, err
	}
	if body, err = skipTags(body, maxHeaderTags); err != nil {
		return nil, err
	}
	req = kmsg.RequestForKey(h.Key)
	req.SetVersion(h.Version)
	if body, err = inspect(parsedLayouts[h.Key], h.Version, true, body); err == nil {
		err = req.ReadFrom(body)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s version %d: %w", ErrMalformed, kmsg.NameForKey(h.Key), h.Version, err)
	}
	return req, nil
}
