package dynconfig

import (
	"maps"
	"slices"
	"strings"

	"barnabas/config"
	"barnabas/zkstate"
)

// describe formats configs for the log. Only keys that public accepts are shown with their value:
// a znode can hold passwords, also under keys that this broker does not know.
func describe(what string, c zkstate.EntityConfig, public func(key string) bool) string {
	if len(c) == 0 {
		return what + " removed"
	}
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(c)) {
		value := "[hidden]"
		if public(key) {
			value = c[key]
		}
		pairs = append(pairs, key+"="+value)
	}
	return what + " set to " + strings.Join(pairs, ", ")
}

func describeTopic(c zkstate.EntityConfig) string {
	return describe("config overrides", c, func(key string) bool { return config.Topic.Lookup(key) != nil })
}

func describeBroker(c zkstate.EntityConfig) string {
	return describe("dynamic configs", c, func(key string) bool {
		if k := config.LookupBroker(key); k != nil {
			// Hide URLs as well as passwords, since a URL may contain credentials.
			return k.Type != config.Password && !strings.HasSuffix(key, ".url")
		}
		return key == LeaderRate || key == FollowerRate || key == LogDirRate
	})
}

func describeQuotas(c zkstate.EntityConfig) string {
	limits := quotasIn(c)
	if len(limits) == 0 && len(c) > 0 {
		return "configs changed; it has no quotas"
	}
	return describe("quotas", limits, func(string) bool { return true })
}
