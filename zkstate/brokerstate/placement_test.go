package brokerstate

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEligible(t *testing.T) {
	for name, c := range map[string]struct {
		racks    string // of brokers 1, 2 and so on; '-' is none
		drained  []int32
		replicas int
		want     []int32
	}{
		"none is drained":                    {racks: "---", replicas: 2, want: []int32{1, 2, 3}},
		"a drained broker is left out":       {racks: "---", drained: []int32{2}, replicas: 2, want: []int32{1, 3}},
		"a drained broker is down":           {racks: "---", drained: []int32{9}, replicas: 3, want: []int32{1, 2, 3}},
		"only as many as the factor needs":   {racks: "----", drained: []int32{1, 2, 3}, replicas: 2, want: []int32{1, 4}},
		"all are drained":                    {racks: "--", drained: []int32{1, 2}, replicas: 1, want: []int32{1}},
		"too few in any case":                {racks: "--", drained: []int32{1}, replicas: 3, want: []int32{1, 2}},
		"a further rack is preferred":        {racks: "aabc", drained: []int32{2, 4}, replicas: 3, want: []int32{1, 3, 4}},
		"any rack is preferred to none":      {racks: "-aa", drained: []int32{1, 2}, replicas: 2, want: []int32{2, 3}},
		"a rack is no reason to use a drain": {racks: "aab", drained: []int32{3}, replicas: 2, want: []int32{1, 2}},
	} {
		var live []candidate
		for i, rack := range c.racks {
			b := candidate{ID: int32(i + 1)}
			if rack != '-' {
				b.Rack = new(string(rack))
			}
			live = append(live, b)
		}
		var got []int32
		for _, b := range Eligible(live, c.drained, c.replicas) {
			got = append(got, b.ID)
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestWarning(t *testing.T) {
	added := map[int32][]int32{0: {1, 3}, 1: {3, 6}}
	assert.Empty(t, Warning("t", added, []int32{2}, true))
	assert.Equal(t, "Topic t has new replicas on drained broker 3, since its replica assignment says so", Warning("t", added, []int32{2, 3}, true))
	assert.Equal(t, "Topic t has new replicas on drained brokers 3, 6, since too few other brokers are running for its replication factor",
		Warning("t", added, []int32{3, 6}, false))
}

func TestBrokersForADefaultFactor(t *testing.T) {
	for name, c := range map[string]struct{ live, drained, recent, want []int32 }{
		"enough run":            {live: []int32{1, 2, 3, 4}, recent: []int32{5}, want: []int32{1, 2, 3, 4}},
		"one restarts":          {live: []int32{2, 3}, recent: []int32{1, 2, 3, 4}, want: []int32{2, 3, 1}},
		"a live one drained":    {live: []int32{1, 2, 3}, drained: []int32{3}, recent: []int32{1, 2, 3}, want: []int32{1, 2}},
		"a stopped one drained": {live: []int32{1, 2}, drained: []int32{3}, recent: []int32{3}, want: []int32{1, 2}},
		"all live ones drained": {live: []int32{1, 2}, drained: []int32{1, 2}, recent: []int32{1, 2, 3}, want: []int32{1, 3}},
		"none runs":             {recent: []int32{1}},
	} {
		var live []candidate
		for _, id := range c.live {
			live = append(live, candidate{ID: id})
		}
		var got []int32
		for _, b := range ForDefaultFactor(live, c.drained, c.recent) {
			got = append(got, b.ID)
		}
		assert.Equal(t, c.want, got, name)
	}
}
