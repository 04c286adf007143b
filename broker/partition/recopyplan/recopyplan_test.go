package recopyplan

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/integration/purecore"
)

func TestTheCoreDoesNoIO(t *testing.T) { purecore.Check(t, ".") }

const mb = 1 << 20

var now = time.Unix(1_700_000_000, 0)

func TestPlans(t *testing.T) {
	waiting, urgent := Recopy{OldBytes: 10 * mb}, Recopy{OldBytes: 10 * mb, Urgent: true}
	copying := func(bytes, refused int64, leader Leader) Recopy {
		return Recopy{Phase: Copying, OldBytes: 10 * mb, Bytes: bytes, Refused: refused, Leader: leader, advanced: now}
	}
	stalled, stuck := Recopy{Phase: Copying, OldBytes: 10 * mb, Bytes: 9 * mb, Leader: Intact}, copying(mb, mb, Intact)
	steps := func(s ...Step) Plan { return Plan{Steps: s} }
	for name, c := range map[string]struct {
		disk     Disk
		recopies []Recopy
		want     Plan
	}{
		"half of the spare space":      {Disk{Spare: 45 * mb}, []Recopy{waiting, waiting, waiting}, steps(Step{0, Begin}, Step{1, Begin})},
		"a disk of unknown size":       {Disk{Spare: math.MaxInt64}, []Recopy{waiting, waiting}, steps(Step{0, Begin}, Step{1, Begin})},
		"one begins whatever its size": {Disk{Spare: mb}, []Recopy{waiting, waiting}, steps(Step{0, Begin})},
		"urgent first":                 {Disk{Spare: mb}, []Recopy{waiting, urgent}, steps(Step{1, Begin})},
		"urgent waits for no other":    {Disk{Spare: mb}, []Recopy{copying(0, 0, Intact), urgent}, steps(Step{1, Begin})},
		"none overtakes an urgent one": {Disk{Spare: 30 * mb}, []Recopy{urgent, urgent, {}}, steps(Step{0, Begin})},
		"a stalled one blocks none":    {Disk{Spare: mb}, []Recopy{stalled, waiting}, steps(Step{1, Begin})},
		"none begins on a full disk":   {Disk{Full: true}, []Recopy{waiting}, steps(Step{0, Block})},
		"leftovers make way":           {Disk{Spare: 15 * mb, Leftovers: mb}, []Recopy{waiting}, Plan{RemoveLeftovers: true}},
		"leftovers go first":           {Disk{Leftovers: mb}, []Recopy{stuck, stuck}, Plan{RemoveLeftovers: true}},
		"the largest advancing stays":  {Disk{}, []Recopy{stalled, stuck, copying(2*mb, 0, Intact)}, steps(Step{1, Yield}, Step{0, Yield})},
		"space has returned":           {Disk{Spare: mb}, []Recopy{stuck}, steps(Step{0, Resume})},
		"the last gives up":            {Disk{}, []Recopy{stuck}, steps(Step{0, GiveUp})},
		"not before a replacement":     {Disk{}, []Recopy{stuck, {Phase: Complete}}, Plan{}},
		"not just after a deletion":    {Disk{Freed: now}, []Recopy{stuck}, Plan{}},
		"not if it does not help":      {Disk{Spare: -11 * mb}, []Recopy{stuck}, steps(Step{0, Abandon})},
		"not on an old report":         {Disk{Spare: -1}, []Recopy{stalled}, steps(Step{0, Abandon})},
		"not for a damaged leader":     {Disk{}, []Recopy{copying(mb, mb, Damaged)}, steps(Step{0, Abandon})},
		"not for Kafka":                {Disk{}, []Recopy{copying(mb, mb, Silent)}, steps(Step{0, Abandon})},
	} {
		assert.Equal(t, c.want, Decide(now, c.disk, c.recopies), name)
	}
}

func TestAnAbandonedRecopyTriesAgainWhenSomethingMayHaveChanged(t *testing.T) {
	for leader, triesLater := range map[Leader]bool{Damaged: true, Silent: false} {
		r := Recopy{Phase: Copying, OldBytes: 10 * mb, Bytes: 4 * mb, Refused: mb, Leader: leader}
		r.Abandon(now, 0)
		begins := func(at time.Time, spare int64) bool {
			return len(Decide(at, Disk{Spare: spare}, []Recopy{r}).Steps) > 0
		}
		assert.False(t, begins(now, 4*mb), "its own space is no change")
		assert.True(t, begins(now, 5*mb))
		assert.Equal(t, triesLater, begins(now.Add(time.Hour), 4*mb))
		r.NewLeaderEpoch()
		assert.True(t, begins(now, 4*mb))
	}
}
