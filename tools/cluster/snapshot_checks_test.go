package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestASnapshotForSomeTopicsHasTheConfigsOfUnhealthyAndInternalOnesToo(t *testing.T) {
	topic := func(name string, leader int32, isr ...int32) Topic {
		return Topic{Name: name, Partitions: []Partition{{Leader: leader, LeaderAlive: leader > 0, Replicas: []int32{1, 2}, ISR: isr}}}
	}
	topics := []Topic{topic("named", 1, 1, 2), topic("other", 1, 1, 2), topic("lagging", 1, 1), topic("offline", -1, 1, 2), topic(GroupOffsetsTopic, 1, 1, 2)}
	omitted := func(c *Cluster) (names []string) {
		for _, one := range topics {
			if !c.needsConfigs(one) {
				names = append(names, one.Name)
			}
		}
		return names
	}
	c := &Cluster{}
	assert.Equal(t, []string{"other"}, omitted(c.WithConfigsOf([]string{"named"})))
	assert.Empty(t, omitted(c.WithConfigsOf([]string{RemoteMetadataTopic})))
	assert.Empty(t, omitted(c))
}
