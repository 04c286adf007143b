package apis

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
)

// This file tells from a broker's ApiVersions response which values of
// inter.broker.protocol.version it supports. Replica fetches and controller requests are not
// negotiated: that config alone decides their versions, and Kafka closes the connection on one that
// it does not know.

// IBPKey is the name of the config.
const IBPKey = "inter.broker.protocol.version"

// OldestIBP is the lowest value that Barnabas supports.
var OldestIBP, _ = config.ParseProtocolVersion("2.4-IV0")

// MaxVersions has the highest version of each request that a broker serves.
type MaxVersions map[kmsg.Key]int16

// ServedBy reads an ApiVersions response.
func ServedBy(resp *kmsg.ApiVersionsResponse) MaxVersions {
	apis := make(MaxVersions, len(resp.ApiKeys))
	for _, row := range resp.ApiKeys {
		apis[kmsg.Key(row.ApiKey)] = row.MaxVersion
	}
	return apis
}

// need is a request version that brokers send each other from a protocol version on.
type need struct {
	since   string
	key     kmsg.Key
	version int16
}

// needs has the first new request version of each release that has one, oldest first.
var needs = []need{
	{"2.4-IV1", kmsg.LeaderAndISR, 4},
	{"2.6-IV0", kmsg.StopReplica, 3},
	{"2.7-IV1", kmsg.Fetch, 12},
	{"2.8-IV0", kmsg.ListOffsets, 6},
	{"3.0-IV1", kmsg.ListOffsets, 7},
	{"3.1-IV0", kmsg.Fetch, 13},
	{"3.2-IV0", kmsg.LeaderAndISR, 6},
	{"3.4-IV0", kmsg.LeaderAndISR, 7},
	{"3.5-IV0", kmsg.Fetch, 14},
	{"3.7-IV4", kmsg.Fetch, 16},
	{"3.9-IV0", kmsg.Fetch, 17},
}

// KRaft tells whether the broker runs in KRaft mode, where it takes no controller requests.
func (a MaxVersions) KRaft() bool {
	_, serves := a[kmsg.LeaderAndISR]
	return !serves
}

// Release is the oldest Kafka release that serves these versions, such as "2.8", or "" before 2.4.
// Releases 2.5, 3.3, 3.6 and 3.8 count as the one before: they added no version between brokers.
func (a MaxVersions) Release() (release string) {
	for _, n := range needs {
		if a[n.key] < n.version {
			break
		}
		release = n.since[:len("2.4")]
	}
	return release
}

// Check returns why the broker with these versions cannot work with one that has the given protocol
// version, or nil.
func (a MaxVersions) Check(broker int32, protocol config.ProtocolVersion) error {
	for _, n := range needs {
		since, _ := config.ParseProtocolVersion(n.since) // the tests parse all
		if protocol >= since && a[n.key] < n.version {
			return a.TooOld(broker)
		}
	}
	return nil
}

// TooOld is the error for a broker that lacks a request version. It names the remedy.
func (a MaxVersions) TooOld(broker int32) error {
	if a.Release() == "" {
		return fmt.Errorf("broker %d is older than Kafka 2.4, the lowest %s that Barnabas supports; upgrade it", broker, IBPKey)
	}
	return fmt.Errorf("broker %d supports only the protocol of Kafka %s; set %s=%[2]s, or the lower value that the other brokers use",
		broker, a.Release(), IBPKey)
}

// ShortIBP is the name of a protocol version as operators write it: without -IV if it is the last
// one of its release.
func ShortIBP(v config.ProtocolVersion) string {
	name := v.String()
	for i := range name {
		if release, err := config.ParseProtocolVersion(name[:i]); name[i] == '-' && err == nil && release == v {
			return name[:i]
		}
	}
	return name
}
