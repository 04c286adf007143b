package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/acl"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
)

func WiderAccessFlag() cli.Flag {
	return &cli.BoolFlag{Name: "allow-wider-access", Usage: "accept that a principal may read records which it could not read in the original topic"}
}

// aclPatience outlasts the session of a broker that has just died.
const aclPatience = 30 * time.Second

// EnforceACLs creates ACLs, and waits until every broker has them.
func EnforceACLs(c *command.Call, all []acl.Binding) (err error) {
	if len(all) == 0 {
		return nil
	}
	for some := range slices.Chunk(all, 500) {
		if err := CreateACLs(c, some); err != nil {
			return err
		}
	}
	c.PollFor(aclPatience, func() bool {
		var brokers []cluster.Broker
		brokers, _, err = c.Cluster.Brokers(c.Ctx)
		for i := 0; err == nil && i < len(brokers); i++ {
			if err = checkEnforced(c, brokers[i].ID, all); err != nil {
				err = fmt.Errorf("broker %d has not confirmed the new ACLs: %v", brokers[i].ID, err)
			}
		}
		return err == nil
	})
	return err
}

func checkEnforced(c *command.Call, broker int32, wanted []acl.Binding) error {
	ctx, cancel := context.WithTimeout(c.Ctx, aclPatience/3)
	defer cancel()
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, c.Client.Broker(int(broker)))
	if err != nil {
		return err
	}
	missing := ACLSet(wanted)
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			delete(missing, acl.Binding{Pattern: acl.Pattern{Resource: r.ResourceType, Name: r.ResourceName, Type: r.ResourcePatternType},
				Entry: acl.Entry{Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType}})
		}
	}
	if len(missing) > 0 {
		return cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("it lacks "+phrase.Count(len(missing), "ACL")))
	}
	return nil
}

func ACLSet(all []acl.Binding) map[acl.Binding]bool {
	set := make(map[acl.Binding]bool, len(all))
	for _, b := range all {
		set[b] = true
	}
	return set
}

// CreateACLs creates no ALLOW after a DENY has failed, except in the one request for the cluster's ACLs.
func CreateACLs(c *command.Call, all []acl.Binding) error {
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(b acl.Binding) bool { return b.Permission != all[0].Permission })
		if n < 0 || all[0].Resource == kmsg.ACLResourceTypeCluster {
			n = len(all)
		}
		failed, err := c.Cluster.AddACLs(c.Ctx, all[:n])
		if i := slices.IndexFunc(failed, func(err error) bool { return err != nil }); i >= 0 {
			return fmt.Errorf("cannot create the ACL of %s on %s %s: %w", all[i].Principal, all[i].Resource, all[i].Name, failed[i])
		} else if err != nil {
			return fmt.Errorf("cannot create ACLs: %w", err)
		}
		all = all[n:]
	}
	return nil
}

func RemoveExactly(c *command.Call, all []acl.Binding) error {
	if len(all) == 0 {
		return nil
	}
	var filters []acl.Filter
	for _, b := range all {
		filters = append(filters, acl.Filter{Resource: b.Resource, Name: &b.Name, Type: b.Type, Principal: &b.Principal, Host: &b.Host,
			Operation: b.Operation, Permission: b.Permission})
	}
	return c.Cluster.RemoveACLs(c.Ctx, filters)
}
