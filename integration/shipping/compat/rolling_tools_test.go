package compat

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
)

// checkTools runs the tools of one version while all brokers have the other. A tool takes a broker
// that ignores its tagged field for Apache Kafka, so each check needs data from that field.
func (r *roll) checkTools(t *testing.T, tools tree) {
	at := r.controller
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		brokers := tools.scrub(t, try, at, "", 0).Brokers
		require.Len(try, brokers, 3)
		for _, b := range brokers {
			assert.GreaterOrEqual(try, b.Replicas, loadPartitions)
		}
	}, "log scrub")
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		health := tools.health(t, try, at)
		assert.True(try, health.Healthy, health.Findings)
		assert.Empty(try, health.NotJudged)
		require.Len(try, health.LastScrubs, 3)
		for _, scrub := range health.LastScrubs {
			assert.Equal(try, "complete", scrub.State)
		}
	}, "health")
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		type client struct {
			ID     string `json:"client_id"`
			Writes []string
		}
		var list struct{ Clients []client }
		tools.tool(t, try, at, "client list", &list, 0) // it exits with 6 if a broker has no report
		assert.Contains(try, list.Clients, client{loadClient, []string{loadTopic}})
	}, "client list")
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		parts := tools.remoteParts(t, try, at, loadTopic)
		require.Len(try, parts, loadPartitions)
		for _, p := range parts {
			assert.Positive(try, p.Segments)
			assert.Positive(try, p.LocalStart)
		}
	}, "tiering status")
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		var described struct {
			Groups []struct{ Status, Reason string }
		}
		tools.tool(t, try, at, "group describe stuck --stall-time 2s", &described, 0)
		require.Len(try, described.Groups, 1)
		assert.Equal(try, "stalled", described.Groups[0].Status, described.Groups[0].Reason)
	}, "group verdict")
}

// startStuckGroup commits the same offset again and again, as a stuck consumer with assign() does.
// One reading calls that stalled only if the coordinator reports the commits, and the leader how
// long the record has waited.
func (c *loadedCluster) startStuckGroup(t *testing.T) {
	c.createOn(t, "waiting", nil, c.Brokers...)
	c.produce(t, "waiting", 0, 3)
	var offsets kadm.Offsets
	offsets.AddOffset("waiting", 0, 1, -1)
	var committing sync.WaitGroup
	t.Cleanup(committing.Wait)
	committing.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(5 * pace) {
			_ = c.admin().CommitAllOffsets(t.Context(), "stuck", offsets) // fails while the coordinator moves
		}
	})
}

// healthReport is the JSON of `barnabas health`.
type healthReport struct {
	Healthy    bool
	Findings   []struct{ Rule, Summary string }
	NotJudged  []string    `json:"not_judged"`
	LastScrubs []lastScrub `json:"last_scrubs"`
}

type lastScrub struct {
	Broker int
	State  string
	Time   int64
}

func (tr tree) health(t *testing.T, try require.TestingT, at *cluster.Broker) (report healthReport) {
	tr.tool(t, try, at, "health", &report, 0, 5)
	return report
}

// summaries joins the summaries of a rule's findings.
func (h healthReport) summaries(rule string) (text string) {
	for _, f := range h.Findings {
		if f.Rule == rule {
			text += f.Summary + "\n"
		}
	}
	return text
}

// scrubReport is the JSON of `barnabas log scrub`.
type scrubReport struct {
	Brokers []struct{ Replicas int }
	Damage  []damagedRange
}

type damagedRange struct {
	Broker             int
	Topic, File, Cause string
	Since              any
	First              int  `json:"first_offset"`
	Last               int  `json:"last_offset"`
	NoCopy             bool `json:"no_good_copy"`
}

func (tr tree) scrub(t *testing.T, try require.TestingT, at *cluster.Broker, flags string, code int) (report scrubReport) {
	tr.tool(t, try, at, "log scrub "+flags, &report, code)
	return report
}

// remotePart is a partition's field "remote" in the JSON of `barnabas topic describe`.
type remotePart struct {
	LocalStart  int `json:"local_log_start_offset"`
	LastTiered  int `json:"last_tiered_offset"`
	Segments    int
	LagSegments int `json:"upload_lag_segments"`
}

func (tr tree) remoteParts(t *testing.T, try require.TestingT, at *cluster.Broker, topic string) (parts []remotePart) {
	var described struct {
		Topics []struct{ Partitions []struct{ Remote remotePart } }
	}
	tr.tool(t, try, at, "topic describe "+topic, &described, 0)
	require.Len(try, described.Topics, 1)
	for _, p := range described.Topics[0].Partitions {
		parts = append(parts, p.Remote)
	}
	return parts
}
