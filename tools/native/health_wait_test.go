package native

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin/health"
)

func TestHealthWaitsAndSaysForWhat(t *testing.T) {
	down := &healthDocument{Status: health.StatusUnhealthy, Findings: []health.Finding{
		{Rule: "broker_missing", Severity: health.Warning, Summary: "broker 3 is down"},
		{Rule: "leaders_not_preferred", Severity: health.Warning},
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
		require.Equal(t, Unreachable, exitOf(err))
		require.Contains(t, notes[0], "the first check")

		_, err = await(kerr.SaslAuthenticationFailed, healthy)
		require.ErrorIs(t, err, kerr.SaslAuthenticationFailed, "waiting does not correct a password")
	})
}
