package zkgroups

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/zkstate"
)

// tree is a ZooKeeper with these leaves.
type tree map[string]string

func (leaves tree) Do(_ context.Context, ops []zkstate.Op) (results []zkstate.Result, _ error) {
	for _, op := range ops {
		data, exists := leaves[op.Path]
		r := zkstate.Result{Data: []byte(data)}
		for path := range leaves {
			if rest, below := strings.CutPrefix(path, op.Path+"/"); below {
				if child, _, _ := strings.Cut(rest, "/"); !slices.Contains(r.Children, child) {
					r.Children, exists = append(r.Children, child), true
				}
			}
		}
		if !exists {
			r.Err = zkstate.ErrNoNode
		}
		results = append(results, r)
	}
	return results, nil
}

func TestOffsetsMembersAndOwnersAreRead(t *testing.T) {
	groups, err := Offsets(t.Context(), tree{
		"/consumers/etl/ids/etl_host-1":      "{}",
		"/consumers/etl/offsets/orders/10":   "7",
		"/consumers/etl/offsets/orders/2":    "5",
		"/consumers/etl/owners/orders/2":     "etl_host-1-0",
		"/consumers/etl/owners/orders/3":     "etl_host-1-1",
		"/consumers/broken/offsets/orders/0": "seven",
		"/consumers/leftover/owners/orders":  "",
	})
	require.NoError(t, err)
	require.Len(t, groups, 2)
	assert.ErrorContains(t, groups[0].Err, "/consumers/broken/offsets/orders/0")
	etl := groups[1]
	assert.Equal(t, "Stable", etl.State())
	var offsets []int64
	for _, p := range etl.Partitions {
		offsets = append(offsets, p.Current)
	}
	assert.Equal(t, []int64{5, -1, 7}, offsets)
	assert.Equal(t, 2, Owned("etl_host-1", etl.Partitions))

	all := Groups{Listed: []cluster.ListedGroup{{Name: "etl", Type: "classic"}}}.With(groups)
	assert.Equal(t, []cluster.ListedGroup{{Name: Key("broken"), Type: Type}, {Name: "etl", Type: "classic"}, {Name: Key("etl"), State: "Stable", Type: Type}}, all.Listed)
	assert.Error(t, all.Failures[Key("broken")])

	groups, err = Offsets(t.Context(), tree{})
	assert.NoError(t, err)
	assert.Empty(t, groups)
}
