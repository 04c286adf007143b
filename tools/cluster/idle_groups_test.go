package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster/queues"
)

func TestOnlyManyIdleGroupsComeFromTheCallersReading(t *testing.T) {
	all := Descriptions{Share: map[string]*queues.Group{"share": {}}, Groups: kadm.DescribedGroups{
		"active": {State: "Stable"}, "share": {State: "Empty"}, "denied": {State: "Empty", Err: kerr.GroupAuthorizationFailed}, "new": {State: "Empty"},
	}}
	source := &idleGroupSource{read: func(context.Context) map[string][]GroupPartition {
		offered := map[string][]GroupPartition{"deleted": nil}
		for name := range all.Groups {
			offered[name] = nil
		}
		delete(offered, "new")
		return offered
	}}
	all.Groups["0"] = kadm.DescribedGroup{State: "Empty"}
	known, rest := source.split(t.Context(), all)
	assert.Empty(t, known)
	assert.Equal(t, all, rest)

	for i := range manyIdleGroups {
		all.Groups[fmt.Sprint(i)] = kadm.DescribedGroup{State: "Empty"}
	}
	known, rest = source.split(t.Context(), all)
	assert.Len(t, known, manyIdleGroups)
	assert.Equal(t, []string{"active", "denied", "new", "share"}, slices.Sorted(maps.Keys(rest.Groups)))
	assert.Len(t, all.Groups, manyIdleGroups+4)
}
