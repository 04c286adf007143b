package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"time"

	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
)

// ApiVersions, key 18, versions 0 to 4. Changes by version:
//
//	1  throttle time
//	2  throttling after the response instead of before it (no change in this handler)
//	3  flexible encoding; the client's software name and version (KIP-511), features (KIP-584)
//	4  features whose lowest version is 0 are listed
//
// The response always has header version 0, and a request of an unsupported version gets a response
// in the format of version 0, so that a newer client can retry with a lower version (KIP-511).
// Kafka 3.9 in ZooKeeper mode has no features to list; only their epoch is returned.
func (d *Dispatcher) apiVersions(c *call, req *kmsg.ApiVersionsRequest) {
	if req.Version >= 3 {
		if !validSoftwareName(req.ClientSoftwareName) || !validSoftwareName(req.ClientSoftwareVersion) {
			resp := kmsg.NewPtrApiVersionsResponse()
			resp.ErrorCode = kerr.InvalidRequest.Code
			c.respond(resp)
			return
		}
		c.Conn.SetClientSoftware(req.ClientSoftwareName, req.ClientSoftwareVersion)
		c.client.Runs(req.ClientSoftwareName, req.ClientSoftwareVersion)
	}
	features := d.features()
	if !negotiatesPerConnection(req.ClientSoftwareName, req.ClientSoftwareVersion) {
		features &^= apis.Kafka4Tools
	}
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = req.Version
	for _, api := range apis.Served(features) {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: api.Key, MinVersion: api.Min, MaxVersion: api.Max})
	}
	if d.cfg.FeaturesEpoch != nil {
		resp.FinalizedFeaturesEpoch = d.cfg.FeaturesEpoch()
	}
	extension.Identify(req, resp, d.cfg.BrokerID)
	extension.TellTime(req, resp, time.Now().UnixMilli())
	c.respond(resp)
}

// apiVersionsUnsupported responds to an ApiVersions request of an unsupported version.
func (c *call) apiVersionsUnsupported() {
	c.header.Version = 0
	c.respond(wire.UnsupportedAPIVersions())
}

// validSoftwareName reports whether s is letters, digits, '-' and '.', with a letter or
// digit at both ends: KIP-511's rule for names that end up in metrics.
func validSoftwareName(s string) bool {
	for i := 0; i < len(s); i++ {
		b := s[i]
		switch {
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9':
		case (b == '-' || b == '.') && i > 0 && i < len(s)-1:
		default:
			return false
		}
	}
	return s != ""
}
