package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/plan"
)

func TestOnlyALastingDisputeIsADisagreement(t *testing.T) {
	const unknown = -1
	// read has one broker for each leader epoch of t-0.
	read := func(epochs []int32) *Snapshot {
		s := &Snapshot{Views: map[int32]View{}}
		for id, epoch := range epochs {
			v := View{Leaders: map[plan.Partition]Leadership{}}
			if epoch != unknown {
				v.Leaders[plan.Partition{Topic: "t"}] = Leadership{Leader: 1, Epoch: epoch}
			}
			s.Views[int32(id)] = v
		}
		return s
	}
	for name, c := range map[string]struct {
		first, second []int32
		lasting       bool
	}{
		"the broker has caught up":        {first: []int32{2, 2, 1}, second: []int32{2, 2, 2}},
		"a change after the first read":   {first: []int32{1, 1, 1}, second: []int32{2, 2, 1}},
		"the next change is on its way":   {first: []int32{2, 2, 1}, second: []int32{3, 3, 2}},
		"a new topic changes again":       {first: []int32{0, 0, unknown}, second: []int32{1, 1, 0}},
		"a broker stays behind":           {first: []int32{2, 2, 1}, second: []int32{2, 2, 1}, lasting: true},
		"a broker falls further behind":   {first: []int32{1, 2, 2}, second: []int32{1, 3, 3}, lasting: true},
		"a broker lacks the topic":        {first: []int32{0, 0, unknown}, second: []int32{0, 0, unknown}, lasting: true},
		"a broker keeps a deleted topic":  {first: []int32{unknown, unknown, 4}, second: []int32{unknown, unknown, 4}, lasting: true},
		"one of two brokers stays behind": {first: []int32{2, 1, 1}, second: []int32{2, 2, 1}, lasting: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := read(c.second)
			s.propagating = recentDisputes(read(c.first).disputedLeaders(), s.disputedLeaders())
			assert.Equal(t, c.lasting, len(s.Disagreements()) > 0)
		})
	}
}
