package health

import (
	"fmt"

	"barnabas/tools/diagnose/finding"
)

// deletedBrokerLogins reports the users whose connections the brokers keep only because they are their own.
func (d doctor) deletedBrokerLogins() (found []finding.Finding) {
	for _, login := range d.s.DeletedBrokerLogins {
		found = append(found, finding.Finding{Rule: "broker_credential_deleted", Severity: finding.Warning, Subjects: []string{"User:" + login.User},
			Summary: fmt.Sprintf("the brokers log in to each other as user %s, whose %s credential is deleted; their next login will fail", login.User, login.Mechanism)})
	}
	return found
}
