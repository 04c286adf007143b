package cli

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// viewOfTwo is the metadata of the live brokers 1 and 2, with one partition.
func viewOfTwo(p kmsg.MetadataResponseTopicPartition) *kmsg.MetadataResponse {
	return &kmsg.MetadataResponse{
		ControllerID: 1, Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1}, {NodeID: 2}},
		Topics: []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{p}}},
	}
}

func TestTheQuickstartWaitsOnlyForWhatRunningBrokersCanDo(t *testing.T) {
	type partition = kmsg.MetadataResponseTopicPartition
	lagging := partition{Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}}
	for name, c := range map[string]struct {
		want      expectation
		partition partition
		waitsFor  string
	}{
		"a running broker":           {want: expectation{running: []int{3}}, partition: lagging, waitsFor: "broker 3 is not known to the controller"},
		"a stopped broker":           {want: expectation{stopped: []int{2}}, partition: lagging, waitsFor: "broker 2 is still registered"},
		"a live follower":            {want: expectation{inSync: true}, partition: lagging, waitsFor: "partition t-0 is under-replicated"},
		"not a follower after stops": {partition: lagging},
		"not an absent follower":     {want: expectation{inSync: true}, partition: partition{Leader: 1, Replicas: []int32{1, 3}, ISR: []int32{1}}},
		"an election":                {partition: partition{Leader: 3, Replicas: []int32{3, 1}, ISR: []int32{3, 1}}, waitsFor: "partition t-0 has no leader"},
		"a new partition":            {partition: partition{Leader: -1, Replicas: []int32{1}}, waitsFor: "partition t-0 has no leader"},
		"not an absent ISR":          {partition: partition{Leader: -1, Replicas: []int32{3, 1}, ISR: []int32{3}}},
	} {
		err := c.want.check(viewOfTwo(c.partition))
		if c.waitsFor == "" {
			assert.NoError(t, err, name)
		} else {
			assert.EqualError(t, err, c.waitsFor, name)
		}
	}
}

func TestOfflinePartitionsAreReportedWithTheirCause(t *testing.T) {
	type partition = kmsg.MetadataResponseTopicPartition
	const absent = "1 of 1 partition is offline, because their in-sync replicas are on brokers that are not running: "
	for want, seen := range map[string]observation{
		"": {view: viewOfTwo(partition{Leader: 1, Replicas: []int32{1, 3}, ISR: []int32{1}})},
		absent + "3; start broker 3 with: restart 3": {view: viewOfTwo(partition{Leader: -1, Replicas: []int32{1, 3}, ISR: []int32{3}})},
		absent + "7": {view: viewOfTwo(partition{Leader: -1, Replicas: []int32{7}, ISR: []int32{7}})},
		"1 of 1 partition is offline; after 30s, no leader; 'barnabas doctor' looks for the cause": {
			view: viewOfTwo(partition{Leader: -1, Replicas: []int32{1}, ISR: []int32{1}}), late: errors.New("no leader")},
		"the state of the partitions is unknown: refused": {late: errors.New("refused")},
	} {
		assert.Equal(t, want, seen.problem([]int{3}, func(id int) string { return fmt.Sprint("restart ", id) }, "barnabas doctor"))
	}
}

func TestPartitionsBelowMinISRAreReportedWithTheBrokerToStart(t *testing.T) {
	const below = " partitions are below min.insync.replicas and refuse writes with acks=all, because brokers are not running: "
	const oneBelow = "1 of 1 partition is below min.insync.replicas and refuses writes with acks=all, because brokers are not running: "
	for name, c := range map[string]struct {
		replicas [][]int32 // of each partition; broker 1 leads, and is alone in the ISR
		minISR   int
		err      error
		want     string
	}{
		"one live replica":            {replicas: [][]int32{{1, 3, 4}}, minISR: 2, want: oneBelow + "3, 4; start broker 3 with: restart 3"},
		"the broker that helps most":  {replicas: [][]int32{{1, 3, 4}, {1, 4}, {1}}, minISR: 2, want: "2 of 3" + below + "3, 4; start broker 4 with: restart 4"},
		"a broker of the user's own":  {replicas: [][]int32{{1, 7}}, minISR: 2, want: oneBelow + "7"},
		"a topic that needs only one": {replicas: [][]int32{{1, 3, 4}}, minISR: 1},
		"a follower that catches up":  {replicas: [][]int32{{1, 2, 3}}, minISR: 2},
		"an unknown config": {replicas: [][]int32{{1, 3}}, err: errors.New("denied"),
			want: "writes with acks=all may fail, and min.insync.replicas cannot be read (denied)"},
	} {
		seen := observation{view: viewOfTwo(kmsg.MetadataResponseTopicPartition{}), minISR: map[string]int{"t": c.minISR}, minISRErr: c.err}
		topic := &seen.view.Topics[0]
		topic.Partitions = nil
		for _, replicas := range c.replicas {
			topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: replicas, ISR: []int32{1}})
		}
		assert.Equal(t, c.want, seen.problem([]int{3, 4}, func(id int) string { return fmt.Sprint("restart ", id) }, "doctor"), name)
	}
}
