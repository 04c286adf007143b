package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerProtocolVersion is the highest version of ConsumerGroupHeartbeat and
// ConsumerGroupDescribe on a broker with the consumer protocol enabled. APIs lists version 0 alone,
// as Kafka 3.9 does.
const ConsumerProtocolVersion = 1

// IsConsumerProtocol reports whether key is one of those two APIs.
func IsConsumerProtocol(key int16) bool { return key == 68 || key == 69 }

// DecodeConsumerProtocol decodes a frame of ConsumerProtocolVersion, for which ParseHeader has
// returned h with an *UnsupportedError. It completes h.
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
	if _, err = inspect(parsedLayouts[h.Key], h.Version, true, body); err == nil {
		err = req.ReadFrom(body)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s version %d: %w", ErrMalformed, kmsg.NameForKey(h.Key), h.Version, err)
	}
	return req, nil
}
