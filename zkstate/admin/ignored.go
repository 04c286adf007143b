package admin

import (
	"fmt"
	"maps"
	"math"
	"strconv"

	"barnabas/config"
)

// A tool that writes to ZooKeeper directly can store invalid configs, which AlterConfigs would have
// refused. Brokers log and ignore such configs, and DescribeConfigs reports the values that apply
// instead.

// IgnoredBrokerConfigs returns the dynamic broker configs that a broker does not apply, each with
// the reason. Unknown keys are not among them: they may be a plug-in's.
func IgnoredBrokerConfigs(stored map[string]string) map[string]error {
	ignored := map[string]error{}
	for name, value := range stored {
		var err error
		_, quota := quotaKeys[name]
		switch key := config.LookupBroker(name); {
		case quota:
			err = checkAtLeastZero(name, value)
		case key == nil:
		case key.Name == name && key.Update == config.ReadOnly:
			err = fmt.Errorf("%s cannot be updated dynamically", name)
		default:
			err = key.Check(value)
		}
		if err != nil {
			ignored[name] = err
		}
	}
	return ignored
}

// IgnoredTopicConfigs returns the topic configs with an invalid value, each with the reason.
func IgnoredTopicConfigs(stored map[string]string) map[string]error {
	ignored := map[string]error{}
	for name, value := range stored {
		if key := config.Topic.Lookup(name); key != nil {
			if err := key.Check(value); err != nil {
				ignored[name] = err
			}
		}
	}
	return ignored
}

func appliedBrokerConfigs(stored map[string]string) map[string]string {
	applied := maps.Clone(stored)
	for name := range IgnoredBrokerConfigs(stored) {
		delete(applied, name)
	}
	return applied
}

// keepEverything holds the values reported for a topic with an invalid cleanup config. The broker's
// default does not apply there, as it could delete records that were meant to stay.
var keepEverything = map[string]string{
	"cleanup.policy":        "",
	"retention.ms":          "-1",
	"retention.bytes":       "-1",
	"delete.retention.ms":   strconv.FormatInt(math.MaxInt64, 10),
	"min.compaction.lag.ms": strconv.FormatInt(math.MaxInt64, 10),
}

func appliedTopicConfigs(stored map[string]string) map[string]string {
	applied := maps.Clone(stored)
	for name := range IgnoredTopicConfigs(stored) {
		delete(applied, name)
		if value, ok := keepEverything[name]; ok {
			applied[name] = value
		}
	}
	return applied
}
