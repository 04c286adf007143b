package console

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin/cluster"
)

const green = `class="verdict good"`

func TestNothingIsGreenWithoutZooKeeper(t *testing.T) {
	f := newFake()
	f.snapshot.ZooKeeper = cluster.ZooKeeper{State: cluster.ZooKeeperUnavailable, Failed: map[int32]error{1: errors.New("timed out")}}
	s := serve(t, f, nil)
	for _, path := range []string{"/", "/doctor", "/brokers", "/broker?id=2", "/topic?name=orders", "/topics"} {
		body := s.page(path)
		assert.NotContains(t, body, green, path)
		assert.NotContains(t, body, "✓ up", path)
		assert.Contains(t, body, "ZooKeeper is unavailable", path)
	}
	a := s.get("/api/v1/health")
	assert.Equal(t, http.StatusServiceUnavailable, a.code)
	assert.Contains(t, a.body, `"healthy": false`)
}

func TestASkippedCheckIsUnknownAndItsCountIsNotZero(t *testing.T) {
	f := newFake()
	f.snapshot.Topics[0].Settings, f.snapshot.Topics[0].MinISR = nil, 0
	f.snapshot.Unread = []string{"topic configs: Topic authorization failed."}
	s := serve(t, f, nil)
	for _, path := range []string{"/", "/doctor", "/broker?id=2", "/topic?name=orders"} {
		assert.Contains(t, s.page(path), `class="verdict unknown"`, path)
	}
	assert.Contains(t, s.page("/"), `chip=under-min-isr">unknown</a>`)
	a := s.get("/api/v1/health")
	assert.Equal(t, http.StatusServiceUnavailable, a.code)
	for _, field := range []string{`"healthy": null`, `"status": "unknown"`, `"under_min_isr_partitions": null`} {
		assert.Contains(t, a.body, field)
	}
}

func TestABrokerThatIsDownStaysListed(t *testing.T) {
	f := newFake()
	f.set(withoutBroker(3), nil)
	s := serve(t, f, nil)
	assert.Contains(t, s.page("/broker?id=3"), "Down: it has replicas and is not registered")
	body := s.page("/brokers")
	assert.Contains(t, body, `<tr id="broker-3" class="bad">`)
	assert.Contains(t, body, `<small class="below">1 preferred</small>`)
	assert.Contains(t, s.get("/api/v1/cluster").body, `"state": "down"`)
	assert.Contains(t, s.page("/topics"), "≥ 6.0 kB")
}

func TestAGroupIsGreenOnlyWithoutLagOrWithProgress(t *testing.T) {
	member := &kadm.DescribedGroupMember{MemberID: "m"}
	for want, c := range map[string]struct {
		second cluster.GroupPartition
		green  bool
	}{
		"caught up":                                                     {cluster.GroupPartition{Current: 700, End: 700}, true},
		"Lag 700: steady, and committing":                               {cluster.GroupPartition{End: 700, Progress: cluster.Advancing}, true},
		"Lag 700: no commit seen yet":                                   {cluster.GroupPartition{End: 700}, false},
		"Lag 700: stalled, no commit on 1 partition for 30 s":           {cluster.GroupPartition{End: 700, Progress: cluster.Stalled, Idle: 30 * time.Second}, false},
		"Lag unknown: no committed offset for 1 partition with records": {cluster.GroupPartition{Current: -1, End: 700}, false},
		"Lag unknown: log end offset unknown for 1 partition":           {cluster.GroupPartition{End: -1, Fault: kerr.LeaderNotAvailable}, false},
	} {
		f := newFake()
		g := group3()
		g.State, g.Members = "Stable", []kadm.DescribedGroupMember{*member}
		f.groups["billing"] = g
		list := f.read["billing"][:2]
		c.second.Partition, c.second.Member = list[1].Partition, member
		list[0].Current, list[1] = list[0].End, c.second
		f.read["billing"] = list
		s := serve(t, f, nil)
		assert.Contains(t, s.page("/group?name=billing"), want)
		for _, path := range []string{"/group?name=billing", "/groups"} {
			if c.green {
				assert.Contains(t, s.page(path), green, want)
			} else {
				assert.NotContains(t, s.page(path), green, want)
			}
		}
	}
}

func TestGroupsOfAnOfflineCoordinatorAreNotReportedAsAbsent(t *testing.T) {
	f := newFake()
	f.groups = nil
	f.snapshot.Topics = append(f.snapshot.Topics, cluster.Topic{Name: "__consumer_offsets", Partitions: []cluster.Partition{{Leader: -1, Replicas: replicas(4)}}})
	s := serve(t, f, nil)
	for _, path := range []string{"/", "/groups", "/topic/groups?name=orders"} {
		body := s.page(path)
		assert.Contains(t, body, "The list of groups is incomplete", path)
		assert.NotContains(t, body, green, path)
	}
	assert.NotEqual(t, http.StatusNotFound, s.get("/group?name=billing").code)
	assert.Contains(t, s.get("/api/v1/groups").body, `"incomplete": "partitions of __consumer_offsets are offline`)
}

func TestShownCommandsCarryTheCommandConfig(t *testing.T) {
	f := newFake()
	f.snapshot.Topics[0].MinISR = 3
	s := serve(t, f, nil)
	s.console.CommandConfig = "/etc/client.properties"
	assert.Contains(t, s.page("/doctor"), "barnabas topic alter --bootstrap-server kafka:9091 --command-config /etc/client.properties --config")
}
