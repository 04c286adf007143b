package groups

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/tooltest"
)

const manyGroups = 1500

// brokerWithManyGroups has empty groups, each with its number as its offset in t-0. deletion gives the
// error code for each attempt to delete a group.
func brokerWithManyGroups(t *testing.T, deletion func(group string) int16) (string, func(kmsg.Key) int) {
	offsets := map[string]int64{}
	for i := range manyGroups {
		offsets[fmt.Sprintf("g%04d", i)] = int64(i)
	}
	topics := func() []kmsg.MetadataResponseTopic {
		return []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Replicas: []int32{0}, ISR: []int32{0}}}}}
	}
	return tooltest.CountingBroker(t, topics, func(req kmsg.Request) kmsg.Response {
		switch req := req.(type) {
		case *kmsg.ListGroupsRequest:
			resp := &kmsg.ListGroupsResponse{}
			for name := range offsets {
				resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{Group: name, GroupState: "Empty"})
			}
			return resp
		case *kmsg.DescribeGroupsRequest:
			resp := &kmsg.DescribeGroupsResponse{}
			for _, name := range req.Groups {
				resp.Groups = append(resp.Groups, kmsg.DescribeGroupsResponseGroup{Group: name, State: "Empty"})
			}
			return resp
		case *kmsg.OffsetFetchRequest:
			resp := &kmsg.OffsetFetchResponse{}
			for _, g := range req.Groups {
				resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: []kmsg.OffsetFetchResponseGroupTopic{
					{Topic: "t", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: offsets[g.Group]}}}}})
			}
			return resp
		case *kmsg.ListOffsetsRequest:
			return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: 2000}}}}}
		case *kmsg.DeleteGroupsRequest:
			resp := &kmsg.DeleteGroupsResponse{}
			for _, name := range req.Groups {
				resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: deletion(name)})
			}
			return resp
		}
		return nil
	})
}

type countedWrites struct {
	text   bytes.Buffer
	writes int
}

func (c *countedWrites) Write(p []byte) (int, error) {
	c.writes++
	return c.text.Write(p)
}

func onAllGroups(address, action string) (code int, stdout *countedWrites) {
	stdout = &countedWrites{}
	return ConsumerGroups(strings.Fields(action+" --bootstrap-server "+address), nil, stdout, &bytes.Buffer{}), stdout
}

func TestACoordinatorDeletesItsGroupsTogether(t *testing.T) {
	var attempted sync.Map
	address, count := brokerWithManyGroups(t, func(group string) int16 {
		switch _, again := attempted.LoadOrStore(group, true); {
		case group == "g0003":
			return kerr.NonEmptyGroup.Code
		case group == "g0007" && !again:
			return kerr.NotCoordinator.Code
		case group != "g0007" && again:
			return kerr.GroupIDNotFound.Code
		}
		return 0
	})
	code, out := onAllGroups(address, "--delete --all-groups")
	assert.Equal(t, 1, code)
	assert.Equal(t, 1, strings.Count(out.text.String(), "could not be deleted"))
	assert.Contains(t, out.text.String(), "* Group 'g0003' could not be deleted")
	assert.Contains(t, out.text.String(), "successfully: 'g0000', 'g0001', 'g0002', 'g0004', 'g0005', 'g0006', 'g0007', ")
	assert.Equal(t, 3, count(kmsg.DeleteGroups), "two portions, and the group that had moved")
	assert.LessOrEqual(t, count(kmsg.FindCoordinator), 3)
}

func TestManyGroupsTakeFewRequestsAndWrites(t *testing.T) {
	for action, want := range map[string]struct {
		lastRow          string
		requests, writes int
	}{
		"--list --state":                        {`g1499 +Empty`, 0, 2},
		"--describe --all-groups":               {`g1499 +t +0 +1499 +2000 +501 `, 25, manyGroups}, // standard error has a line for each group
		"--describe --all-groups --output json": {`"currentOffset":1499,"logEndOffset":2000,"lag":501`, 25, 1},
		"--reset-offsets --all-groups --all-topics --to-current --dry-run": {`g1499 +t +0 +1499 `, manyGroups/resetAtOnce + 35, 3},
		"--reset-offsets --all-groups --all-topics --to-latest --dry-run":  {`g1499 +t +0 +2000 `, manyGroups/resetAtOnce + 35, 3},
	} {
		address, count := brokerWithManyGroups(t, nil)
		code, out := onAllGroups(address, action)
		require.Zero(t, code, action)
		assert.Regexp(t, want.lastRow, out.text.String()[max(0, out.text.Len()-500):], action)
		assert.LessOrEqual(t, count(kmsg.FindCoordinator)+count(kmsg.OffsetFetch)+count(kmsg.ListOffsets), want.requests, action)
		assert.LessOrEqual(t, out.writes, want.writes, action)
	}
}

func TestEachPortionHasItsOwnTimeoutUntilOnePasses(t *testing.T) {
	contexts := func(timeout time.Duration) int {
		seen := map[context.Context]bool{}
		require.NoError(t, groupTool{timeout: timeout}.inPortions([]string{"a", "b", "c"}, 1, func(g groupTool, _ []string) error {
			seen[g.ctx] = true
			return nil
		}))
		return len(seen)
	}
	assert.Equal(t, 3, contexts(time.Hour))
	assert.Equal(t, 1, contexts(0))
}
