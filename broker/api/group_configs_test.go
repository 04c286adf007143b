package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// groupOpAuthorizer allows one operation on the group "g".
type groupOpAuthorizer struct {
	Authorizer
	op kmsg.ACLOperation
}

func (groupOpAuthorizer) Generation() uint64 { return 0 }

func (a groupOpAuthorizer) Allows(_ acl.Subject, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	return op == a.op && kind == kmsg.ACLResourceTypeGroup && name == "g"
}

func TestACLsOfGroupConfigs(t *testing.T) {
	w := newACLWorld(t, aclScripts["enforced"])
	request := func(allowed kmsg.ACLOperation) (describe, alter int16) {
		w.d.deps.Authorizer = groupOpAuthorizer{op: allowed}
		described := w.requestAs("alice", &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}}})
		altered := w.requestAs("alice", &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}}})
		return described.(*kmsg.DescribeConfigsResponse).Resources[0].ErrorCode, altered.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
	}
	describe, alter := request(kmsg.ACLOperationAlterConfigs)
	assert.Equal(t, []int16{kerr.InvalidRequest.Code, kerr.ClusterAuthorizationFailed.Code}, []int16{describe, alter}, "without the consumer protocol")

	w.d.deps.ConsumerGroups = &singleMemberCoordinator{}
	for _, op := range []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs} {
		describe, alter := request(op)
		assert.Equal(t, op != kmsg.ACLOperationDescribeConfigs, describe == kerr.GroupAuthorizationFailed.Code, op)
		assert.Equal(t, op != kmsg.ACLOperationAlterConfigs, alter == kerr.GroupAuthorizationFailed.Code, op)
	}
}
