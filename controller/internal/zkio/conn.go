// Package zkio gives the controller's procedures ZooKeeper as sequential calls. It fences writes by
// the controller epoch, and settles those whose response was lost. It does no I/O itself.
package zkio

import (
	"bytes"
	"errors"

	"barnabas/zkstate"
)

// NoFence skips the check of the controller epoch. Reads and the controller election use it.
const NoFence int32 = -1

// Conn is the ZooKeeper session of a procedure.
type Conn struct {
	// Run suspends the procedure until the operations are done; see controller.ZKBatch.
	Run   func(ops []zkstate.Op, multi bool, fence int32) ([]zkstate.Result, error)
	Warnf func(format string, args ...any)
	Fence int32 // the version of /controller_epoch that this controller wrote
}

// Multi runs fenced writes that succeed or fail together. It does not retry.
func (c *Conn) Multi(ops ...zkstate.Op) error {
	_, err := c.Run(ops, true, c.Fence)
	return err
}

// Sync makes the reads that follow see everything that was committed before it.
func (c *Conn) Sync() error {
	_, err := c.Read(zkstate.Sync(zkstate.ControllerEpochPath))
	return err
}

// Read runs pipelined reads. Each has its own result and error.
func (c *Conn) Read(ops ...zkstate.Op) ([]zkstate.Result, error) {
	return c.Run(ops, false, NoFence)
}

// Write runs pipelined writes, fenced by the controller epoch. Each has its own result and error.
// An operation whose response was lost may have been applied: its znode is read back and compared,
// and the operation is repeated only if it was not. A failed epoch check ends the procedure with
// zkstate.ErrFenced.
func (c *Conn) Write(ops ...zkstate.Op) ([]zkstate.Result, error) {
	results := make([]zkstate.Result, len(ops))
	pending := make([]int, len(ops))
	for i := range ops {
		pending[i] = i
	}
	for len(pending) > 0 {
		batch := make([]zkstate.Op, len(pending))
		for k, i := range pending {
			batch[k] = ops[i]
		}
		got, err := c.Run(batch, false, c.Fence)
		if err != nil {
			return nil, err
		}
		var unsure []int
		for k, i := range pending {
			switch {
			case errors.Is(got[k].Err, zkstate.ErrFenced):
				return nil, got[k].Err
			case errors.Is(got[k].Err, zkstate.ErrConnectionLoss):
				unsure = append(unsure, i)
			default:
				results[i] = got[k]
			}
		}
		if pending, err = c.resolveLostResponses(ops, unsure, results); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// WriteOnce is like Write, but does not retry a write whose response was lost: by then another
// request may have recreated the znode at the same version. Such a write returns
// zkstate.ErrConnectionLoss, and later reads see its outcome.
func (c *Conn) WriteOnce(ops ...zkstate.Op) ([]zkstate.Result, error) {
	results, err := c.Run(ops, false, c.Fence)
	if err != nil {
		return nil, err
	}
	lost := false
	for _, r := range results {
		if errors.Is(r.Err, zkstate.ErrFenced) {
			return nil, r.Err
		}
		lost = lost || errors.Is(r.Err, zkstate.ErrConnectionLoss)
	}
	if lost {
		return results, c.Sync()
	}
	return results, nil
}

// NeedsReread reports whether an error of WriteOnce means that the znode may have changed, so that
// the caller has to read it again.
func NeedsReread(err error) bool {
	return errors.Is(err, zkstate.ErrBadVersion) || errors.Is(err, zkstate.ErrNoNode) || errors.Is(err, zkstate.ErrConnectionLoss)
}

// resolveLostResponses determines the outcome of operations whose responses were lost, and returns
// those that were not applied. It syncs first, since the session may have moved to a server that
// has not seen them yet.
func (c *Conn) resolveLostResponses(ops []zkstate.Op, unsure []int, results []zkstate.Result) ([]int, error) {
	if len(unsure) == 0 {
		return nil, nil
	}
	if err := c.Sync(); err != nil {
		return nil, err
	}
	reads := make([]zkstate.Op, len(unsure))
	for k, i := range unsure {
		reads[k] = zkstate.Get(ops[i].Path)
	}
	found, err := c.Read(reads...)
	if err != nil {
		return nil, err
	}
	var again []int
	for k, i := range unsure {
		switch r, settled := inferResult(ops[i], found[k]); {
		case found[k].Err != nil && !errors.Is(found[k].Err, zkstate.ErrNoNode):
			results[i] = found[k]
		case settled:
			results[i] = r
		default:
			again = append(again, i)
		}
	}
	return again, nil
}

// inferResult infers an operation's result from the znode's current state. It returns false if the
// operation was not applied.
func inferResult(op zkstate.Op, now zkstate.Result) (zkstate.Result, bool) {
	missing := errors.Is(now.Err, zkstate.ErrNoNode)
	done := zkstate.Result{Path: op.Path, Stat: now.Stat}
	switch op.Kind {
	case zkstate.OpCreate:
		if !missing && !bytes.Equal(now.Data, op.Data) {
			done.Err = zkstate.ErrNodeExists
		}
		return done, !missing
	case zkstate.OpDelete:
		return done, missing
	case zkstate.OpSet:
		switch {
		case missing:
			done.Err = zkstate.ErrNoNode
			return done, true
		case bytes.Equal(now.Data, op.Data) && (op.Version == zkstate.AnyVersion || now.Stat.Version == op.Version+1):
			return done, true
		case op.Version != zkstate.AnyVersion && now.Stat.Version != op.Version:
			done.Err = zkstate.ErrBadVersion
			return done, true
		}
	}
	return done, false
}
