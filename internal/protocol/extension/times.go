package extension

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

const clockTag = 0x4266

// TellTime adds the time by a broker's clock to its ApiVersions response, if the request is another broker's.
func TellTime(req *kmsg.ApiVersionsRequest, resp *kmsg.ApiVersionsResponse, nowMs int64) {
	if isFromPeer(req) {
		resp.UnknownTags.Set(clockTag, binary.BigEndian.AppendUint64(nil, uint64(nowMs)))
	}
}

// TimeOf returns the time in an ApiVersions response, if it has one.
func TimeOf(resp *kmsg.ApiVersionsResponse) (ms int64, known bool) {
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == clockTag && len(value) == 8 {
			ms, known = int64(binary.BigEndian.Uint64(value)), true
		}
	})
	return ms, known
}

// AskForArrivals makes a consumer's Fetch request get the arrival times, as a follower's does.
func AskForArrivals(req *kmsg.FetchRequest) { req.UnknownTags.Set(wire.ArrivalTag, []byte{1}) }

// AsksForArrivals reports whether AskForArrivals has marked a request.
func AsksForArrivals(req *kmsg.FetchRequest) (asks bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { asks = asks || tag == wire.ArrivalTag })
	return asks
}
