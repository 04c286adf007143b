package warning

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyRecordsAndAccessNeedConfirmation(t *testing.T) {
	for _, r := range []rule{keysMove, minISRAbove, minISREqual, unlistedConfig, newGroup, fewerRacks} {
		list := List{r.with()}
		assert.False(t, list.NeedsConfirmation(), r.name)
		assert.True(t, list.Has(Harmful), "scripts still see %s as a warning", r.name)
	}
	for _, r := range []rule{retentionTime, compaction, uncleanElection, oneReplica, skippedRecords, lastACL, aclLockOut, internalGrowth} {
		assert.True(t, List{keysMove.with(), r.with()}.NeedsConfirmation(), r.name)
	}
	assert.False(t, List{unreplicated.with()}.NeedsConfirmation())
}
