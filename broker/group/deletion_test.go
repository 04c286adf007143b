package group

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
)

// deletions delete the offset of topic t in group g.
var deletions = map[string]func(d *harness, reply func(error)){
	"DeleteGroups": func(d *harness, reply func(error)) { d.core.DeleteGroup(d.nowMs, "g", reply) },
	"OffsetDelete": func(d *harness, reply func(error)) {
		d.core.DeleteOffsets(d.nowMs, "g", []topicref.TopicPartition{{Topic: "t"}}, func(r DeleteOffsetsResult) { reply(r.Err) })
	},
}

func TestADeletionSucceedsOnlyWhenItsTombstonesAreCommitted(t *testing.T) {
	for name, remove := range deletions {
		for _, topics := range [][]string{{"t"}, {"t", "u"}} {
			d := newHarness(t, harnessConfig())
			d.makeStoppedGroup("g", topics...)
			var first, retry futureResponse[error]
			d.hold = true
			remove(d, first.take)
			d.runEffects()
			require.Nil(t, first.value, name)
			d.release(kerr.RequestTimedOut)
			require.ErrorIs(t, *first.value, kerr.CoordinatorNotAvailable, name)

			remove(d, retry.take)
			d.runEffects()
			require.Nil(t, retry.value, name)
			d.release(nil)
			require.NoError(t, *retry.value, name)
			require.Empty(t, d.core.unconfirmed.byGroup, name)
			d.restart()
			require.Equal(t, NoOffset, d.fetch("g", "t", false).Offset, name)
		}
	}
}

func TestAFailedDeletionIsFinishedUnlessTheGroupIsUsedAgain(t *testing.T) {
	d := newHarness(t, harnessConfig())
	d.makeStoppedGroup("gone", "t")
	d.makeStoppedGroup("used", "t")
	d.fail = kerr.NotEnoughReplicas
	require.ErrorIs(t, d.deleteGroup("gone"), kerr.CoordinatorNotAvailable)
	require.ErrorIs(t, d.deleteGroup("used"), kerr.CoordinatorNotAvailable)
	d.fail = nil
	d.commit(commitOne("used", NoGeneration, "", "t", 9))
	d.core.Expire(d.nowMs)
	d.runEffects()
	d.restart()
	require.Equal(t, []string{"used"}, d.core.names())
	require.EqualValues(t, 9, d.fetch("used", "t", false).Offset)
}
