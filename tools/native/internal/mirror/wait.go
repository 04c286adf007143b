package mirror

import (
	"errors"
	"fmt"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

// awaitMirror repeats a command until done accepts a result, and prints what it waits for. It fails at
// once if that needs an operator. With an error it returns the last result, if there was one.
func awaitMirror(c *command.Call, request mirrorstate.Command, unfinished string, done func(*mirrorstate.Result) bool) (last *mirrorstate.Result, _ error) {
	var printed time.Time
	var reason string
	for c.Ctx.Err() == nil {
		r, err := SendToMirror(c, request)
		if err != nil && last != nil && c.Ctx.Err() != nil {
			break
		} else if err != nil {
			return nil, err
		}
		if last = r; done(r) {
			return r, nil
		} else if len(r.Stuck) > 0 {
			return r, errors.New(unfinished + ", and waiting would not help: " + r.Stuck[0] + output.AndMore(len(r.Stuck)-1))
		}
		if waiting := waitingOf(r); len(waiting) > 0 {
			if reason = ": " + waiting[0] + output.AndMore(len(waiting)-1); time.Since(printed) >= command.ProgressEvery && c.String("output") == "table" {
				printed = time.Now()
				c.Note("Waiting%s", reason)
			}
		}
		select {
		case <-c.Ctx.Done():
		case <-time.After(command.ProgressPause):
		}
	}
	return last, fmt.Errorf("timed out after %s (--timeout), and %s%s; the command may be repeated", phrase.Duration(c.Duration("timeout")), unfinished, reason)
}

// waitingOf leaves out the topics that only wait for others.
func waitingOf(r *mirrorstate.Result) (reasons []string) {
	for _, t := range r.Topics {
		for _, reason := range t.Waiting {
			if reason != mirrorstate.WaitsForOthers {
				reasons = append(reasons, t.Topic+": "+reason)
			}
		}
	}
	return reasons
}

// SendToMirror sends a mirror's command to the controller. Its note stays out of the standard error of a
// script that reads documents there.
func SendToMirror(c *command.Call, request mirrorstate.Command) (*mirrorstate.Result, error) {
	return c.Cluster.ChangeMirror(c.Ctx, request, func(text string) {
		if c.String("output") == "table" {
			c.Note("%s", text)
		}
	})
}
