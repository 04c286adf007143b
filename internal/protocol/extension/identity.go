package extension

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const identityTag = 0x4244

// The client software by which brokers introduce themselves to each other in ApiVersions.
const (
	PeerSoftwareName    = "barnabas"
	PeerSoftwareVersion = "peer"
)

func isFromPeer(req *kmsg.ApiVersionsRequest) bool {
	return req.ClientSoftwareName == PeerSoftwareName && req.ClientSoftwareVersion == PeerSoftwareVersion
}

// Identify adds a broker's id to its ApiVersions response, if the request is another broker's.
func Identify(req *kmsg.ApiVersionsRequest, resp *kmsg.ApiVersionsResponse, id int32) {
	if isFromPeer(req) {
		resp.UnknownTags.Set(identityTag, binary.BigEndian.AppendUint32(nil, uint32(id)))
	}
}

// Identity returns the id of the broker that sent an ApiVersions response, if it gave one.
func Identity(resp *kmsg.ApiVersionsResponse) (id int32, known bool) {
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == identityTag && len(value) == 4 {
			id, known = int32(binary.BigEndian.Uint32(value)), true
		}
	})
	return id, known
}
