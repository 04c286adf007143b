package queues

import (
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/internal/protocol/groupconfig"
)

// Refusal is why a topic takes no dead letters. It continues a sentence about the topic.
type Refusal string

// The refusals.
const (
	WrongPrefix Refusal = "does not begin with the brokers' " + PrefixConfig
	NoTopic     Refusal = "does not exist"
	NotEnabled  Refusal = "does not have " + groupconfig.AcceptsDeadLetters + "=true"
	Compacted   Refusal = "is compacted, and the group's dead letters have no key"
)

// The broker configs for dead letters.
const (
	PrefixConfig     = "errors.deadletterqueue.topic.name.prefix"
	AutoCreateConfig = "errors.deadletterqueue.auto.create.topics.enable"
)

func isTrue(value string) bool { return strings.EqualFold(config.Trim(value), "true") }

// SetConfigs takes the group's effective configs.
func (g *Group) SetConfigs(configs map[string]string) {
	// A config that the broker does not report gives 0, which is unknown.
	lockMs, _ := strconv.ParseInt(configs["share.record.lock.duration.ms"], 10, 32)
	limit, _ := strconv.ParseInt(configs["share.delivery.count.limit"], 10, 32)
	g.RetriesMs, g.ReadCommitted = lockMs*limit, configs["share.isolation.level"] == "read_committed"
	g.DeadLetterTopic, g.Copies = configs[groupconfig.DeadLetterTopic], isTrue(configs[groupconfig.DeadLetterCopy])
}

// CheckDeadLetterTopic sets Refusal from the configs of a broker and of the topic, which are nil if
// it does not exist.
func (g *Group) CheckDeadLetterTopic(broker, topic map[string]string) {
	var set bool
	if g.Prefix, set = broker[PrefixConfig]; !set {
		g.Prefix = *config.LookupBroker(PrefixConfig).Default
	}
	switch {
	case !strings.HasPrefix(g.DeadLetterTopic, g.Prefix):
		g.Refusal = WrongPrefix
	case topic == nil && isTrue(broker[AutoCreateConfig]):
	case topic == nil:
		g.Refusal = NoTopic
	case !isTrue(topic[groupconfig.AcceptsDeadLetters]):
		g.Refusal = NotEnabled
	case !g.Copies && strings.Contains(topic["cleanup.policy"], "compact"):
		g.Refusal = Compacted
	}
}
