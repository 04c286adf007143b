package controller

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/controller/internal/zkio"
	"barnabas/zkstate"
)

// A controller that goes on after ZooKeeper has refused it could tell brokers of a state that was
// never stored. These tests stop the scripts at each of the core's calls to ZooKeeper.

func TestAControllerStopsAtTheCallThatFindsItsSessionExpired(t *testing.T) {
	atEachCall(t, func(ZKBatch) bool { return true }, func(s *harness, b ZKBatch, where string) {
		assert.True(t, s.core.Busy(), where)
		assertOnlyResigns(t, s.core.Step(s.now, ZKDone{Tag: b.Tag, Err: zkstate.ErrSessionExpired}), where)
		assert.False(t, s.core.Busy(), where)
		assert.Zero(t, s.core.session, where)
		assert.Equal(t, StatusChanged{ControllerID: -1}, s.core.status, where)
	})
}

func TestAControllerStopsAtTheWriteThatFindsItReplaced(t *testing.T) {
	writesState := func(b ZKBatch) bool {
		return slices.ContainsFunc(b.Ops, func(op zkstate.Op) bool { return op.Kind.Writes() }) &&
			!slices.ContainsFunc(b.Ops, func(op zkstate.Op) bool { return op.Path == zkstate.ControllerPath })
	}
	atEachCall(t, writesState, func(s *harness, b ZKBatch, where string) {
		assert.NotEqual(t, zkio.NoFence, b.Fence, where)
		s.nodes[zkstate.ControllerEpochPath].version++
		effects := s.core.Step(s.now, s.runBatch(b))
		last := len(effects) - 1
		assertOnlyResigns(t, effects[:last], where)
		assert.Equal(t, []zkstate.Op{zkstate.Exists(zkstate.ControllerPath).Watched()}, effects[last].(ZKBatch).Ops, where)
		assert.False(t, s.core.status.Active, where)
	})
}

func assertOnlyResigns(t *testing.T, effects []Effect, where string) {
	t.Helper()
	for _, e := range effects {
		switch e := e.(type) {
		case Disconnect, StopTimers, SetTimer, StatusChanged:
		case Log:
			assert.Regexp(t, "^(Resigned as|Another broker has become) the controller", e.Message, where)
		case Respond:
			assert.Regexp(t, `NOT_CONTROLLER|"code":41`, describeResponse(e.Response), where)
		default:
			t.Errorf("%s: the controller went on with %+v", where, e)
		}
	}
}

// atEachCall runs the scripts up to a selected ZooKeeper batch, and leaves that batch to check. It
// does so once for each call stack from which the core asks for one.
func atEachCall(t *testing.T, selected func(ZKBatch) bool, check func(s *harness, b ZKBatch, where string)) {
	seen := map[callStack]bool{}
	for _, file := range scriptFiles(t) {
		for _, script := range readCases(t, file) {
			title, _, _ := strings.Cut(script, "\n")
			for _, stop := range newCalls(t, script, selected, seen) {
				s := newHarness(t)
				s.intercept = func(b ZKBatch) bool {
					if b.Tag != stop {
						return false
					}
					check(s, b, fmt.Sprintf("%s, %s, at %v %s", file, title, b.Ops[0].Kind, b.Ops[0].Path))
					return true
				}
				s.runScript(script)
				if t.Failed() {
					return
				}
			}
		}
	}
}

// callStack is where the core has asked for a batch. The few batches that bypass zkio have no
// callers, and are told apart by their first operation.
type callStack struct {
	callers  [24]uintptr
	path     string
	fenced   bool
	resigned bool
}

// newCalls returns the tags of a script's selected batches whose call stacks are not yet seen.
func newCalls(t *testing.T, script string, selected func(ZKBatch) bool, seen map[callStack]bool) (tags []uint64) {
	s := newHarness(t)
	var traced *Core
	var stack callStack
	s.intercept = func(b ZKBatch) bool {
		if traced != s.core { // the command "ibp" replaces the core
			traced = s.core
			run := traced.zk.Run
			traced.zk.Run = func(ops []zkstate.Op, multi bool, fence int32) ([]zkstate.Result, error) {
				if len(ops) > 0 {
					runtime.Callers(0, stack.callers[:])
				}
				return run(ops, multi, fence)
			}
		}
		if stack == (callStack{}) {
			stack = callStack{path: b.Ops[0].Path, resigned: s.core.justResigned, fenced: b.Fence != zkio.NoFence}
		}
		if selected(b) && !seen[stack] {
			seen[stack] = true
			tags = append(tags, b.Tag)
		}
		stack = callStack{}
		return false
	}
	s.runScript(script)
	return tags
}
