package quota

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testdata/kafka-3.9.1-tokens.txt holds results from Kafka's own TokenBucket. The columns are the
// config (samples, seconds per sample, limit, strict), the input (time in ms, partitions requested)
// and the result (allowed, tokens left, throttle time in ms).
func TestTheTokenBucketMatchesKafka(t *testing.T) {
	f, err := os.Open("testdata/kafka-3.9.1-tokens.txt")
	require.NoError(t, err)
	defer f.Close()
	c := Client{"alice", "app"}
	var before string
	var q *Quotas
	lines, refused, pauses := 0, 0, 0
	for scan := bufio.NewScanner(f); scan.Scan(); lines++ {
		var samples, size, strict, n int
		var limit, left float64
		var atMs, pauseMs int64
		var allowed bool
		_, err := fmt.Sscan(scan.Text(), &samples, &size, &limit, &strict, &atMs, &n, &allowed, &left, &pauseMs)
		require.NoError(t, err)
		if sequence := fmt.Sprint(samples, size, limit, strict); sequence != before {
			before, q = sequence, New(defaultWindows, Windows{samples, time.Duration(size) * time.Second})
			q.Set(Mutation, Limits{{User: Named("alice")}: limit})
		}
		now := time.UnixMilli(1_000_000 + atMs)
		m := q.Mutations(c, strict == 1)
		require.Equal(t, allowed, m.Take(n, now), "line %d", lines+1)
		require.Equal(t, pauseMs, m.Pause(now).Milliseconds(), "line %d", lines+1)
		require.InDelta(t, left, q.Rates(Mutation, now)[0].Tokens, 0.001, "line %d", lines+1)
		if !allowed {
			refused++
		}
		if pauseMs > 0 {
			pauses++
		}
	}
	require.Equal(t, 180, lines)
	require.Greater(t, refused, 20)
	require.Greater(t, pauses, refused)
}

func TestMutationThrottleTimeElapsesDuringTheRequest(t *testing.T) {
	q := New(defaultWindows, defaultWindows)
	q.Set(Mutation, Limits{{Client: Default}: 1})
	now := time.UnixMilli(0)
	m := q.Mutations(Client{"", "app"}, false)
	require.True(t, m.Take(14, now))
	assert.Equal(t, 3*time.Second, m.Pause(now))
	assert.Equal(t, time.Second, m.Pause(now.Add(2*time.Second)))
	assert.Zero(t, m.Pause(now.Add(time.Minute)))
}

func TestMutationsWithoutALimitAreNotCounted(t *testing.T) {
	q := New(defaultWindows, defaultWindows)
	now := time.UnixMilli(0)
	m := q.Mutations(Client{"alice", "app"}, true)
	assert.True(t, m.Take(math.MaxInt32, now))
	assert.Zero(t, m.Pause(now))
	q.Set(Mutation, Limits{{User: Named("bob")}: 1})
	m = q.Mutations(Client{"alice", "app"}, true)
	assert.True(t, m.Take(math.MaxInt32, now))
	assert.Zero(t, m.Pause(now))
	assert.Empty(t, q.Rates(Mutation, now))
}

func TestAZeroMutationQuotaThrottlesForALimitedTime(t *testing.T) {
	q := New(defaultWindows, defaultWindows)
	q.Set(Mutation, Limits{{User: Default}: 0})
	now := time.UnixMilli(0)
	c := Client{User: "alice"}
	assert.True(t, q.Mutations(c, true).Take(1, now), "nothing is owed yet")
	for range 3 {
		now = now.Add(time.Hour)
		m := q.Mutations(c, true)
		assert.False(t, m.Take(1, now))
		assert.Equal(t, 11*time.Second, m.Pause(now))
	}
}

func TestAnOverdrawnBucketIsKeptAfterItsWindowsExpire(t *testing.T) {
	q := New(defaultWindows, defaultWindows)
	q.Set(Mutation, Limits{{Client: Default}: 1})
	now := time.UnixMilli(0)
	debtor := Client{"", "debtor"}
	require.True(t, q.Mutations(debtor, true).Take(1000, now))
	for i := range 3 * minSweepSize {
		q.Mutations(Client{"", fmt.Sprint("client-", i)}, true).Take(1, now)
		now = now.Add(200 * time.Millisecond) // keeps about 300 accounts active
	}
	assert.Less(t, q.accounts(Mutation), 2*minSweepSize)
	assert.False(t, q.Mutations(debtor, true).Take(1, now), "it owes another five minutes")
}
