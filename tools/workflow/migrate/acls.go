package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// readRangeACLs returns the ACLs whose host is a valid CIDR range.
func readRangeACLs(ctx context.Context, c *cluster.Cluster) ([]acl.Binding, error) {
	all, err := c.ACLs(ctx, acl.Filter{
		Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny,
	})
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil
	}
	return slices.DeleteFunc(all, func(b acl.Binding) bool {
		_, err := acl.ParseRange(b.Host)
		return err != nil
	}), err
}

// rangeACLs finds the ACLs that Kafka 3.9 ignores, and that the swap would bring into effect.
func (j *judge) rangeACLs() {
	if len(j.kafkaBrokers()) == 0 {
		return
	}
	if j.RangeACLsErr != nil {
		j.add(finding.Finding{Rule: "acls_not_read", Severity: finding.Unknown, Summary: "the ACLs could not be read: " + j.RangeACLsErr.Error(),
			Advice: "use a principal with Describe on the cluster"})
	}
	f := finding.Finding{Rule: "acl_ranges", Severity: finding.Blocker,
		Summary: "these ACLs have a CIDR range as their host; Kafka ignores them and Barnabas enforces them, so the swap would change who has access",
		Advice:  "remove them, and create those that are meant after the last broker is replaced"}
	for _, b := range j.RangeACLs {
		f.Subjects = append(f.Subjects, fmt.Sprintf("%s %s to %s from %s on %s %s", b.Permission, b.Operation, b.Principal, b.Host, b.Resource, b.Name))
	}
	if slices.Sort(f.Subjects); len(f.Subjects) > 0 {
		j.add(f)
	}
}
