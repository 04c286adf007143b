package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/accounting"
	"barnabas/internal/protocol/extension"
)

// A step is the time, the request and the group. The rebalance timeout is 5 minutes.
func TestARejoinIsSuspectOnlyIfThePollIntervalCanHavePassed(t *testing.T) {
	for steps, want := range map[string]int{
		"0s join g, 5m leave g, 6m join g":                          1,
		"0s join g, 5m leave g, 6m join g, 6m join g":               1, // MEMBER_ID_REQUIRED makes it join twice
		"0s join g, 4m join g, 5m leave g, 6m join g":               1,
		"0s join g, 5m leave g, 6m join g, 11m leave g, 12m join g": 2,
		"0s join g, 5m leave g, 6m join g, 7m leave g, 8m join g":   1,
		"0s join g, 299s leave g, 6m join g":                        0,
		"0s join g, 5m leave-with-reason g, 6m join g":              0,
		"0s join g, 5m leave g, 6m join other":                      0,
		"0s join g, 5m leave other, 6m join g":                      0,
		"0s join g, 4m join other, 5m leave other, 6m join other":   0,
		"0s join g, 9m join g":                                      0,
		"5m leave g, 6m join g":                                     0,
	} {
		var m membership
		rejoins := 0
		for step := range strings.SplitSeq(steps, ", ") {
			words := strings.Fields(step)
			after, err := time.ParseDuration(words[0])
			require.NoError(t, err)
			now := time.Unix(1_800_000_000, 0).Add(after)
			if words[1] != "join" {
				m.leave(now, words[2], words[1] == "leave-with-reason")
				continue
			}
			rejoined := m.join(now, words[2], 5*time.Minute)
			if rejoined {
				rejoins++
			}
		}
		assert.Equal(t, want, rejoins, steps)
	}
}

func TestARejoinIsCountedForItsClient(t *testing.T) {
	w := newFakeWorld(t)
	w.t = t
	w.d.deps.Clients = accounting.New(time.Now(), 1<<20, func(string) bool { return true })
	rejoins := func(leave *kmsg.LeaveGroupRequest) (n int64) {
		join := &kmsg.JoinGroupRequest{Version: 5, Group: "g"} // any membership outlasts a timeout of 0
		for _, req := range []kmsg.Request{join, leave, join} {
			w.request(req)
		}
		for _, r := range w.d.deps.Clients.Report(time.Now(), extension.ClientsQuery{}).Clients[0].Refusals {
			if r.Cause == extension.Rejoined && r.Name == "g" {
				n += r.Count
			}
		}
		return n
	}
	explained := []kmsg.LeaveGroupRequestMember{{Reason: new("the consumer unsubscribed from all topics")}}
	assert.EqualValues(t, 0, rejoins(&kmsg.LeaveGroupRequest{Version: 5, Group: "g", Members: explained}))
	assert.EqualValues(t, 1, rejoins(&kmsg.LeaveGroupRequest{Version: 1, Group: "g"}))
}
