package backup

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/native/internal/commandtest"
)

func TestARestoreSendsNoRequestForEachTopicOrGroup(t *testing.T) {
	t.Parallel()
	const count = 40
	source, target, place := program.Start(t, commandtest.Config{}), program.Start(t, commandtest.Config{}), t.TempDir()
	var names []string
	for i := range count {
		name := fmt.Sprint("t", i)
		names = append(names, name)
		source.CreateTopic(name, 1, "flush.ms=5")
		source.Produce(name, 0, 2)
		source.Commit("g-"+name, name, 1)
	}
	source.Must(0, "backup run --once", place)

	fetches := target.Count(commandtest.Requests{API: "OffsetFetch"})
	target.Must(0, "backup restore --yes", place)
	assert.Less(t, fetches.Hits(), count/2)
	assert.Equal(t, map[string]int64{"t7-0": 1}, target.Committed("g-t7"))

	_, err := target.Admin().AlterTopicConfigs(target.Context(), []kadm.AlterConfig{{Name: "flush.ms", Value: new("6")}}, names...)
	require.NoError(t, err)
	for _, name := range names {
		target.Commit("g-"+name, name, 2)
	}
	before := fetches.Hits()
	alters := target.Count(commandtest.Requests{API: "IncrementalAlterConfigs"})
	target.Must(0, "backup restore --yes --only configs,groups", place)
	assert.Less(t, fetches.Hits()-before, count/2)
	assert.Equal(t, 2, alters.Hits(), "one validates, and one changes")
	for _, name := range names {
		assert.Equal(t, map[string]int64{name + "-0": 1}, target.Committed("g-"+name))
		assert.Equal(t, "5", target.Overrides(name)["flush.ms"])
	}
}
