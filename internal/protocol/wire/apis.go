package wire

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

// KeyApiVersions is the key of ApiVersions. Clients send it before they know the broker's versions,
// so its headers have special rules.
const KeyApiVersions = 18

// The SASL APIs (KIP-43, KIP-152).
const (
	KeySaslHandshake    = 17
	KeySaslAuthenticate = 36
)

const keyControlledShutdown = 7

// UnsupportedAPIVersions returns the response to an ApiVersions request that is newer than this
// broker supports (KIP-511). The response has version 0, which every client can read, and the error
// UNSUPPORTED_VERSION. It lists only ApiVersions itself, so that the client knows which version to
// retry with. It must be encoded with a Header whose Version is 0.
func UnsupportedAPIVersions() *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	api := apis.Lookup(KeyApiVersions)
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: api.Key, MinVersion: api.Min, MaxVersion: api.Max}}
	return resp
}
