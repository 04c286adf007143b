package throttle

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func (f *fake) SetThrottledReplicas(_ context.Context, lists map[string]cluster.ThrottledReplicas) error {
	for topic, list := range lists {
		f.configs[leaders(topic)], f.configs[followers(topic)] = list.Leaders, list.Followers
	}
	return nil
}

// wideMoves adds broker 3 to 3,000 partitions of topic a. Only the leaders' list is too long.
func wideMoves() cluster.Moves {
	moves := cluster.Moves{}
	for id := range int32(3000) {
		moves[plan.Partition{Topic: "a", ID: id}] = cluster.Move{Replicas: []int32{1, 2, 3}, Adding: []int32{3}}
	}
	return moves
}

// elsewhere is a new process on another machine.
func (f *fake) elsewhere() *Record {
	r := f.command()
	r.Path = filepath.Join(f.t.TempDir(), "throttles", "id.json")
	return r
}

// widen sets a throttle as kafka-reassign-partitions does.
func (f *fake) widen() {
	t := cluster.ThrottlingOf(wideMoves(), nil, nil)
	warnings, err := Widen(f.t.Context(), f, t)
	require.NoError(f.t, err)
	require.Len(f.t, warnings, 1)
	require.NoError(f.t, f.SetThrottledReplicas(f.t.Context(), t.Topics))
	require.Equal(f.t, wildcard, f.configs[leaders("a")])
}

func TestTheListThatAWildcardReplacesIsRestored(t *testing.T) {
	for name, scenario := range map[string]func(t *testing.T, f *fake){
		"on the same machine": func(t *testing.T, f *fake) {
			f.start(f.command(), wideMoves(), 1000)
			assert.Equal(t, wildcard, f.configs[leaders("a")])
			assert.Contains(t, f.configs[followers("a")], "2999:3", "a list that fits stays a list")
			require.Len(t, f.notes, 1)
			assert.Contains(t, f.notes[0], "also throttles the topic's other replicas")
			f.end(f.command(), wideMoves())
		},
		"on another machine that has not seen the reassignments": func(t *testing.T, f *fake) {
			f.start(f.command(), wideMoves(), 1000)
			f.end(f.elsewhere(), nil)
			assert.Equal(t, wildcard, f.configs[leaders("a")], "they are still running")
			clear(f.moves)
			f.end(f.elsewhere(), nil)
		},
		"after the rate was changed for the last partition": func(_ *testing.T, f *fake) {
			f.start(f.command(), wideMoves(), 1000)
			maps.DeleteFunc(f.moves, func(at plan.Partition, _ cluster.Move) bool { return at.ID > 0 })
			f.start(f.elsewhere(), nil, 2000)
			f.end(f.elsewhere(), wideMoves())
		},
		"by Kafka's --verify": func(t *testing.T, f *fake) {
			f.widen()
			require.NoError(t, Clear(t.Context(), f, []string{"a"}))
		},
		"by a command after Kafka's --execute": func(_ *testing.T, f *fake) {
			f.widen()
			f.end(f.elsewhere(), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				before := maps.Clone(f.configs)
				scenario(t, f)
				assert.Equal(t, before, f.configs)
				assert.Empty(t, f.defaults)
			})
		})
	}
}

func TestAnOperatorsWildcardOrLaterListIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.configs[leaders("a")] = wildcard
		f.start(f.command(), wideMoves(), 1000)
		assert.Empty(t, f.defaults)
		f.end(f.command(), wideMoves())
		assert.Equal(t, wildcard, f.configs[leaders("a")])

		f = newFake(t)
		f.start(f.command(), wideMoves(), 1000)
		clear(f.moves)
		f.configs[leaders("a")] = "5:2"
		f.end(f.elsewhere(), nil)
		assert.Equal(t, "5:2", f.configs[leaders("a")])
		assert.Empty(t, f.defaults)
	})
}

func TestSavedValuesAreReadBack(t *testing.T) {
	var long []string
	for id := range 4600 {
		long = append(long, fmt.Sprintf("%d:1", id))
	}
	want := Earlier{leaders("7"): strings.Join(long, ","), followers("a.b"): "", rateOf(7): "777"}
	names := want.names()
	assert.Len(t, names, 4, "the long list has two parts")
	assert.Contains(t, names, "barnabas.throttle.earlier.v1/leader.replication.throttled.rate/7/0/777")
	assert.Equal(t, want, parseEarlier(append(names, "log.retention.ms", savedPrefix+"/log.retention.ms/1/0/5")))
	assert.Len(t, fit(strings.Repeat("1", 32767)), 32767)
	assert.Equal(t, wildcard, fit(strings.Repeat("1", 32768)))
}
