package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

const (
	defaultHealthWait = 10 * time.Minute
	healthCheckLimit  = 45 * time.Second // for one check of many
	slowHealthCheck   = 2 * time.Second
	// topicsWait limits the wait for topics, since an empty cluster may have logs of deleted ones.
	topicsWait = time.Minute
	// operatorWait lets a remedy that was just applied take effect.
	operatorWait = 15 * time.Second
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
	var hopeless time.Time // since when only an operator could help
	for pause := 100 * time.Millisecond; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		v, err := checkOnce(ctx, check, func() {
			if noted == "" {
				note("Waiting for the brokers to respond to the first check")
			}
		})
		if noted != "" && !time.Now().Before(deadline) {
			break // a check that was cut short says less than the one before it
		}
		if err == nil && v.Status == health.StatusHealthy || err != nil && command.ExitOf(err) != command.Unreachable {
			return v, err
		}
		switch {
		case err != nil || slices.ContainsFunc(blocking(v), func(f finding.Finding) bool { return !f.NeedsOperator() }):
			hopeless = time.Time{}
		case hopeless.IsZero():
			hopeless = time.Now()
		case time.Since(hopeless) >= operatorWait:
			note("The remaining findings do not end by themselves. Run 'barnabas doctor' for their remedies.")
			return v, nil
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
	note("The cluster is not healthy after %s (--timeout).", phrase.Duration(limit))
	if last == nil && lastErr == nil {
		return nil, ctx.Err()
	}
	return last, lastErr
}

// startupCheck returns a health check for a cluster that may be starting. Kafka's new controller sends
// the brokers before the topics, so metadata without topics is compared with the log directories.
func startupCheck(snapshot func(ctx context.Context, listLogs bool) (*cluster.Snapshot, error)) func(context.Context) (*healthDocument, error) {
	var since time.Time // when the cluster first seemed healthy without topics
	return func(ctx context.Context) (*healthDocument, error) {
		s, err := snapshot(ctx, false)
		if v, err := examine(s, err); err != nil || v.Status != health.StatusHealthy || len(s.Topics) > 0 {
			since = time.Time{}
			return v, err
		}
		if since.IsZero() {
			since = time.Now()
		}
		s, err = snapshot(ctx, true)
		if err == nil && time.Since(since) < topicsWait {
			noteMissingTopics(s)
		}
		return examine(s, err)
	}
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
	for _, f := range blocking(v) {
		lines = append(lines, fmt.Sprintf("Waiting for %s to clear: %s", f.Rule, strings.Map(output.Visible, f.Summary)))
	}
	return strings.Join(lines, "\n")
}

// blocking returns the faults that keep a cluster from being healthy.
func blocking(v *healthDocument) []finding.Finding {
	return slices.DeleteFunc(finding.Roots(v.Findings), func(f finding.Finding) bool { return health.Healthy(append(f.Effects, f)) })
}

func noteMissingTopics(s *cluster.Snapshot) {
	if len(s.Topics) == 0 && len(cluster.SizesByTopic(s.Dirs)) > 0 && !s.Unread.Has(cluster.HiddenTopicsCheck) {
		s.Unread = append(s.Unread, cluster.SkippedCheck{What: "topics", Why: "the brokers have logs, but list no topics yet"})
	}
}

// mayLackTopics reports whether a list without topics may be that of a Kafka broker that has just
// started. Barnabas delays its response instead.
func mayLackTopics(s *cluster.Snapshot) bool {
	return len(s.Topics) == 0 && len(s.Liveness) < len(s.Views)
}

// singleCheck is the check of health without --wait.
func singleCheck(ctx context.Context, snapshot func(ctx context.Context, listLogs bool) (*cluster.Snapshot, error)) (*healthDocument, error) {
	s, err := snapshot(ctx, false)
	if v, err := examine(s, err); err != nil || v.Status != health.StatusHealthy || !mayLackTopics(s) {
		return v, err
	}
	if s, err = snapshot(ctx, true); err == nil {
		noteMissingTopics(s)
	}
	return examine(s, err)
}
