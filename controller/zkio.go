package controller

import (
	"errors"
	"fmt"

	"barnabas/zkstate"
)

// awaitZKBatch suspends the running procedure until the operations are done.
func (c *Core) awaitZKBatch(b ZKBatch) ([]zkstate.Result, error) {
	if len(b.Ops) == 0 {
		return nil, nil
	}
	p := c.running
	if !p.yield(b) {
		return nil, errAbandoned
	}
	results, err := p.done.Results, p.done.Err
	p.done = ZKDone{}
	if isSessionGone(err) {
		return nil, errSessionGone
	}
	for _, r := range results {
		if isSessionGone(r.Err) {
			return nil, errSessionGone
		}
	}
	if err == nil && len(results) != len(b.Ops) {
		return nil, fmt.Errorf("%w: %d results for %d operations", errIllegalState, len(results), len(b.Ops))
	}
	return results, err
}

func isSessionGone(err error) bool {
	return errors.Is(err, zkstate.ErrSessionExpired) || errors.Is(err, zkstate.ErrClosed)
}
