package mirror

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
)

func TestWhichDeadLetterTopicsGoWithNamedTopics(t *testing.T) {
	served := map[string][]string{"dlq.jobs": {"jobs"}, "dlq.shared": {"mail", "sms"}}
	for name, c := range map[string]struct{ named, changed, want []string }{
		"a queue":                  {named: []string{"jobs"}, want: []string{"dlq.jobs"}},
		"no queue":                 {named: []string{"orders"}},
		"named already":            {named: []string{"jobs", "dlq.jobs"}},
		"another queue still uses": {named: []string{"mail"}},
		"all of its queues":        {named: []string{"mail", "sms"}, want: []string{"dlq.shared"}},
		"the last of its queues":   {named: []string{"mail"}, changed: []string{"sms"}, want: []string{"dlq.shared"}},
	} {
		assert.Equal(t, c.want, deadLetterTopicsToAdd(c.named, served, func(topic string) bool { return !slices.Contains(c.changed, topic) }), name)
	}
}

func TestAnAddedDeadLetterTopicFailsNoCommand(t *testing.T) {
	following := mirrorstate.Topic{State: mirrorstate.Following}
	drilling := mirrorstate.Topic{State: mirrorstate.Promoting, Drill: &mirrorstate.Drill{}, Report: &mirrorstate.Report{}}
	failedOver := mirrorstate.Topic{State: mirrorstate.Promoted, Report: &mirrorstate.Report{}}
	for _, c := range []struct {
		topic mirrorstate.Topic
		verb  mirrorstate.Verb
		want  bool
	}{
		{following, mirrorstate.Promote, true},
		{drilling, mirrorstate.Failover, false},
		{drilling, mirrorstate.EndDrill, true},
		{failedOver, mirrorstate.Failover, true},
		{failedOver, mirrorstate.Promote, false},
		{failedOver, mirrorstate.StartDrill, false},
	} {
		assert.Equal(t, c.want, (&topicCopy{Topic: c.topic}).accepts(c.verb), "%s of a %s topic", c.verb, c.topic.State)
	}
}

func TestADeadLetterTopicWithAnUnusableZnodeIsNotAdded(t *testing.T) {
	assert.False(t, (&topicCopy{Topic: mirrorstate.Topic{State: mirrorstate.Following}, err: errBeingDeleted}).accepts(mirrorstate.Failover))
	assert.False(t, (&topicCopy{Topic: mirrorstate.Topic{State: mirrorstate.Promoted}}).accepts(mirrorstate.Failover), "it has no report")
}
