// Package apis is the table of Kafka's APIs and versions that a broker serves, with the feature that
// enables each. Decoding, ApiVersions, request metrics and injected faults all read it, and their
// tests fail for a row that they cannot handle.
package apis

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Features is a set of features that enable APIs or versions.
type Features uint8

const (
	// Kafka4Tools enables the versions that Kafka 4's tools need. Every broker serves them, but
	// advertises them only to clients that would notice a rollback to Kafka 3.9.
	Kafka4Tools Features = 1 << iota
	// ConsumerProtocol is "consumer" in group.coordinator.rebalance.protocols (KIP-848).
	ConsumerProtocol
	// ShareGroups is "share" in group.coordinator.rebalance.protocols (KIP-932).
	ShareGroups

	// Default is what every broker serves, and All is what a broker can serve.
	Default = Kafka4Tools
	All     = Kafka4Tools | ConsumerProtocol | ShareGroups
)

// Enabled returns the features of a broker.
func Enabled(consumerProtocol, shareGroups bool) Features {
	features := Default
	if consumerProtocol {
		features |= ConsumerProtocol
	}
	if shareGroups {
		features |= ShareGroups
	}
	return features
}

// Has reports whether f includes all of other.
func (f Features) Has(other Features) bool { return f&other == other }

// Sender is the kind of peer that sends an API's requests.
type Sender uint8

// The senders.
const (
	Client          Sender = iota // applications and tools, and perhaps brokers too
	Broker                        // only brokers and controllers
	Unauthenticated               // any peer during its SASL exchange
)

// API is a row of Table.
type API struct {
	Key      int16
	Name     string
	Min, Max int16
	Needs    Features // without them, no version is served
	Later    Later
	Sender   Sender
	// Unthrottled exempts authorized requests from the request quota, since the cluster depends on them.
	Unthrottled bool
}

// Later is the versions above an API's Max that a feature adds.
type Later struct {
	Max   int16
	Needs Features
}

// MaxWith returns the highest version that is served with the features, or -1 if none is.
func (a *API) MaxWith(features Features) int16 {
	switch {
	case !features.Has(a.Needs):
		return -1
	case features.Has(a.Later.Needs):
		return max(a.Max, a.Later.Max)
	}
	return a.Max
}

// Serves reports whether a version is served with the features.
func (a *API) Serves(features Features, version int16) bool {
	return version >= a.Min && version <= a.MaxWith(features)
}

// Versions lists the versions that are served with all features.
func (a *API) Versions() (versions []int16) {
	for version := a.Min; version <= a.MaxWith(All); version++ {
		versions = append(versions, version)
	}
	return versions
}

// Served returns the APIs that are served with the features. The Max of each includes what they add.
func Served(features Features) []API {
	served := make([]API, 0, len(Table))
	for _, a := range Table {
		if features.Has(a.Needs) {
			a.Max = a.MaxWith(features)
			a.Later = Later{}
			served = append(served, a)
		}
	}
	return served
}

// byKey is read for every request.
var byKey = index()

type indexed struct {
	api           *API
	firstFlexible int16
}

func index() (rows [kmsg.MaxKey + 1]indexed) {
	for i, a := range Table {
		// The test of the table reports a key that kmsg lacks.
		if req := kmsg.RequestForKey(a.Key); req != nil {
			rows[a.Key] = indexed{&Table[i], firstFlexible(req)}
		}
	}
	return rows
}

func firstFlexible(req kmsg.Request) int16 {
	for version := range req.MaxVersion() + 1 {
		req.SetVersion(version)
		if req.IsFlexible() {
			return version
		}
	}
	return math.MaxInt16
}

// Lookup returns the row of a key, or nil.
func Lookup(key int16) *API {
	if key < 0 || int(key) >= len(byKey) {
		return nil
	}
	return byKey[key].api
}

// FirstFlexible returns the first version with compact types and tagged fields (KIP-482), or
// math.MaxInt16 if there is none. The API must be a row of Table.
func (a *API) FirstFlexible() int16 { return byKey[a.Key].firstFlexible }

// MaxUnknownTopics is how many topics that do not exist one request of a client may name.
const MaxUnknownTopics = 100_000

// CarriesClusterState reports whether an API is LeaderAndIsr, StopReplica or UpdateMetadata. The controller's
// requests may name every partition, also to a broker that knows none, so their entries are not limited.
func CarriesClusterState(key int16) bool {
	return key == kmsg.LeaderAndISR.Int16() || key == kmsg.StopReplica.Int16() || key == kmsg.UpdateMetadata.Int16()
}
