package api

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
)

type fakeScrubber struct{ calls []any }

func (p *fakeScrubber) Status(q extension.LogDirsQuery) *extension.StorageStatus {
	p.calls = append(p.calls, q)
	return &extension.StorageStatus{PeriodMs: 1, MaxRate: 2}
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

func (clusterOpAuthorizer) Generation() uint64 { return 0 }

func (o clusterOpAuthorizer) Allows(_ acl.Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType, _ string) bool {
	return op == o.op && resource == kmsg.ACLResourceTypeCluster
}

func TestDamageIsDescribedOnlyOnRequestAndWithDescribe(t *testing.T) {
	w, scrubber := newWorld(t, 1, readCluster(t)), &fakeScrubber{}
	w.d.deps.Scrubber = scrubber
	describe := func(allowed kmsg.ACLOperation, q *extension.LogDirsQuery) (code int16, found bool) {
		w.d.deps.Authorizer = clusterOpAuthorizer{op: allowed}
		if q == nil {
			resp := w.request(&kmsg.DescribeLogDirsRequest{Version: 4}).(*kmsg.DescribeLogDirsResponse)
			return resp.ErrorCode, resp.UnknownTags.Len() > 0
		}
		status, resp, err := extension.DamageSubject.Call(t.Context(), atVersion{w, 4}, *q)
		require.NoError(t, err)
		return resp.ErrorCode, status != nil
	}
	for _, c := range []struct {
		allowed kmsg.ACLOperation
		query   *extension.LogDirsQuery
		code    int16
		found   bool
	}{
		{kmsg.ACLOperationDescribe, nil, 0, false},
		{kmsg.ACLOperationDescribe, &extension.LogDirsQuery{Job: "j"}, 0, true},
		{kmsg.ACLOperationDescribe, &extension.LogDirsQuery{Scope: extension.Scope{Partition: new(int32(1))}}, kerr.InvalidRequest.Code, false},
		{kmsg.ACLOperationRead, nil, kerr.ClusterAuthorizationFailed.Code, false},
		{kmsg.ACLOperationRead, &extension.LogDirsQuery{}, kerr.ClusterAuthorizationFailed.Code, false},
	} {
		code, found := describe(c.allowed, c.query)
		assert.Equal(t, []any{c.code, c.found}, []any{code, found})
	}
	assert.Equal(t, []any{extension.LogDirsQuery{Job: "j"}}, scrubber.calls)
}

func TestScrubberCommandsNeedAlter(t *testing.T) {
	w, scrubber := newWorld(t, 1, readCluster(t)), &fakeScrubber{}
	w.d.deps.Scrubber = scrubber
	send := func(allowed kmsg.ACLOperation, command extension.ScrubberCommand) extension.CommandResult {
		w.d.deps.Authorizer = clusterOpAuthorizer{op: allowed}
		result, _, err := extension.CommandSubject.Call(t.Context(), atVersion{w, 2}, command)
		require.NoError(t, err)
		require.NotNil(t, result)
		return *result
	}
	scrub, skip := extension.Scrub{ID: "j"}, extension.Skip{Topic: "one", To: 1}
	for _, command := range []extension.ScrubberCommand{{Scrub: &scrub}, {Cancel: "j"}, {Skip: &skip}} {
		assert.Equal(t, kerr.ClusterAuthorizationFailed.Code, send(kmsg.ACLOperationDescribe, command).Code)
	}
	assert.Contains(t, send(kmsg.ACLOperationAlter, extension.ScrubberCommand{}).Message, "exactly one of")
	assert.Empty(t, scrubber.calls)

	assert.Zero(t, send(kmsg.ACLOperationAlter, extension.ScrubberCommand{Scrub: &scrub}))
	assert.Zero(t, send(kmsg.ACLOperationAlter, extension.ScrubberCommand{Cancel: "j"}))
	assert.Equal(t, extension.CommandResult{Code: kerr.InvalidRequest.Code, Message: "no such range"}, send(kmsg.ACLOperationAlter, extension.ScrubberCommand{Skip: &skip}))
	assert.Equal(t, []any{scrub, "j", skip}, scrubber.calls)
}

func TestLivenessNeedsDescribeAndNoLogDirectory(t *testing.T) {
	w, scrubber := newWorld(t, 1, readCluster(t)), &fakeScrubber{}
	want := extension.Liveness{Broker: new(int32(1)), TimeoutMs: 3000, Current: extension.LivenessReport{Stalled: []string{"/d"}}}
	want.Setup.Listener = "PLAINTEXT"
	w.d.deps.Scrubber, w.d.cfg.Liveness = scrubber, func() *extension.Liveness { return &want }
	for allowed, want := range map[kmsg.ACLOperation]*extension.Liveness{kmsg.ACLOperationDescribe: &want, kmsg.ACLOperationRead: nil} {
		w.d.deps.Authorizer = clusterOpAuthorizer{op: allowed}
		got, resp, err := extension.LivenessSubject.Call(t.Context(), atVersion{w, 4}, extension.LogDirsQuery{Liveness: true})
		require.NoError(t, err)
		assert.Equal(t, want, got)
		assert.Empty(t, resp.Dirs)
	}
	assert.Empty(t, scrubber.calls)
}
