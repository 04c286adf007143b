package replicas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// progressPause is the polling interval, and progressEvery the interval between progress lines.
const (
	progressPause = 500 * time.Millisecond
	progressEvery = 2 * time.Second
)

// waitAndVerify waits until the file's reassignments finish, prints their status and removes the
// throttles. If interrupted, it leaves the throttles in place and says so. Kafka's tool has no
// --wait, so unlike its --verify this fails if the plan was not carried out.
func (r reassigner) waitAndVerify(requested reassignmentFile, preserveThrottles bool) error {
	ctx, stop := cli.UntilStopped()
	defer stop()
	if err := r.wait(ctx, requested); err != nil {
		return err
	}
	active, err := r.svc.active()
	if err != nil {
		return err
	}
	now, err := r.svc.settledReplicas(requested.targets())
	if err != nil {
		return err
	}
	results := reassignment.Compare(requested.targets(), active, now)
	if err := results.Err(); err != nil {
		fmt.Fprintf(r.cmd.Stderr, "The plan was not carried out: %v.\n", err)
	}
	verified := r.report(requested, active, results, preserveThrottles)
	if errors.Is(verified, cli.ErrIncomplete) {
		verified = cli.ErrFailed
	}
	if len(active) == 0 || preserveThrottles {
		return verified
	}
	// Other reassignments are still active, so the report did not remove the throttles.
	fmt.Fprintln(r.cmd.Stderr, "Other reassignments are still running; their topics and brokers stay throttled.")
	return cmp.Or(r.clear(requested, active), verified)
}

var errInterrupted = &cli.BareError{Text: "Interrupted: the reassignment continues. Run --verify --wait to wait for it and remove its throttle."}

func (r reassigner) wait(ctx context.Context, requested reassignmentFile) error {
	tick := time.NewTicker(progressPause)
	defer tick.Stop()
	var pace cluster.Pace
	var printed time.Time
	for {
		left, err := r.left(requested)
		now := time.Now()
		var line string
		switch {
		case err != nil && !r.svc.lacksOnlyController(err):
			return err
		case err != nil:
			line = fmt.Sprintf("Waiting for a controller: %v", err)
		case left.partitions == 0 && left.dirMoves == 0:
			return nil
		default:
			pace.See(now, left.bytes)
			line = left.line(&pace)
		}
		if now.Sub(printed) >= progressEvery {
			printed = now
			fmt.Fprintln(r.cmd.Stderr, line)
		}
		select {
		case <-ctx.Done():
			return errInterrupted
		case <-tick.C:
		}
	}
}

// remaining is the work that is left.
type remaining struct {
	partitions, dirMoves int
	bytes                int64   // -1: not known
	down                 []int32 // the brokers of target replicas that are not registered
}

// left fetches the remaining work. Other throttled reassignments count too, but only the file's
// partitions are waited for.
func (r reassigner) left(requested reassignmentFile) (remaining, error) {
	active, err := r.svc.active()
	if err != nil {
		return remaining{}, err
	}
	moves := reassignment.Among(active, requested.targets())
	out := remaining{partitions: len(moves), bytes: -1, down: r.downTargets(moves)}
	svc, ok := r.svc.(logDirService)
	if !ok || len(moves)+len(requested.dirs) == 0 {
		return out, nil
	}
	stored, err := svc.stored(requested.targets().Partitions())
	if err != nil {
		return out, nil // a broker is temporarily down
	}
	out.bytes, out.dirMoves = cluster.DirBytesLeft(stored, func(r cluster.Replica) bool { _, requested := requested.dirs[r]; return requested })
	for _, bytes := range cluster.BytesLeft(stored, moves) {
		out.bytes += bytes
	}
	return out, nil
}

// downTargets returns the brokers that the reassignments wait for; none if that is unknown.
func (r reassigner) downTargets(moves cluster.Moves) (down []int32) {
	if len(moves) == 0 {
		return nil
	}
	brokers, err := r.svc.brokers()
	if err != nil || len(brokers) == 0 {
		return nil
	}
	var alive []int32
	for _, b := range brokers {
		alive = append(alive, b.ID)
	}
	for _, m := range moves {
		down = append(down, plan.Without(m.Target(), alive)...)
	}
	return down
}

func (l remaining) line(pace *cluster.Pace) string {
	text := fmt.Sprintf("%d partition%s moving", l.partitions, phrase.Plural(l.partitions))
	if l.dirMoves > 0 {
		text += fmt.Sprintf(", %d between log directories", l.dirMoves)
	}
	if len(l.down) > 0 {
		text += ", waiting for offline replicas on " + plan.BrokerList(l.down)
	}
	if l.bytes < 0 {
		return text
	}
	text += fmt.Sprintf(", %s left", cluster.ByteCount(l.bytes))
	if end, known := pace.Remaining(); known {
		text += fmt.Sprintf(", %s/s, about %s to go", cluster.ByteCount(int64(pace.Rate())), end)
	}
	return text
}
