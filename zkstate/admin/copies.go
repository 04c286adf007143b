package admin

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// guardCopy returns the overrides to store for a topic. They are the requested ones, unless the topic
// is a mirror's copy and those would delete records that its source keeps.
func (a *Admin) guardCopy(ctx context.Context, topic string, stored, requested map[string]string) (map[string]string, error) {
	mirror, err := a.mirrorOf(ctx, topic)
	if err != nil || mirror == nil {
		return requested, err
	}
	broker, err := a.brokerValues(ctx)
	if err != nil {
		return nil, err
	}
	defaults := mirrorstate.Defaults{}
	for _, d := range a.describeTopic(topic, nil, broker, DescribeOptions{}) {
		if d.Value != nil {
			defaults[d.Name] = *d.Value
		}
	}
	overrides, kept, err := mirrorstate.GuardRetention(stored, requested, defaults)
	if err != nil {
		return nil, newError(kerr.PolicyViolation, "Topic %s is a copy of mirror %s, and %v. Change the config at the source, "+
			"or after a promotion or failover.", topic, mirror.Mirror, err)
	}
	if len(kept) > 0 && a.cfg.Log != nil {
		a.cfg.Log.Infof("Topic %s keeps its overrides of %s, which a request leaves out: mirror %s needs them to keep what the source keeps",
			topic, strings.Join(kept, ", "), mirror.Mirror)
	}
	return overrides, nil
}

// mirrorOf returns the znode of a topic that is a copy, or will be one again after a drill, or nil.
func (a *Admin) mirrorOf(ctx context.Context, topic string) (*mirrorstate.Topic, error) {
	r, err := a.zk.One(ctx, zkstate.Get(mirrorstate.TopicPath(topic)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	mirror, _ := mirrorstate.DecodeTopic(r.Data) // one that cannot be read makes a copy too
	if mirror.State == mirrorstate.Promoting && !mirror.InDrill() {
		return nil, nil
	}
	r, err = a.zk.One(ctx, zkstate.Get(zkstate.TopicPath(topic)))
	if err != nil {
		return nil, err
	}
	assignment, err := zkstate.DecodeTopicAssignment(r.Data)
	if err != nil || !mirror.AppliesTo(assignment.ID) {
		return nil, err
	}
	return mirror, nil
}
