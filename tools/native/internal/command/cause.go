package command

import (
	"errors"
	"fmt"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/requestfailure"
)

// printedError is the exit code of a command whose document already has the error.
type printedError struct {
	Exit
	first error
}

func (e *printedError) Unwrap() error { return e.Exit }

// withCause adds the state of the cluster to a timeout or a closed connection. If the command has
// printed such an error in its document, the cause follows on standard error. The exit code stays.
func (c *Call) withCause(err error) error {
	var printed *printedError
	switch {
	case err == nil, c.Cluster == nil:
	case errors.As(err, &printed):
		c.noteCause(printed.first)
	case errors.Is(err, Unreachable):
		c.noteCause(requestfailure.ErrTimedOut)
	case exitOnly(err) == nil:
		return c.Cluster.WithCause(err)
	}
	return err
}

// withUnknownOutcome says so if a command that alters the cluster may have done that in spite of its error.
func (c *Call) withUnknownOutcome(err error) error {
	if c.Bool("dry-run") || c.OnlyReads || !someBrokerResponds(err) || !cluster.IsOutcomeUnknown(err) {
		return err
	}
	return fmt.Errorf("%w. %s", err, cluster.UnknownOutcome)
}

func (c *Call) noteCause(err error) {
	var explained *requestfailure.Error
	if errors.As(c.Cluster.WithCause(err), &explained) && explained.Cause != "" {
		c.Note("%s.", explained.Cause)
	}
}

func someBrokerResponds(err error) bool {
	var explained *requestfailure.Error
	return errors.As(err, &explained) && explained.Responded
}
