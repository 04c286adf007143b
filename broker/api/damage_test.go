package api

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/acl"
	"barnabas/internal/extension"
)

type fakeScrubber struct{ calls []any }

func (p *fakeScrubber) Status(q extension.Query) *extension.Status {
	p.calls = append(p.calls, q)
	return &extension.Status{PeriodMs: 1, MaxRate: 2}
}

func (p *fakeScrubber) Scrub(s extension.Scrub) error {
	p.calls = append(p.calls, s)
	return nil
}

func (p *fakeScrubber) Cancel(id string) { p.calls = append(p.calls, id) }

func (p *fakeScrubber) Skip(s extension.Skip) error {
	p.calls = append(p.calls, s)
	return errors.New("no such range")
}

// clusterOpAuthorizer allows one operation on the cluster.
type clusterOpAuthorizer struct {
	Authorizer
	op kmsg.ACLOperation
}

func (o clusterOpAuthorizer) Allows(_ acl.Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType, _ string) bool {
	return op == o.op && resource == kmsg.ACLResourceTypeCluster
}

func TestDamageIsDescribedOnlyOnRequestAndWithDescribe(t *testing.T) {
	w, scrubber := newWorld(t, 1, readCluster(t)), &fakeScrubber{}
	w.d.deps.Scrubber = scrubber
	describe := func(allowed kmsg.ACLOperation, q *extension.Query) (code int16, found bool) {
		w.d.deps.Authorizer = clusterOpAuthorizer{op: allowed}
		req := kmsg.NewPtrDescribeLogDirsRequest()
		if req.Version = 4; q != nil {
			extension.Put(&req.UnknownTags, q)
		}
		resp := w.request(req).(*kmsg.DescribeLogDirsResponse)
		found, err := extension.Get(&resp.UnknownTags, &extension.Status{})
		require.NoError(t, err)
		return resp.ErrorCode, found
	}
	for _, c := range []struct {
		allowed kmsg.ACLOperation
		query   *extension.Query
		code    int16
		found   bool
	}{
		{kmsg.ACLOperationDescribe, nil, 0, false},
		{kmsg.ACLOperationDescribe, &extension.Query{Job: "j"}, 0, true},
		{kmsg.ACLOperationDescribe, &extension.Query{Scope: extension.Scope{Partition: new(int32(1))}}, kerr.InvalidRequest.Code, false},
		{kmsg.ACLOperationRead, &extension.Query{}, kerr.ClusterAuthorizationFailed.Code, false},
	} {
		code, found := describe(c.allowed, c.query)
		assert.Equal(t, []any{c.code, c.found}, []any{code, found})
	}
	assert.Equal(t, []any{extension.Query{Job: "j"}}, scrubber.calls)
}

func TestScrubberCommandsNeedAlter(t *testing.T) {
	w, scrubber := newWorld(t, 1, readCluster(t)), &fakeScrubber{}
	w.d.deps.Scrubber = scrubber
	send := func(allowed kmsg.ACLOperation, command extension.Command) (result extension.CommandResult) {
		w.d.deps.Authorizer = clusterOpAuthorizer{op: allowed}
		req := kmsg.NewPtrAlterReplicaLogDirsRequest()
		req.Version = 2
		extension.Put(&req.UnknownTags, &command)
		found, err := extension.Get(&w.request(req).(*kmsg.AlterReplicaLogDirsResponse).UnknownTags, &result)
		require.NoError(t, err)
		require.True(t, found)
		return result
	}
	scrub, skip := extension.Scrub{ID: "j"}, extension.Skip{Topic: "one", To: 1}
	for _, command := range []extension.Command{{Scrub: &scrub}, {Cancel: "j"}, {Skip: &skip}} {
		assert.Equal(t, kerr.ClusterAuthorizationFailed.Code, send(kmsg.ACLOperationDescribe, command).Code)
	}
	assert.Contains(t, send(kmsg.ACLOperationAlter, extension.Command{}).Message, "exactly one of")
	assert.Empty(t, scrubber.calls)

	assert.Zero(t, send(kmsg.ACLOperationAlter, extension.Command{Scrub: &scrub}))
	assert.Zero(t, send(kmsg.ACLOperationAlter, extension.Command{Cancel: "j"}))
	assert.Equal(t, extension.CommandResult{Code: kerr.InvalidRequest.Code, Message: "no such range"}, send(kmsg.ACLOperationAlter, extension.Command{Skip: &skip}))
	assert.Equal(t, []any{scrub, "j", skip}, scrubber.calls)
}

func TestLivenessNeedsDescribeAndNoLogDirectory(t *testing.T) {
	w, scrubber := newWorld(t, 1, readCluster(t)), &fakeScrubber{}
	want := extension.Liveness{Broker: new(int32(1)), TimeoutMs: 3000, Current: extension.LivenessReport{Stalled: []string{"/d"}}}
	w.d.deps.Scrubber, w.d.cfg.Liveness = scrubber, func() *extension.Liveness { return &want }
	for allowed, want := range map[kmsg.ACLOperation]extension.Liveness{kmsg.ACLOperationDescribe: want, kmsg.ACLOperationRead: {}} {
		w.d.deps.Authorizer = clusterOpAuthorizer{op: allowed}
		req := &kmsg.DescribeLogDirsRequest{Version: 4}
		extension.Put(&req.UnknownTags, &extension.Query{Liveness: true})
		resp := w.request(req).(*kmsg.DescribeLogDirsResponse)
		var got extension.Liveness
		_, err := extension.Get(&resp.UnknownTags, &got)
		require.NoError(t, err)
		assert.Equal(t, want, got)
		assert.Empty(t, resp.Dirs)
	}
	assert.Empty(t, scrubber.calls)
}
