package health

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/native/internal/command"
)

func TestHealthWaitsAndSaysForWhat(t *testing.T) {
	down := &healthDocument{Status: health.StatusUnhealthy, Findings: []finding.Finding{
		{Rule: "broker_missing", Severity: finding.Warning, Summary: "broker 3 is down"},
		{Rule: "leaders_not_preferred", Severity: finding.Warning},
	}}
	healthy := &healthDocument{Status: health.StatusHealthy}
	synctest.Test(t, func(t *testing.T) {
		var notes []string
		// Each check takes the next result. When there is none, it hangs.
		await := func(results ...any) (*healthDocument, error) {
			notes = nil
			return awaitHealth(t.Context(), 30*time.Second, func(ctx context.Context) (*healthDocument, error) {
				if len(results) == 0 {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				v, _ := results[0].(*healthDocument)
				err, _ := results[0].(error)
				results = results[1:]
				return v, err
			}, func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) })
		}
		v, err := await(context.DeadlineExceeded, down, down, healthy)
		require.NoError(t, err)
		require.Same(t, healthy, v)
		require.Contains(t, notes[0], "Waiting for a broker to respond")
		require.Equal(t, []string{"Waiting for broker_missing to clear: broker 3 is down"}, notes[1:])

		v, err = await(down)
		require.NoError(t, err)
		require.Same(t, down, v, "the last complete check counts")
		require.Contains(t, notes[1], "not healthy after 30s")

		_, err = await()
		require.Equal(t, command.Unreachable, command.ExitOf(err))
		require.Contains(t, notes[0], "the first check")

		_, err = await(kerr.SaslAuthenticationFailed, healthy)
		require.ErrorIs(t, err, kerr.SaslAuthenticationFailed, "waiting does not correct a password")
	})
}

func TestHealthWaitsForTheTopicsOfBrokersWithLogs(t *testing.T) {
	logs := []cluster.DirReplica{{}}
	for name, c := range map[string]struct {
		logs                []cluster.DirReplica
		optional            cluster.SkippedChecks
		topicsAfter, waited time.Duration
	}{
		"starting":       {logs, nil, 10 * time.Second, 10 * time.Second},
		"empty":          {nil, nil, time.Hour, 0},
		"hidden by ACLs": {logs, cluster.SkippedChecks{cluster.HiddenTopics}, time.Hour, 0},
		"stray logs":     {logs, nil, time.Hour, topicsWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			check := startupCheck(func(_ context.Context, listLogs bool) (*cluster.Snapshot, error) {
				s := &cluster.Snapshot{Controller: 1, Brokers: []cluster.Broker{{ID: 1}}, Views: map[int32]cluster.View{1: {Controller: 1}}}
				if listLogs {
					s.Dirs, s.Unread = map[int32][]cluster.Dir{1: {{Replicas: c.logs}}}, c.optional
				}
				if time.Since(began) >= c.topicsAfter {
					s.Topics = []cluster.Topic{{Name: "orders"}}
				}
				return s, nil
			})
			v, err := awaitHealth(t.Context(), defaultHealthWait, check, func(format string, args ...any) {
				require.Contains(t, fmt.Sprintf(format, args...), "list no topics yet", name)
			})
			require.NoError(t, err, name)
			require.Equal(t, health.StatusHealthy, v.Status, name)
			require.Equal(t, c.waited, time.Since(began).Truncate(time.Second), name)
		})
	}
}

func TestHealthDoesNotWaitForAnOperator(t *testing.T) {
	loss, down := finding.Finding{Rule: "data_loss", Severity: finding.Critical}, finding.Finding{Rule: "broker_missing", Severity: finding.Critical}
	for waited, findings := range map[time.Duration][]finding.Finding{operatorWait: {loss}, defaultHealthWait: {loss, down}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			v, err := awaitHealth(t.Context(), defaultHealthWait, func(context.Context) (*healthDocument, error) {
				return &healthDocument{Status: health.StatusUnhealthy, Findings: findings}, nil
			}, t.Logf)
			require.NoError(t, err)
			require.Equal(t, command.Unhealthy, v.exit())
			require.Equal(t, waited, time.Since(began).Truncate(time.Second))
		})
	}
}

func TestAKafkaBrokerWithLogsAndNoTopicsIsNotHealthy(t *testing.T) {
	for want, logs := range map[health.Status][]cluster.DirReplica{health.StatusUnknown: {{}}, health.StatusHealthy: nil} {
		v, err := singleCheck(t.Context(), func(context.Context, bool) (*cluster.Snapshot, error) {
			return &cluster.Snapshot{Controller: 1, Brokers: []cluster.Broker{{ID: 1}}, Views: map[int32]cluster.View{1: {Controller: 1}},
				Dirs: map[int32][]cluster.Dir{1: {{Replicas: logs}}}}, nil
		})
		require.NoError(t, err)
		require.Equal(t, want, v.Status)
	}
}

func TestAWaitEndsAtItsTimeout(t *testing.T) {
	t.Parallel()
	assert.Contains(t, program.Offline(t).Must(command.Unreachable, "health --wait --timeout 100ms").Stderr, "not healthy after 100ms")
}

func TestAWaitGoesOnWhileTheStatusIsUnknownOrAFaultMayEnd(t *testing.T) {
	loss := &healthDocument{Status: health.StatusUnhealthy, Findings: []finding.Finding{{Rule: "data_loss", Severity: finding.Critical}}}
	down := []finding.Finding{{Rule: "broker_missing", Severity: finding.Critical}}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		v, err := awaitHealth(t.Context(), defaultHealthWait, func(context.Context) (*healthDocument, error) {
			if since := time.Since(began); since > 10*time.Second && since < 20*time.Second {
				return &healthDocument{Status: health.StatusUnknown, Findings: down}, nil
			}
			return loss, nil
		}, t.Logf)
		require.NoError(t, err)
		assert.Same(t, loss, v)
		assert.Equal(t, 35*time.Second, time.Since(began).Truncate(time.Second), "the wait for an operator begins anew")
	})
}
