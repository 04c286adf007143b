package consumergroup

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// sharedMetadata has one topic, with that many partitions.
type sharedMetadata int32

func (m sharedMetadata) Topic(string) ([16]byte, int32) { return [16]byte{1}, int32(m) }
func (sharedMetadata) Name([16]byte) string             { return "t" }
func (sharedMetadata) Names() iter.Seq[string]          { return slices.Values([]string{"t"}) }

func TestSharedPartitionsAreSpreadEvenlyAndRestored(t *testing.T) {
	cfg := &Config{Share: true, MaxSize: 100, Assignors: []string{Simple}}
	for md := sharedMetadata(1); md <= 13; md += 3 {
		g, r := New("g", cfg), rand.New(rand.NewPCG(uint64(md), 0))
		beat := func(id string, epoch int32) Response {
			return g.Heartbeat(0, &Request{MemberID: id, Epoch: epoch, Topics: []string{"t"}, Owned: []Partition{}}, md)
		}
		require.Empty(t, beat("first", JoinEpoch).Assignment, "before the state exists")
		topic := g.Uninitialized(md)[0]
		g.SetInitialized(topic.ID, topic.Name, topic.Initializing, true)
		for range 60 {
			beat(strconv.Itoa(r.IntN(30)), []int32{JoinEpoch, JoinEpoch, leaveEpoch}[r.IntN(3)])
			holders, loads := make([]int, md), []int{}
			for _, m := range g.order {
				assigned := beat(m.ID, m.Epoch).Assignment
				require.Len(t, slices.Compact(slices.Clone(assigned)), len(assigned))
				loads = append(loads, len(assigned))
				for _, p := range assigned {
					holders[p.Index]++
				}
			}
			require.Positive(t, min(slices.Min(holders), slices.Min(loads)))
			require.LessOrEqual(t, slices.Max(loads)-slices.Min(loads), 1)
			require.LessOrEqual(t, slices.Max(holders), (g.Size()+int(md)-1)/int(md))
			g.Commit(g.Changes())
			restored, err := Restore(0, "g", cfg, maps.Clone(g.stored))
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(g.Describe()), fmt.Sprint(restored.Describe()))
		}
	}
}
