package health

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// metadataRefusalGrace is how long a broker may refuse UpdateMetadata. Refusals are normal for a moment,
// while the broker registers again or the controller is replaced. The shipped alert has the same limit.
const metadataRefusalGrace = 30 * time.Second

// metadataRefusalFindings returns a finding for each broker whose metadata is frozen. The summary has
// the remedy, because health prints no advice.
func metadataRefusalFindings(s *cluster.Snapshot) (found []finding.Finding) {
	if s.MetadataRefusals == nil {
		return nil
	}
	for _, r := range s.MetadataRefusals.Brokers {
		lasted := time.Duration(r.ForMs) * time.Millisecond
		if lasted < metadataRefusalGrace {
			continue
		}
		remedy := "delete the znode /controller to elect a new controller"
		if r.Code == kerr.ClusterAuthorizationFailed.Code {
			remedy = "allow the brokers' principal ClusterAction on the cluster"
		}
		found = append(found, finding.Finding{Rule: "metadata_refused", Subjects: []string{brokerText(r.Broker)}, About: finding.Brokers(r.Broker),
			Summary: fmt.Sprintf("broker %d has refused the controller's UpdateMetadata requests for %v (%s), so its metadata is frozen; %s",
				r.Broker, lasted.Truncate(time.Second), errorName(r.Code), remedy)})
	}
	return found
}

func errorName(code int16) string {
	if known := kerr.TypedErrorForCode(code); known != nil && known.Code == code {
		return known.Message
	}
	return fmt.Sprint("error code ", code)
}
