package simulation

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryRestrictionNamesAHeadingThatExists(t *testing.T) {
	for i, r := range restrictions[permitted+1:] {
		require.NotEmpty(t, r.what, "restriction %d is not in the table", i+1)
		if r.limit == undocumented || r.limit == scheduling {
			continue
		}
		page, err := os.ReadFile(filepath.Join("../../docs", r.limit.page))
		require.NoError(t, err, r.what)
		assert.True(t, regexp.MustCompile(`(?m)^#+ `+regexp.QuoteMeta(r.limit.heading)+`$`).Match(page), "%s: no heading %+v", r.what, r.limit)
	}
}

func TestAFaultWaitsUntilItIsPermitted(t *testing.T) {
	s := newSim(1, nil, "", nil, scenario{defaults: true, kinds: []faultKind{}, groups: &groupKinds{},
		prepare: func(s *Sim) { s.faults, s.zk.maxLag = faults{}, time.Millisecond }})
	defer s.close()
	runUntil := func(end time.Duration) { require.NoError(t, s.w.runUntil(end, s.checkStep)) }
	runUntil(time.Second)
	s.inject(powerCut, s.nodes[0])
	runUntil(4 * time.Second)
	assert.False(t, s.coverage.occurred[powerCut], "the other brokers have only just started")
	s.cutLink(s.nodes[1], s.nodes[2], time.Minute, time.Minute)
	runUntil(5 * time.Second)
	assert.Equal(t, 1, s.Done.PowerCuts)
	assert.Equal(t, 1, s.coverage.delayed[otherFailure])
	assert.True(t, s.coverage.overlapped[powerCut][cutLink])

	s.inject(crash, s.nodes[1])
	runUntil(16 * time.Second)
	assert.Zero(t, s.Done.Crashes)
	runUntil(18 * time.Second)
	assert.Equal(t, 1, s.Done.Crashes)
	assert.Equal(t, 1, s.coverage.delayed[afterPowerLoss])
	assert.False(t, s.coverage.overlapped[powerCut][crash])
}

func TestARareKindOrPairIsAShortfall(t *testing.T) {
	full := coverageSum{seeds: seedsForCoverage}
	for a := range countedKinds {
		full.kinds[a] = seedsForCoverage / 10
		for b := range countedKinds {
			full.pairs[a][b] = 1
		}
	}
	assert.Empty(t, full.shortfalls())

	sum := full
	sum.kinds[powerCut]--
	assert.Equal(t, []string{"power cut: in 59 of 600 seeds, the minimum is 10 %"}, sum.shortfalls())

	sum = full
	sum.pairs[powerCut][crash], sum.pairs[crash][powerCut] = 0, 0
	assert.Equal(t, []string{"crash + power cut: in 0 of 600 seeds, the minimum is 0.1 %"}, sum.shortfalls())
	sum.defaults = true
	assert.Empty(t, sum.shortfalls(), "a restriction explains the pair under thin-isr")
}
