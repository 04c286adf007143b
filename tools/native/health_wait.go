package native

import (
	"context"
	"fmt"
	"strings"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/health"
	"barnabas/internal/diagnose/finding"
)

const (
	defaultHealthWait = 10 * time.Minute
	healthCheckLimit  = 45 * time.Second // for one check of many
	slowHealthCheck   = 2 * time.Second
)

// awaitHealth repeats check until the cluster is healthy or limit has passed, and returns the last
// result. It notes what it waits for whenever that changes. Unreachable brokers may be starting, so
// they are waited for too.
func awaitHealth(ctx context.Context, limit time.Duration, check func(context.Context) (*healthDocument, error),
	note func(string, ...any)) (last *healthDocument, lastErr error) {
	deadline := time.Now().Add(limit)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	noted := ""
	for pause := 100 * time.Millisecond; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		v, err := checkOnce(ctx, check, func() {
			if noted == "" {
				note("Waiting for the brokers to respond to the first check")
			}
		})
		if noted != "" && !time.Now().Before(deadline) {
			break // a check that was cut short says less than the one before it
		}
		if err == nil && v.Status == health.StatusHealthy || err != nil && exitOf(err) != Unreachable {
			return v, err
		}
		last, lastErr = v, err
		if waiting := waitingFor(v, err); waiting != noted {
			noted = waiting
			note("%s", waiting)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
	note("The cluster is not healthy after %s (--timeout).", cluster.FormatDuration(limit))
	if last == nil && lastErr == nil {
		return nil, ctx.Err()
	}
	return last, lastErr
}

// checkOnce runs one check, and calls slow meanwhile if it takes long, as while no broker is up.
func checkOnce(ctx context.Context, check func(context.Context) (*healthDocument, error), slow func()) (v *healthDocument, err error) {
	ctx, cancel := context.WithTimeout(ctx, healthCheckLimit)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		v, err = check(ctx)
	}()
	select {
	case <-done:
	case <-time.After(slowHealthCheck):
		slow()
		<-done
	}
	return v, err
}

// waitingFor names the faults that keep a cluster from being healthy, one on each line.
func waitingFor(v *healthDocument, err error) string {
	if err != nil {
		return "Waiting for a broker to respond: " + cluster.Explain(err)
	}
	var lines []string
	for _, f := range finding.Roots(v.Findings) {
		if !health.Healthy(append(f.Effects, f)) {
			lines = append(lines, fmt.Sprintf("Waiting for %s to clear: %s", f.Rule, strings.Map(visible, f.Summary)))
		}
	}
	return strings.Join(lines, "\n")
}
