package api

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate/admin"
)

// echoingMirrors mirrors the topic "copy", which broker 3 must not get.
type echoingMirrors struct{}

func (echoingMirrors) Describe(_ mirrorstate.Query, reply func(*mirrorstate.Overview)) {
	reply(&mirrorstate.Overview{Mirrors: []mirrorstate.Status{}})
}

func (echoingMirrors) Command(c mirrorstate.Command, reply func(*mirrorstate.Result)) {
	reply(&mirrorstate.Result{Verb: c.Verb})
}

func (echoingMirrors) Peer(req mirrorstate.PeerRequest, reply func(*mirrorstate.PeerResponse)) {
	reply(&mirrorstate.PeerResponse{Error: req.Report})
}

func (echoingMirrors) IsMirrored(topic string) bool { return topic == "copy" }

func (echoingMirrors) CopiedACLs(from string, _ []acl.Binding) (extension.CopiedACLs, error) {
	if from == "early" {
		return extension.CopiedACLs{}, &admin.Error{Code: kerr.BrokerNotAvailable}
	}
	return extension.CopiedACLs{Following: []string{from}}, nil
}

func TestAMirrorGetsTheACLsOnlyTogetherWithTheirOrigins(t *testing.T) {
	w := newExtensionWorld(t)
	w.d.deps.Authorizer = authorizerOf(t, []kmsg.ACLResourceType{kmsg.ACLResourceTypeCluster}, "allow describe "+acl.ClusterName)
	ask := func(from string) (*extension.CopiedACLs, *kmsg.DescribeACLsResponse) {
		req := &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
		copied, resp, err := extension.CopiedACLsSubject.CallWith(t.Context(), atVersion{w, 3}, req, extension.CopiedACLsQuery{From: from})
		require.NoError(t, err)
		return copied, resp
	}
	copied, resp := ask("east")
	assert.Equal(t, &extension.CopiedACLs{Following: []string{"east"}}, copied)
	assert.Len(t, resp.Resources, 1)

	copied, resp = ask("early")
	assert.Nil(t, copied)
	assert.Empty(t, resp.Resources)
	assert.Equal(t, kerr.BrokerNotAvailable.Code, resp.ErrorCode)

	w.d.deps.Authorizer = authorizerOf(t, nil)
	copied, resp = ask("east")
	assert.Nil(t, copied)
	assert.Equal(t, kerr.ClusterAuthorizationFailed.Code, resp.ErrorCode)
}

func (echoingMirrors) CheckReplicas(_ context.Context, brokers []int32) error {
	if slices.Contains(brokers, 3) {
		return kerr.InvalidReplicaAssignment
	}
	return nil
}

// acceptingController accepts every request.
type acceptingController struct{ Controller }

func (acceptingController) Do(req kmsg.Request, done func(kmsg.Response)) { done(req.ResponseKind()) }

func TestAMirroredTopicIsNotReassignedToABrokerThatDoesNotKnowMirrors(t *testing.T) {
	w := newExtensionWorld(t)
	w.d.deps.Controller = acceptingController{}
	reassign := func(topic string, replicas ...int32) error {
		req := &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}}
		return kerr.ErrorForCode(w.request(req).(*kmsg.AlterPartitionAssignmentsResponse).ErrorCode)
	}
	assert.ErrorIs(t, reassign("copy", 1, 3), kerr.InvalidReplicaAssignment)
	assert.NoError(t, reassign("copy", 1, 2))
	assert.NoError(t, reassign("copy"), "a cancellation")
	assert.NoError(t, reassign("own", 1, 3))
}

func (echoingMirrors) Definition(name string) *mirrorstate.Definition {
	return &mirrorstate.Definition{Name: name, Rate: 5}
}
