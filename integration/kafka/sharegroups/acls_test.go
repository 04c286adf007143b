package sharegroups

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// allowOnly gives a resource its first ACL, which denies all other operations.
func (s *script) allowOnly(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	literal, allow := kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLPermissionTypeAllow
	for _, p := range s.peers {
		send[kmsg.Response](s.t, p.conn, &kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kind, ResourceName: name, ResourcePatternType: literal, Principal: "User:ANONYMOUS", Host: "*", Operation: op, PermissionType: allow,
		}}})
	}
	s.await(name, func(p *peer) string {
		return p.format(send[kmsg.Response](s.t, p.conn, &kmsg.DescribeACLsRequest{
			Version: 2, ResourceType: kind, ResourceName: &name, ResourcePatternType: literal, Operation: op, PermissionType: allow,
		}))
	})
}

// playACLs restricts the group or the topic of a queue that is in use, and then calls each API.
func playACLs(parent *script) {
	type operations = []kmsg.ACLOperation
	const read, describe, remove, none = kmsg.ACLOperationRead, kmsg.ACLOperationDescribe, kmsg.ACLOperationDelete, kmsg.ACLOperationUnknown
	const describeConfigs, alter = kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs
	implied := map[kmsg.ACLOperation]kmsg.ACLOperation{read: describe, remove: describe, alter: describeConfigs}
	for _, kind := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTopic} {
		for _, allowed := range (operations{read, describe, remove, alter}) {
			s := parent.sub(fmt.Sprint(kind, "-", allowed))
			s.createQueue(1)
			s.produce(0, 2, 2)
			a, name := s.consumer("a"), s.name
			s.request(heartbeat(name, "a", 0, name), epochs...)
			a.take(call{MaxRecords: 2})
			a.acknowledge(1, 1, accept)
			s.allowOnly(allowed, kind, name)
			needs := func(op, onTopic kmsg.ACLOperation, got string) {
				s.t.Helper()
				if kind == kmsg.ACLResourceTypeTopic {
					op = onTopic
				}
				denied := !slices.Contains(operations{none, allowed, implied[allowed]}, op)
				assert.Equal(s.t, denied, strings.Contains(got, kind.String()+"_AUTHORIZATION_FAILED"), "%s: %s", name, got)
			}
			needs(read, describe, s.request(heartbeat(name, "a", 0, name), epochs...))
			needs(describe, describe, s.request(describeGroup(name), epochs...))
			needs(describe, describe, s.request(describeOffsets(name, name, 0)))
			needs(describe, none, s.request(describeOffsets(name, "")))
			needs(read, read, a.do(call{Acknowledge: true, Renews: true, Acks: acks(0, 0, renew)}))
			needs(read, read, a.do(call{Acks: acks(0, 0, accept)}))
			if allowed == read {
				s.expect("[2-3#1]", a.take(call{MaxRecords: 2}))
			} else {
				needs(read, read, a.do(call{MaxRecords: 2}))
			}
			needs(read, none, s.request(heartbeat(name, "a", -1)))
			needs(read, read, s.request(alterOffset(name, name, 0, 1), "TopicID")) // Kafka reveals it
			needs(remove, read, s.request(deleteOffsets(name, name)))
			s.request(describeOffsets(name, ""), "StartOffset") // a denied request has changed nothing
			needs(alter, none, s.request(alterConfigs(name, "share.delivery.count.limit=3")))
			needs(remove, none, s.request(deleteGroup(name)))
			parent.history = append(parent.history, s.history...)
		}
	}
}

// Kafka is left out, since its node would lose the right to its own requests.
func TestDeliveryStateNeedsClusterAction(t *testing.T) {
	p := newPeer(t, barnabas, startBarnabas(t))
	s := &script{t: t, peers: []*peer{p}}
	s.allowOnly(kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster, "kafka-cluster")
	for _, req := range []kmsg.Request{
		&kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: 2, CoordinatorKeys: []string{"g:AAAAAAAAAAAAAAAAAAAAZw:0"}},
		&kmsg.WriteShareGroupStateRequest{GroupID: "g", Topics: []kmsg.WriteShareGroupStateRequestTopic{{
			Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{}},
		}}},
	} {
		s.expect("CLUSTER_AUTHORIZATION_FAILED", p.format(send[kmsg.Response](t, p.conn, req)))
	}
}
