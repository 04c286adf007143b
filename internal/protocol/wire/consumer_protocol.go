package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

// ConsumerProtocolVersion returns the extra version, above its Max, that an API supports on a
// broker with the consumer protocol (KIP-848) enabled. All these versions are flexible.
func ConsumerProtocolVersion(key int16) (version int16, ok bool) {
	api := apis.Lookup(key)
	if api == nil || api.Later.Needs != apis.ConsumerProtocol {
		return 0, false
	}
	return api.Later.Max, true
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
	decoder := Decoder{apis.All}
	parsed, body, err := decoder.parseHeader(frame, h.ClientID)
	if err != nil {
		return nil, err
	}
	h.ClientID = parsed.ClientID
	return decoder.DecodeRequest(*h, body)
}
