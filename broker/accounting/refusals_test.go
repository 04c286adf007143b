package accounting

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
)

func TestRefusalsAreBoundedAndForgotten(t *testing.T) {
	topics := map[string]uint64{"t0": 1}
	table := New(start, DefaultBudget, func(name string) bool { return topics[name] > 0 })
	c := table.Connect(start, key("app", "h"), "L")
	table.Observe(start, maps.All(topics))
	clear(topics)
	table.Observe(start, maps.All(topics))
	empty, now := table.used.Load(), start
	for range 20 {
		now = now.Add(500 * time.Millisecond)
		for i := range 100 {
			c.Refused(now, extension.UnknownTopic, fmt.Sprint("t", i), 0, "")
		}
	}
	require.True(t, c.Refused(now, extension.TooLarge, "images", 9, ""))
	require.False(t, c.Refused(now, extension.TooLarge, "images", 7, ""))
	rows := func() []extension.Refusal { return table.Report(now, extension.ClientsQuery{}).Clients[0].Refusals }
	require.Len(t, rows(), maxRefusals/2+1)
	require.Equal(t, extension.Refusal{Cause: extension.UnknownTopic, Name: "t0", Episode: extension.Episode{Count: 20, First: 9500},
		Seconds: 10, Deleted: new(extension.Age(10_000))}, rows()[0])
	require.EqualValues(t, 9, rows()[maxRefusals/2].Value)

	topics["t0"] = 2
	require.Equal(t, "t1", rows()[0].Name)
	table.Tidy(now.Add(extension.EpisodeGap + time.Second))
	require.Equal(t, empty, table.used.Load())
}
