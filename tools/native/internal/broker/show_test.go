package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

func textOf(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestEachFigureOfABrokerHasItsColumn(t *testing.T) {
	d := &brokersDocument{Partitions: 9, Offline: 8, ZooKeeper: cluster.ZooKeeperUnavailable, Notes: []string{"a remark"}, Brokers: []documents.Broker{
		{ID: 1, Address: "h:1", Rack: new("a"), Controller: true, Leaders: 3, Preferred: 4, Replicas: 5, OutOfSync: 6, Size: new(int64(7)), FailedDirs: new(int64(1))},
		{ID: 2, Error: new("timeout"), Drained: new(true)},
		{ID: 3, FailedDirs: new(int64(0)), Drained: new(false)},
	}}
	assert.Regexp(t, `STATE 1 h:1 a controller 3 4 5 6 7 B .* answers; log directories offline: 1 2 - - - 0 0 0 0 .* does not respond: timeout; drained 3 .* answers `+
		`Without a leader: 8 of 9 partitions\. ZooKeeper is unavailable: this list may be stale\. Note: a remark\.$`, textOf(d))
}

func TestKnownHarmOutweighsWhatIsUnknownAboutAStop(t *testing.T) {
	unavoidable, avoidable := impact.HarmedPartition{Topic: "a", Unavoidable: true}, impact.HarmedPartition{Topic: "b"}
	for name, c := range map[string]struct {
		partitions []impact.HarmedPartition
		unknown    *string
		allow      bool
		ok         *bool
		exit       error
		says       []string
	}{
		"harmless":            {nil, nil, false, new(true), nil, nil},
		"unavoidable":         {[]impact.HarmedPartition{unavoidable}, nil, false, new(false), command.Unhealthy, []string{"help 1 partition", "Add replicas"}},
		"allowed":             {[]impact.HarmedPartition{unavoidable}, nil, true, new(true), nil, []string{"help 1 partition"}},
		"partly allowed":      {[]impact.HarmedPartition{unavoidable, avoidable, avoidable}, nil, true, new(false), command.Unhealthy, []string{"help 1 partition"}},
		"allowed and unknown": {[]impact.HarmedPartition{unavoidable}, new("why"), true, nil, command.Incomplete, []string{"help 1 partition", "stopped: why"}},
		"harmful and unknown": {[]impact.HarmedPartition{avoidable}, new("why"), false, new(false), command.Unhealthy, []string{"harmed: why"}},
	} {
		d := &stopDocument{Stop: &impact.Stop{Brokers: []int32{1}, Partitions: c.partitions, Unknown: c.unknown}}
		assert.Equal(t, c.exit, d.decide(c.allow), name)
		assert.Equal(t, c.ok, d.OK, name)
		for _, part := range []string{"help 1 partition", "Add replicas", "stopped: why", "harmed: why", "The controller"} {
			assert.Equal(t, slices.Contains(c.says, part), strings.Contains(textOf(d), part), "%s: %s", name, part)
		}
	}
}

func TestAStopShowsTheLeadersThatEachBrokerInherits(t *testing.T) {
	d := &stopDocument{OK: new(true), Stop: &impact.Stop{Brokers: []int32{1}, Controller: true, Heirs: []impact.Heir{{Broker: 2, Inherits: 3, After: 8}}}}
	assert.Equal(t, "OK to stop broker 1. The controller would stop too. BROKER LEADERS INHERITS AFTER 2 5 3 8", textOf(d))
}
