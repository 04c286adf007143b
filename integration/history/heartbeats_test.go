package history

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestJudgeHeartbeats(t *testing.T) {
	none, one, both := []Place{}, []Place{{"t", 0}}, []Place{{"t", 0}, {"t", 1}}
	beat := func(at time.Duration, member string, epoch int32, owned []Place, newEpoch int32, assigned []Place) Heartbeat {
		return Heartbeat{Group: "g", Member: member, Epoch: epoch, Owned: owned, Fate: Done, NewEpoch: newEpoch, Assigned: assigned, Span: Span{at, at + 1}}
	}
	for name, c := range map[string]struct {
		change func(h []Heartbeat)
		want   string
	}{
		"a partition moves after its revocation":    {func([]Heartbeat) {}, ""},
		"its revocation has no response":            {func(h []Heartbeat) { h[3].Fate = Unknown }, ""},
		"its owner leaves":                          {func(h []Heartbeat) { h[3].Epoch, h[3].Owned, h[5].Fate = -1, nil, Refused }, ""},
		"its owner's timeout passes":                {func(h []Heartbeat) { h[3].Owned, h[4].Span, h[5].Fate = both, Span{100, 101}, Unknown }, ""},
		"a member is unknown after its timeout":     {func(h []Heartbeat) { h[5].Fate, h[5].UnknownMember, h[5].Span = Refused, true, Span{130, 131} }, ""},
		"it is assigned at the join":                {func(h []Heartbeat) { h[1].Assigned = both[1:] }, "owned twice"},
		"it is assigned while it is being revoked":  {func(h []Heartbeat) { h[3].Owned = both }, "owned twice"},
		"its owner has not reported the revocation": {func(h []Heartbeat) { h[3].Owned = nil }, "owned twice"},
		"its owner is not told":                     {func(h []Heartbeat) { h[2].Assigned = nil }, "owned twice"},
		"an epoch goes back":                        {func(h []Heartbeat) { h[5].NewEpoch = 2 }, "went back"},
		"a member is lost":                          {func(h []Heartbeat) { h[5].Fate, h[5].UnknownMember = Refused, true }, "lost member"},
	} {
		t.Run(name, func(t *testing.T) {
			h := []Heartbeat{
				beat(0, "a", 0, none, 2, both), beat(10, "b", 0, none, 3, none), beat(20, "a", 2, both, 2, one),
				beat(30, "a", 2, one, 3, nil), beat(40, "b", 3, nil, 3, both[1:]), beat(50, "a", 3, nil, 3, nil),
			}
			c.change(h)
			faults := JudgeHeartbeats(h, 100)
			if c.want == "" {
				require.Empty(t, faults)
			}
			require.Contains(t, strings.Join(faults, "\n"), c.want)
		})
	}
}
