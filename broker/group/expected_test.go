package group

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAConditionalCommitReplacesOnlyTheExpectedOffset(t *testing.T) {
	d := newHarness(t, harnessConfig())
	commit := func(expected, offset int64) error {
		req := commitOne("g", NoGeneration, "", "t", offset)
		req.Expected = []int64{expected}
		var result CommitResult
		d.core.Commit(d.nowMs, req, func(r CommitResult) { result = r })
		d.runEffects()
		return result.Errs[0]
	}
	assert.ErrorIs(t, commit(0, 5), kerr.UnstableOffsetCommit)
	assert.NoError(t, commit(NoOffset, 5))
	assert.ErrorIs(t, commit(NoOffset, 6), kerr.UnstableOffsetCommit)
	assert.NoError(t, commit(5, 7))

	d.hold = true
	d.commit(commitOne("g", NoGeneration, "", "t", 20))
	assert.ErrorIs(t, commit(7, 8), kerr.UnstableOffsetCommit, "a consumer's commit is in flight")
	d.release(nil)
	assert.EqualValues(t, 20, d.fetch("g", "t", false).Offset)
}
