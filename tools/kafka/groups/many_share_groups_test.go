package groups

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/tooltest"
)

// describeManyShareGroups describes empty share groups that start at offset 7 of t-0. The offsets of the
// group denied cannot be read.
func describeManyShareGroups(t *testing.T, denied string, args ...string) (tooltest.Result, func(kmsg.Key) int) {
	address, count := tooltest.CountingBroker(t, func() []kmsg.MetadataResponseTopic { return nil }, func(req kmsg.Request) kmsg.Response {
		switch req := req.(type) {
		case *kmsg.ShareGroupDescribeRequest:
			resp := &kmsg.ShareGroupDescribeResponse{}
			for _, name := range req.GroupIDs {
				resp.Groups = append(resp.Groups, kmsg.ShareGroupDescribeResponseGroup{GroupID: name, GroupState: "Empty"})
			}
			return resp
		case *kmsg.DescribeShareGroupOffsetsRequest:
			resp := &kmsg.DescribeShareGroupOffsetsResponse{}
			for _, g := range req.Groups {
				described := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: kerr.GroupAuthorizationFailed.Code}
				if g.GroupID != denied {
					described.ErrorCode = 0
					described.Topics = []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: "t", Partitions: []shareOffset{{StartOffset: 7}}}}
				}
				resp.Groups = append(resp.Groups, described)
			}
			return resp
		}
		return nil
	})
	args = append(args, "--describe", "--bootstrap-server", address)
	for i := range manyGroups {
		args = append(args, "--group", fmt.Sprintf("g%04d", i))
	}
	return tooltest.Run(func(args []string, out, errs *bytes.Buffer) int { return ShareGroups(args, nil, out, errs) }, args...), count
}

func TestManyShareGroupsAreDescribedWithFewRequests(t *testing.T) {
	const portions = manyGroups / shareGroupsAtOnce
	got, count := describeManyShareGroups(t, "")
	assert.Zero(t, got.Code, got.Stderr)
	assert.Equal(t, manyGroups, strings.Count(got.Stdout, " 7 "))
	assert.Equal(t, portions, count(kmsg.ShareGroupDescribe))
	assert.Equal(t, portions, count(kmsg.DescribeShareGroupOffsets))
	assert.LessOrEqual(t, count(kmsg.FindCoordinator), 2*portions)

	got, count = describeManyShareGroups(t, "", "--state")
	assert.Zero(t, got.Code, got.Stderr)
	assert.Equal(t, manyGroups, strings.Count(got.Stdout, " Empty "))
	assert.Zero(t, count(kmsg.DescribeShareGroupOffsets))
}

func TestAShareGroupWhoseOffsetsCannotBeReadHidesNoOther(t *testing.T) {
	got, _ := describeManyShareGroups(t, "g0003")
	assert.Equal(t, manyGroups-1, strings.Count(got.Stdout, " 7 "))
	assert.NotContains(t, got.Stdout, "g0003")
	assert.Contains(t, got.Stdout+got.Stderr, "GroupAuthorizationException")
}
