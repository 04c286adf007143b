package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/admin/audit"
)

// readAuditLog returns the entries whose values the client could also get by Kafka's APIs.
func (d *Dispatcher) readAuditLog(c *call, q extension.AuditQuery) *extension.AuditEntries {
	may := auditReader(func(op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
		return d.allows(c.subject, op, resource, name)
	})
	r := d.deps.Audit.Read(q)
	visible := r.Entries[:0]
	for _, e := range r.Entries {
		if !may.seeEntry(&e) {
			continue
		}
		// The log shares the slice of changes.
		changes := slices.DeleteFunc(slices.Clone(e.Changes), func(change string) bool { return !may.seeChange(&e, change) })
		if len(changes) > 0 || len(e.Changes) == 0 {
			e.Changes = changes
			visible = append(visible, e)
		}
	}
	r.Entries = visible
	return r
}

// auditReader tells what the ACLs allow the client that reads the audit log.
type auditReader func(kmsg.ACLOperation, kmsg.ACLResourceType, string) bool

func changesConfigs(e *audit.Entry) bool { return strings.HasSuffix(e.Operation, "AlterConfigs") }

func (may auditReader) seeEntry(e *audit.Entry) bool {
	const describe, describeConfigs = kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs
	switch e.Kind {
	case audit.Topic: // offsets and replicas need Describe, which DescribeConfigs does not imply
		return may(describeConfigs, kmsg.ACLResourceTypeTopic, e.Name) && (changesConfigs(e) || may(describe, kmsg.ACLResourceTypeTopic, e.Name))
	case audit.Group:
		return may(describe, kmsg.ACLResourceTypeGroup, e.Name) && (!changesConfigs(e) || may(describeConfigs, kmsg.ACLResourceTypeGroup, e.Name))
	case tokenKind:
		return may(describe, kmsg.ACLResourceTypeDelegationToken, e.Name)
	}
	return may(describeConfigs, kmsg.ACLResourceTypeCluster, acl.ClusterName)
}

// seeChange decides on a change that names another resource than its entry does.
func (may auditReader) seeChange(e *audit.Entry, change string) bool {
	name, value, _ := strings.Cut(change, ": ")
	switch {
	case e.Kind == mirrorKind:
		// As in a mirror's status, Alter on the cluster shows all names. These are lists and patterns,
		// which cannot be authorized one by one.
		selects := strings.HasPrefix(name, "topics") || strings.HasPrefix(name, "groups") || strings.HasPrefix(name, "rename.")
		return !selects || may(kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster, acl.ClusterName)
	case e.Kind != audit.Group, changesConfigs(e), name == "member", value == "":
		return true
	}
	// What is left are a group's offsets, as "TOPIC-PARTITION: ..." or "topic: TOPIC -> (none)". A
	// refused request may have had a negative partition, so the name has up to two readings.
	mayDescribe := func(topic string) bool { return may(kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, topic) }
	if name == "topic" {
		topic, _, _ := strings.Cut(value, " ")
		return mayDescribe(topic)
	}
	topic := name[:max(0, strings.LastIndex(name, "-"))]
	return mayDescribe(topic) && mayDescribe(strings.TrimSuffix(topic, "-"))
}
