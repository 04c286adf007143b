package sharing

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/sharestate"
)

func TestLargeStatesDoNotShareOneRequest(t *testing.T) {
	large := sharestate.Operation{State: sharestate.State{Ranges: make([]sharestate.Range, 30_000)}}
	l := &link{ops: slices.Repeat([]sharestate.Operation{large}, 3), done: make([]func(sharestate.Result), 3)}
	for _, want := range []int{2, 1, 0} {
		ops, _ := l.take()
		assert.Len(t, ops, want)
	}
}
