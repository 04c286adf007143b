package wire

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

// API is one entry of APIs: an API that this broker serves, with its supported versions.
type API struct {
	Key      int16
	Name     string
	Min, Max int16
	// firstFlexibleVersion is the first version with compact types and tagged fields, or 1<<15-1 if
	// the API has none.
	firstFlexibleVersion int16
}

// Serves reports whether version is in the served range.
func (a API) Serves(version int16) bool { return version >= a.Min && version <= a.Max }

// Flexible reports whether requests and responses of this version use compact types and tagged
// fields (KIP-482).
func (a API) Flexible(version int16) bool { return version >= a.firstFlexibleVersion }

// APIs lists what every broker serves, in the order of keys. The version ranges are those of Kafka
// 3.9 in ZooKeeper mode. ListOffsets, AlterPartitionReassignments, DescribeCluster and
// ListTransactions also have the versions that Kafka 4.4's tools need.
var APIs = viewOf(apis.Served(apis.Default))

func viewOf(rows []apis.API) (view []API) {
	for _, a := range rows {
		view = append(view, API{Key: a.Key, Name: a.Name, Min: a.Min, Max: a.Max, firstFlexibleVersion: a.FirstFlexible()})
	}
	return view
}

// KeyApiVersions is the key of ApiVersions. Clients send it before they know the broker's versions,
// so its headers have special rules.
const KeyApiVersions = 18

// The SASL APIs (KIP-43, KIP-152).
const (
	KeySaslHandshake    = 17
	KeySaslAuthenticate = 36
)

const keyControlledShutdown = 7

// Lookup finds an API in APIs.
func Lookup(key int16) (API, bool) {
	at, found := slices.BinarySearchFunc(APIs, key, func(a API, key int16) int { return cmp.Compare(a.Key, key) })
	if !found {
		return API{}, false
	}
	return APIs[at], true
}

// APIVersions returns the response to an ApiVersions request of a supported version, which lists
// all of APIs. The caller adds the features.
func APIVersions(version int16) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = version
	resp.ApiKeys = make([]kmsg.ApiVersionsResponseApiKey, len(APIs))
	for i, api := range APIs {
		resp.ApiKeys[i] = apiRow(api)
	}
	return resp
}

// UnsupportedAPIVersions returns the response to an ApiVersions request that is newer than this
// broker supports (KIP-511). The response has version 0, which every client can read, and the error
// UNSUPPORTED_VERSION. It lists only ApiVersions itself, so that the client knows which version to
// retry with. It must be encoded with a Header whose Version is 0.
func UnsupportedAPIVersions() *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	api, _ := Lookup(KeyApiVersions)
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{apiRow(api)}
	return resp
}

func apiRow(api API) kmsg.ApiVersionsResponseApiKey {
	row := kmsg.NewApiVersionsResponseApiKey()
	row.ApiKey, row.MinVersion, row.MaxVersion = api.Key, api.Min, api.Max
	return row
}
