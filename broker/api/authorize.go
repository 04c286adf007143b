package api

import (
	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
	"barnabas/zkstate/admin"
)

// The handlers authorize requests at the same points as Kafka's KafkaApis, because each API reports
// a denial differently. Without an authorizer, a check is one comparison with nil.

// may reports whether the client may do an operation on a resource. A denial is logged in the
// format of Kafka's authorizer.
func (d *Dispatcher) may(c *call, op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	allowed := d.deps.Authorizer == nil || d.decide(c, op, resource, name, logrus.InfoLevel)
	if !allowed && !c.denied.Swap(true) {
		denial := extension.Denial{Operation: acl.Word(op.String()), Resource: acl.Word(resource.String()), Name: name}
		c.client.Denied(c.Received, denial.String())
	}
	return allowed
}

// mayQuietly is like may, but logs a denial only at trace level. Use it where the response just
// omits the resource, or where another permission may suffice.
func (d *Dispatcher) mayQuietly(c *call, op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	return d.deps.Authorizer == nil || d.decide(c, op, resource, name, logrus.TraceLevel)
}

const writeTxnMarkersKey = 27

func (d *Dispatcher) mayCluster(c *call, op kmsg.ACLOperation) bool {
	allowed := d.may(c, op, kmsg.ACLResourceTypeCluster, acl.ClusterName)
	c.deniedInterBroker = c.deniedInterBroker || !allowed
	// A client that is allowed ClusterAction counts as a broker, unless the request is
	// WriteTxnMarkers: tools also send that one, to abort transactions.
	if allowed && op == kmsg.ACLOperationClusterAction && c.header.Key != writeTxnMarkersKey {
		c.client.MarkAsBroker()
	}
	return allowed
}

func (d *Dispatcher) mayClusterQuietly(c *call, op kmsg.ACLOperation) bool {
	return d.mayQuietly(c, op, kmsg.ACLResourceTypeCluster, acl.ClusterName)
}

func (d *Dispatcher) mayTopic(c *call, op kmsg.ACLOperation, topic string) bool {
	return d.may(c, op, kmsg.ACLResourceTypeTopic, topic)
}

func (d *Dispatcher) mayGroup(c *call, op kmsg.ACLOperation, group string) bool {
	allowed := d.may(c, op, kmsg.ACLResourceTypeGroup, group)
	if allowed && op == kmsg.ACLOperationRead {
		c.client.InGroup(group)
	}
	return allowed
}

func (d *Dispatcher) mayTransaction(c *call, op kmsg.ACLOperation, id string) bool {
	allowed := d.may(c, op, kmsg.ACLResourceTypeTransactionalId, id)
	if allowed && op == kmsg.ACLOperationWrite {
		c.client.InTransaction(id)
	}
	return allowed
}

func (d *Dispatcher) decide(c *call, op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string, denial logrus.Level) bool {
	allowed := d.deps.Authorizer.Allows(*c.subject, op, resource, name)
	level, word := logrus.DebugLevel, "Allowed"
	if !allowed {
		level, word = denial, "Denied"
	}
	if d.decisions.Logger.IsLevelEnabled(level) {
		d.decisions.Logf(level, "Principal = %s is %s Operation = %s from host = %s on resource = %s:LITERAL:%s for request = %s",
			c.subject.Principal, word, acl.Word(op.String()), c.subject.Host, acl.Word(resource.String()), name, kmsg.NameForKey(c.header.Key))
	}
	return allowed
}

// subjectOf returns a connection's current principal and host.
func subjectOf(conn *wire.Conn) *acl.Subject {
	return &acl.Subject{Principal: principalOf(conn), Host: javaHost(conn.Remote)}
}

func principalOf(conn *wire.Conn) acl.Principal {
	if conn.Principal == (wire.Principal{}) {
		return acl.Principal(wire.Anonymous)
	}
	return acl.Principal(conn.Principal)
}

// topicPermissions authorizes the topics of a request. It caches the last decision, so consecutive
// partitions of a topic need one check.
type topicPermissions struct {
	d              *Dispatcher
	c              *call
	op             kmsg.ACLOperation
	topic          string
	decisionCached bool // topic was checked, and allowed caches the decision
	every          bool // allowed applies to every topic
	allowed        bool
}

func (d *Dispatcher) topicPermissions(c *call, op kmsg.ACLOperation) topicPermissions {
	return topicPermissions{d: d, c: c, op: op}
}

// allow reports whether the client may do the operation on the topic.
func (r *topicPermissions) allow(topic string) bool {
	if r.d.deps.Authorizer == nil {
		return true
	}
	if !r.every && (!r.decisionCached || r.topic != topic) {
		r.topic, r.decisionCached = topic, true
		r.allowed = r.d.mayTopic(r.c, r.op, topic)
	}
	return r.allowed
}

// setForAllTopics sets one decision for all topics.
func (r *topicPermissions) setForAllTopics(allowed bool) { r.every, r.allowed = true, allowed }

// clusterRefusal returns the error for a client that lacks a permission on the cluster.
func (c *call) clusterRefusal() error {
	return &admin.Error{Code: kerr.ClusterAuthorizationFailed,
		Message: "Request " + kmsg.NameForKey(c.header.Key) + " of " + c.subject.String() + " is not authorized."}
}

// authorizedOperations returns the operations that the client may do on a resource, as a bit set
// indexed by operation code.
func (d *Dispatcher) authorizedOperations(c *call, resource kmsg.ACLResourceType, name string) (bits int32) {
	operations := acl.Operations(resource)
	// With the consumer protocol, groups also have configs.
	if resource == kmsg.ACLResourceTypeGroup && d.deps.ConsumerGroups != nil {
		operations = append([]kmsg.ACLOperation{kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs}, operations...)
	}
	for _, op := range operations {
		if d.mayQuietly(c, op, resource, name) {
			bits |= 1 << op
		}
	}
	return bits
}

// clusterOperations returns the authorized operations on the cluster; none without Describe.
func (d *Dispatcher) clusterOperations(c *call) int32 {
	if !d.mayCluster(c, kmsg.ACLOperationDescribe) {
		return 0
	}
	return d.authorizedOperations(c, kmsg.ACLResourceTypeCluster, acl.ClusterName)
}
