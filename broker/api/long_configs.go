package api

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

// A topic's list of throttled replicas can exceed the 32,767 bytes that Java's client reads in a
// string, so package wire fails such a resource. The flexible encoding itself has no such limit.

// readsLongStrings reports whether a client is known to read a compact string of any length. Our
// own tools, mirrors and backups use franz-go under its default software name.
func readsLongStrings(software string) bool { return software == "kgo" }

// respondWithConfigs is like respond, but sends long values whole to a client that reads them.
func (c *call) respondWithConfigs(resp *kmsg.DescribeConfigsResponse) {
	if c.header.Version != longConfigsVersion || !readsLongStrings(c.Conn.ClientSoftware().Name) {
		c.respond(resp)
		return
	}
	c.finishResponse(resp, throttle{})
	c.replyEncoded(wire.Encode(c.header, longConfigsResponse{resp}))
}

// longConfigsResponse encodes the strings that kmsg refuses.
type longConfigsResponse struct{ *kmsg.DescribeConfigsResponse }

const longConfigsVersion = 4

// AppendTo encodes longConfigsVersion.
func (r longConfigsResponse) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt32(dst, r.ThrottleMillis)
	dst = kbin.AppendCompactArrayLen(dst, len(r.Resources))
	for _, resource := range r.Resources {
		dst = kbin.AppendInt16(dst, resource.ErrorCode)
		dst = appendLongString(dst, wire.ShortMessage(resource.ErrorMessage))
		dst = kbin.AppendInt8(dst, int8(resource.ResourceType))
		dst = appendLongString(dst, &resource.ResourceName)
		dst = kbin.AppendCompactArrayLen(dst, len(resource.Configs))
		for i := range resource.Configs {
			dst = appendDescribedConfig(dst, &resource.Configs[i])
		}
		dst = append(dst, noTaggedFields)
	}
	return append(dst, noTaggedFields)
}

func appendDescribedConfig(dst []byte, config *kmsg.DescribeConfigsResponseResourceConfig) []byte {
	dst = appendLongString(dst, &config.Name)
	dst = appendLongString(dst, config.Value)
	dst = kbin.AppendBool(dst, config.ReadOnly)
	dst = kbin.AppendInt8(dst, int8(config.Source))
	dst = kbin.AppendBool(dst, config.IsSensitive)
	dst = kbin.AppendCompactArrayLen(dst, len(config.ConfigSynonyms))
	for _, synonym := range config.ConfigSynonyms {
		dst = appendLongString(dst, &synonym.Name)
		dst = appendLongString(dst, synonym.Value)
		dst = kbin.AppendInt8(dst, int8(synonym.Source))
		dst = append(dst, noTaggedFields)
	}
	dst = kbin.AppendInt8(dst, int8(config.ConfigType))
	dst = appendLongString(dst, config.Documentation)
	return append(dst, noTaggedFields)
}

// appendLongString appends a compact, nullable string of any length.
func appendLongString(dst []byte, text *string) []byte {
	if text == nil {
		return kbin.AppendUvarint(dst, 0)
	}
	dst = kbin.AppendUvarint(dst, uint32(len(*text))+1)
	return append(dst, *text...)
}
