package pages

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
)

const green = `class="verdict good"`

func TestNothingIsGreenWithoutZooKeeper(t *testing.T) {
	f := consoletest.NewFake()
	f.State.ZooKeeper = cluster.ZooKeeper{State: cluster.ZooKeeperUnavailable, Failed: map[int32]error{1: errors.New("timed out")}}
	s := consoletest.Serve(t, f, nil)
	for _, path := range []string{"/", "/doctor", "/brokers", "/broker?id=2", "/topic?name=orders", "/topics"} {
		body := s.Page(path)
		assert.NotContains(t, body, green, path)
		assert.NotContains(t, body, "✓ up", path)
		assert.Contains(t, body, "ZooKeeper is unavailable", path)
	}
	a := s.Get("/api/v1/health")
	assert.Equal(t, http.StatusServiceUnavailable, a.Code)
	assert.Contains(t, a.Body, `"healthy": false`)
}

func TestASkippedCheckIsUnknownAndItsCountIsNotZero(t *testing.T) {
	f := consoletest.NewFake()
	f.State.Topics[0].Settings, f.State.Topics[0].MinISR = nil, 0
	f.State.Unread = cluster.SkippedChecks{{What: "topic configs", Why: "Topic authorization failed."}}
	s := consoletest.Serve(t, f, nil)
	for _, path := range []string{"/", "/doctor", "/broker?id=2", "/topic?name=orders"} {
		assert.Contains(t, s.Page(path), `class="verdict unknown"`, path)
	}
	assert.Contains(t, s.Page("/"), `chip=under-min-isr">unknown</a>`)
	a := s.Get("/api/v1/health")
	assert.Equal(t, http.StatusServiceUnavailable, a.Code)
	for _, field := range []string{`"healthy": null`, `"status": "unknown"`, `"under_min_isr_partitions": null`} {
		assert.Contains(t, a.Body, field)
	}
}

func TestABrokerThatIsDownStaysListed(t *testing.T) {
	f := consoletest.NewFake()
	f.Set(consoletest.WithoutBroker(3), nil)
	s := consoletest.Serve(t, f, nil)
	assert.Contains(t, s.Page("/broker?id=3"), "Down: it has replicas and is not registered")
	body := s.Page("/brokers")
	assert.Contains(t, body, `<tr id="broker-3" class="bad">`)
	assert.Contains(t, body, `<small class="below">1 preferred</small>`)
	assert.Contains(t, s.Get("/api/v1/cluster").Body, `"state": "down"`)
	assert.Contains(t, s.Page("/topics"), "≥ 6.0 kB")
}

func TestAGroupIsGreenOnlyWithoutLagOrWithProgress(t *testing.T) {
	member := &kadm.DescribedGroupMember{MemberID: "m"}
	for want, c := range map[string]struct {
		second cluster.GroupPartition
		green  bool
	}{
		"caught up":                                                     {cluster.GroupPartition{Current: 700, End: 700}, true},
		"Lag 700: steady, and committing":                               {cluster.GroupPartition{End: 700, Progress: cluster.Advancing}, true},
		"Lag 700: not known yet: no commit seen for 0 s":                {cluster.GroupPartition{End: 700}, false},
		"Lag 700: stalled, no progress on orders-1 for 30 s":            {cluster.GroupPartition{End: 700, Progress: cluster.Stalled, Idle: 30 * time.Second}, false},
		"Lag unknown: no committed offset for 1 partition with records": {cluster.GroupPartition{Current: -1, End: 700}, false},
		"Lag unknown: log end offset unknown for 1 partition":           {cluster.GroupPartition{End: -1, Fault: kerr.LeaderNotAvailable}, false},
	} {
		f := consoletest.NewFake()
		g := consoletest.Group3()
		g.State, g.Members = "Stable", []kadm.DescribedGroupMember{*member}
		f.GroupsByName["billing"] = g
		list := f.GroupOffsets["billing"][:2]
		c.second.Partition, c.second.Member = list[1].Partition, member
		list[0].Current, list[1] = list[0].End, c.second
		f.GroupOffsets["billing"] = list
		s := consoletest.Serve(t, f, nil)
		assert.Contains(t, s.Page("/group?name=billing"), want)
		for _, path := range []string{"/group?name=billing", "/groups"} {
			if c.green {
				assert.Contains(t, s.Page(path), green, want)
			} else {
				assert.NotContains(t, s.Page(path), green, want)
			}
		}
	}
}

func TestGroupsOfAnOfflineCoordinatorAreNotReportedAsAbsent(t *testing.T) {
	f := consoletest.NewFake()
	f.GroupsByName = nil
	f.State.Topics = append(f.State.Topics, cluster.Topic{Name: "__consumer_offsets", Partitions: []cluster.Partition{{Leader: -1, Replicas: consoletest.Replicas(4)}}})
	s := consoletest.Serve(t, f, nil)
	for _, path := range []string{"/", "/groups", "/topic/groups?name=orders"} {
		body := s.Page(path)
		assert.Contains(t, body, "The list of groups is incomplete", path)
		assert.NotContains(t, body, green, path)
	}
	assert.NotEqual(t, http.StatusNotFound, s.Get("/group?name=billing").Code)
	assert.Contains(t, s.Get("/api/v1/groups").Body, `"incomplete": "partitions of __consumer_offsets are offline`)
}

func TestShownCommandsCarryTheCommandConfig(t *testing.T) {
	f := consoletest.NewFake()
	f.State.Topics[0].MinISR = 3
	s := consoletest.Serve(t, f, nil)
	s.Console.CommandConfig = "/etc/client.properties"
	assert.Contains(t, s.Page("/doctor"), "barnabas topic alter --bootstrap-server kafka:9091 --command-config /etc/client.properties --config")
}
