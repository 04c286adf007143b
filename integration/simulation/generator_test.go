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
		assert.True(t, regexp.MustCompile(`(?m)^(#+|\|) `+regexp.QuoteMeta(r.limit.heading)+`($| \|)`).Match(page), "%s: no heading %+v", r.what, r.limit)
	}
}

func TestAFaultWaitsUntilItIsPermitted(t *testing.T) {
	s := newSim(1, nil, "", nil, scenario{defaults: true, kinds: []faultKind{}, groups: &groupKinds{},
		prepare: func(s *Sim) { s.faults, s.zk.maxLag = faults{}, time.Millisecond }})
	defer s.close()
	runUntil := func(end time.Duration) { require.NoError(t, s.w.runUntil(end, s.checkStep)) }
	runUntil(time.Second)
	s.kill(s.nodes[0])
	s.inject(powerCut, s.nodes[0])
	runUntil(4 * time.Second)
	assert.False(t, s.coverage.occurred[powerCut], "the broker is down")
	s.cutLink(s.nodes[1], s.nodes[2], time.Minute, time.Minute)
	s.nodes[0].start()
	runUntil(4*time.Second + 200*time.Millisecond)
	assert.Equal(t, 1, s.Done.PowerCuts)
	assert.Equal(t, 1, s.coverage.delayed[noTarget])
	assert.True(t, s.coverage.overlapped[powerCut][cutLink])

	s.inject(crash, s.nodes[1])
	assert.True(t, s.coverage.overlapped[powerCut][crash], "a power cut suspends no other fault")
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
	sum.pairs[powerCut][damageFile], sum.pairs[damageFile][powerCut] = 0, 0
	assert.Equal(t, []string{"power cut + damaged file: in 0 of 600 seeds, the minimum is 0.1 %"}, sum.shortfalls())
}
