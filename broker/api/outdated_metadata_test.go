package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
)

func TestABrokerSendsAwayOnlyTheClientsThatItCannotServe(t *testing.T) {
	twins := newTwins(t, 1)
	w := twins.brokers[0]
	twins.elect("t2", 2)
	for _, l := range twins.reads[0].Replicas.(*partition.Manager).Leaderships() {
		if l.TP.Topic == "t1" {
			l.MarkReadOnly()
		}
	}
	stillLeads := func(names ...string) bool {
		var topics []kmsg.MetadataRequestTopic
		for _, name := range names {
			topics = append(topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		return w.d.stillLeads(topics)
	}
	assert.True(t, stillLeads("t0", "t3"))
	assert.False(t, stillLeads("t0", "t1"), "one partition is given up")
	assert.False(t, stillLeads("t0", "t2"), "another broker leads")
	assert.False(t, stillLeads("new"), "the topic may have been created since")
	assert.False(t, stillLeads(), "all topics")
}
