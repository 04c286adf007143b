package cluster

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

// coordinator is a fake group coordinator. It reports the length of a group's name as the group's
// committed offset, except for two groups, which get errors.
type coordinator struct {
	version  int16
	requests int
}

func (c *coordinator) Request(_ context.Context, sent kmsg.Request) (kmsg.Response, error) {
	c.requests++
	sent.SetVersion(min(c.version, sent.MaxVersion()))
	req := kmsg.OffsetFetchRequest{Version: sent.GetVersion()}
	if err := req.ReadFrom(sent.AppendTo(nil)); err != nil {
		return nil, err
	}
	of := func(name string) (code int16, p kmsg.OffsetFetchResponseTopicPartition) {
		p.Offset = int64(len(name))
		switch name {
		case "moved":
			code = kerr.NotCoordinator.Code
		case "denied":
			p.ErrorCode = kerr.TopicAuthorizationFailed.Code
		}
		return code, p
	}
	resp := &kmsg.OffsetFetchResponse{Version: req.Version}
	if req.Version < 8 {
		code, p := of(req.Group)
		resp.ErrorCode, resp.Topics = code, []kmsg.OffsetFetchResponseTopic{{Topic: "t", Partitions: []kmsg.OffsetFetchResponseTopicPartition{p}}}
	}
	for _, g := range req.Groups {
		code, p := of(g.Group)
		partitions := []kmsg.OffsetFetchResponseGroupTopicPartition{kmsg.OffsetFetchResponseGroupTopicPartition(p), {Partition: 1, Offset: -1}}
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: code, Topics: []kmsg.OffsetFetchResponseGroupTopic{{Topic: "t", Partitions: partitions}}})
	}
	return resp, nil
}

func TestCommittedOffsetsAreFetchedInBatchesWhereTheVersionAllows(t *testing.T) {
	groups, want := []string{"moved", "denied"}, map[string]map[plan.Partition]int64{}
	for i := range 248 {
		name := fmt.Sprint("g", i)
		groups, want[name] = append(groups, name), map[plan.Partition]int64{{Topic: "t"}: int64(len(name))}
	}
	for version, requests := range map[int16]int{2: 250, 7: 250, 8: 3, 10: 3} {
		c, got := &coordinator{version: version}, map[string]map[plan.Partition]int64{}
		fetchCommitted(t.Context(), c, groups, got)
		assert.Equal(t, want, got, "version %d", version)
		assert.Equal(t, requests, c.requests, "version %d", version)
	}
}

func TestAnOffsetOfAnUnresolvedTopicIsAnError(t *testing.T) {
	fetched := kadm.OffsetResponses{"orders": {0: {Offset: kadm.Offset{At: 7}}}}
	offsets, err := committedOffsets(fetched)
	require.NoError(t, err)
	require.Equal(t, map[plan.Partition]int64{{Topic: "orders"}: 7}, offsets)

	fetched[""] = map[int32]kadm.OffsetResponse{0: {Err: kerr.UnknownTopicID}}
	_, err = committedOffsets(fetched)
	require.ErrorIs(t, err, kerr.UnknownTopicID)
}

func TestAGroupIsListedOnceUnderEachOfItsTopics(t *testing.T) {
	readers := map[string][]string{}
	addReader(readers, "a", map[plan.Partition]int64{{Topic: "t"}: 1, {Topic: "t", ID: 1}: 1, {Topic: "u"}: 1})
	addReader(readers, "b", map[plan.Partition]int64{{Topic: "t"}: 1, {Topic: "t", ID: 1}: 1})
	assert.Equal(t, map[string][]string{"t": {"a", "b"}, "u": {"a"}}, readers)
}
