package health

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/config"
	"barnabas/internal/protocol/apis"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// tooOldPeer returns an error if some broker is too old for an inter.broker.protocol.version. The
// error names the oldest such broker, since the operator has to set the config to that broker's
// release.
func tooOldPeer(s *cluster.Snapshot, version config.ProtocolVersion) (reason error) {
	oldest := ""
	for _, id := range slices.Sorted(maps.Keys(s.Protocols)) {
		apis := s.Protocols[id].APIs
		if err := apis.Check(id, version); err != nil && !apis.KRaft() && (reason == nil || apis.Release() < oldest) {
			reason, oldest = err, apis.Release()
		}
	}
	return reason
}

func (d doctor) protocolMismatches() (found []finding.Finding) {
	for _, id := range slices.Sorted(maps.Keys(d.s.Protocols)) {
		p := d.s.Protocols[id]
		// Skip a broker that appears too old for its own inter.broker.protocol.version. Its release
		// is older than any that the check knows.
		if p.Version == nil || p.APIs.Check(id, *p.Version) != nil {
			continue
		}
		if err := tooOldPeer(d.s, *p.Version); err != nil {
			found = append(found, finding.Finding{Rule: "protocol_version_mismatch", Subjects: []string{brokerText(id)}, About: finding.Brokers(id),
				Summary: fmt.Sprintf("broker %d has %s %s and cannot replicate from older brokers", id, apis.IBPKey, apis.ShortIBP(*p.Version)),
				Advice:  fmt.Sprintf("%v, in the config file of broker %d, and restart it", err, id)})
		}
	}
	return found
}

// protocolHint returns advice for a broker that is down: it may be a Barnabas broker that refused
// to start with its inter.broker.protocol.version.
func (d doctor) protocolHint() string {
	for _, id := range slices.Sorted(maps.Keys(d.s.Protocols)) {
		if d.s.Protocols[id].APIs.Release() == "" {
			return ""
		}
	}
	if err := tooOldPeer(d.s, config.V3_9IV0); err != nil {
		return fmt.Sprintf(". If it was just replaced by Barnabas, note that Barnabas does not start with its default %s: %v", apis.IBPKey, err)
	}
	return ""
}
