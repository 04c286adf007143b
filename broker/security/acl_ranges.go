package security

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config/textfile"
	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
)

// rangeReportDelay lets a broker that has just registered declare its support, and makes one report
// of many ACL changes.
const rangeReportDelay = 5 * time.Second

// Registered tells the other brokers that this one enforces CIDR ranges. After a failure they refuse
// new ranges until its next registration, which is no reason to stop serving.
func (a *Authorizer) Registered(ctx context.Context, broker int32, brokerEpoch int64) {
	if err := a.zk.DeclareACLRanges(ctx, broker, brokerEpoch); err != nil && ctx.Err() == nil {
		a.log.WithError(err).Warnf("Could not write to %s; ACLs with CIDR ranges cannot be created until this broker registers again", zkstate.ACLRangesPath)
	}
}

// reportRanges logs the ACLs with CIDR ranges that do not work as they read, when that changes. An
// older broker stores any range, and may join the cluster after one was created.
func (a *Authorizer) reportRanges(ctx context.Context) {
	var valid, invalid []string
	for _, b := range a.Find(acl.Filter{
		Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny,
	}) {
		if !acl.IsRange(b.Host) {
			continue
		}
		if _, err := acl.ParseRange(b.Host); err == nil {
			valid = append(valid, b.Host)
		} else {
			invalid = append(invalid, b.Host)
		}
	}
	list := func(hosts []string) string {
		return textfile.List(slices.Compact(slices.Sorted(slices.Values(hosts))), ", ")
	}
	var warnings []string
	if len(invalid) > 0 {
		warnings = append(warnings, fmt.Sprintf("The ACLs for the hosts %s match no client: these are not valid CIDR ranges", list(invalid)))
	}
	if len(valid) > 0 {
		live, _, err := a.zk.BrokersIgnoringACLRanges(ctx)
		if err != nil {
			return // the next connection to ZooKeeper repeats the report
		}
		if len(live) > 0 {
			warnings = append(warnings, fmt.Sprintf("Brokers %v ignore the ACLs for the CIDR ranges %s, which this broker enforces; "+
				"replace them by brokers that support ranges, or use single addresses", live, list(valid)))
		}
	}
	for _, warning := range warnings {
		if !slices.Contains(a.rangeWarnings, warning) {
			a.log.Warn(warning)
		}
	}
	a.rangeWarnings = warnings
}
