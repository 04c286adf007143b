package recovery

import (
	"slices"

	"barnabas/zkstate"
)

// With allow.everyone.if.no.acl.found, a resource whose ACLs were lost is open to all. One ACL on the
// wildcard of each type ends that, and since it denies a principal that does not exist, every other
// ACL keeps its effect.
var (
	lockACL         = zkstate.ACLEntry{Principal: "User:barnabas-recover", Permission: "Deny", Operation: "All", Host: "*"}
	lockedResources = []zkstate.Resource{
		{Type: zkstate.TopicResource, Name: "*"}, {Type: zkstate.GroupResource, Name: "*"},
		{Type: zkstate.ClusterResource, Name: "kafka-cluster"}, {Type: zkstate.TransactionalIDResource, Name: "*"},
		{Type: zkstate.DelegationTokenResource, Name: "*"}, {Type: zkstate.UserResource, Name: "*"},
	}
)

func (p *planner) planACLs() {
	p.note("SCRAM users, quotas, delegation tokens and dynamic broker configs are only in ZooKeeper. Those that it lacks must be created again.")
	if p.KeepACLs || !slices.ContainsFunc(p.reports, func(r Report) bool { return r.Configs.Authorizer }) {
		return
	}
	p.note("ACLs are only in ZooKeeper. Add those that it lacks, and remove those that a backup has brought back, before clients connect.")
	open := false
	for _, r := range p.reports {
		if r.Configs.Authorizer && r.Configs.AllowEveryone {
			open = true
			if !r.Configs.SuperUsers {
				p.refuse("broker %d has allow.everyone.if.no.acl.found=true, so lost ACLs would open resources, and without super.users closing "+
					"them would lock out the brokers. Set super.users and scan again, or add --keep-acls to leave them open", r.Broker)
			}
		}
	}
	if !open {
		return
	}
	p.note("allow.everyone.if.no.acl.found is true, so ACLs for %s close the resources that have no other ACL. "+
		"The brokers' principal must be in super.users. Remove these ACLs when yours are back.", lockACL.Principal)
	for _, r := range lockedResources {
		var entries []zkstate.ACLEntry
		if data := p.tree[r.Path()].Data; len(data) > 0 {
			var err error
			if entries, err = zkstate.DecodeACL(data); err != nil {
				p.refuse("znode %s: %v; delete it", r.Path(), err)
			}
		}
		if len(entries) == 0 {
			p.put(r.Path(), zkstate.EncodeACL([]zkstate.ACLEntry{lockACL}, zkstate.ACLSince3))
		}
	}
}
