package admin_test

import (
	"errors"
	"slices"
	"time"

	. "barnabas/zkstate/admin"
)

func asError[T error](err error, target *T) bool { return errors.As(err, target) }

func sortedLines(lines []string) []string {
	slices.Sort(lines)
	return lines
}

// withDelay makes exchange x wait for d before its request. When responses are recorded from a real
// broker, this gives the broker time to apply the preceding config changes.
func withDelay(d time.Duration, x exchange) exchange {
	x.wait = d
	return x
}

func configExchanges() []exchange {
	topic := func(name string) Resource { return Resource{ResourceTopic, name} }
	broker := func(name string) Resource { return Resource{ResourceBroker, name} }
	e := func(name, value string) ConfigEntry { return ConfigEntry{name, &value} }
	set := func(name, value string) ConfigOp { return ConfigOp{name, OpSet, &value} }
	del := func(name string) ConfigOp { return ConfigOp{name, OpDelete, nil} }
	add := func(name, value string) ConfigOp { return ConfigOp{name, OpAppend, &value} }
	sub := func(name, value string) ConfigOp { return ConfigOp{name, OpSubtract, &value} }
	describeT := describeConfigsExchange("describe the changed topic", topic("configured"), true, "cleanup.policy", "retention.ms", "segment.bytes", "leader.replication.throttled.replicas")
	return []exchange{
		alterConfigsExchange("alter", false, topic("configured"), e("segment.bytes", "1048576")), withDelay(configSettleTime, describeT),
		incrementalAlterExchange("set", false, topic("configured"), set("retention.ms", "1000")), withDelay(configSettleTime, describeT),
		incrementalAlterExchange("set the default", false, topic("configured"), set("cleanup.policy", "delete")),
		incrementalAlterExchange("append", false, topic("configured"), add("cleanup.policy", "compact")), withDelay(configSettleTime, describeT),
		incrementalAlterExchange("subtract", false, topic("configured"), sub("cleanup.policy", "delete")),
		incrementalAlterExchange("append to the default", false, topic("configured"), add("leader.replication.throttled.replicas", "0:1,1:1")), withDelay(configSettleTime, describeT),
		incrementalAlterExchange("subtract from the default", false, topic("configured"), sub("follower.replication.throttled.replicas", "0:1")),
		incrementalAlterExchange("append to what is no list", false, topic("configured"), add("retention.ms", "1")),
		incrementalAlterExchange("subtract from what is no list", false, topic("configured"), sub("retention.ms", "1")),
		incrementalAlterExchange("delete", false, topic("configured"), del("retention.ms")),
		incrementalAlterExchange("delete what is not set", false, topic("configured"), del("flush.ms")),
		incrementalAlterExchange("the same key twice", false, topic("configured"), set("retention.ms", "1"), set("retention.ms", "2")),
		incrementalAlterExchange("null value", false, topic("configured"), ConfigOp{"retention.ms", OpSet, nil}),
		incrementalAlterExchange("unknown key", false, topic("configured"), set("foo", "bar")),
		incrementalAlterExchange("bad value", false, topic("configured"), set("retention.ms", "abc")),
		incrementalAlterExchange("validate only", true, topic("configured"), set("retention.ms", "5")), withDelay(configSettleTime, describeT),
		incrementalAlterExchange("missing topic", false, topic("missing"), set("retention.ms", "5")),
		incrementalAlterExchange("missing topic with an unknown key", false, topic("missing"), set("foo", "5")),
		incrementalAlterExchange("default topic", false, topic(""), set("retention.ms", "5")),
		incrementalAlterExchange("compaction lags", false, topic("configured"), set("min.compaction.lag.ms", "10"), set("max.compaction.lag.ms", "5")),
		incrementalAlterExchange("tiered storage", false, topic("configured"), set("remote.storage.enable", "true")),
		alterConfigsExchange("alter a missing topic", false, topic("missing"), e("retention.ms", "5")),
		alterConfigsExchange("alter with a bad value", false, topic("configured"), e("retention.ms", "abc")),
		alterConfigsExchange("alter with an unknown key", false, topic("configured"), e("foo", "1")),
		alterConfigsExchange("alter with a null value", false, topic("configured"), ConfigEntry{"retention.ms", nil}),
		alterConfigsExchange("alter with the same key twice", false, topic("configured"), e("retention.ms", "1"), e("retention.ms", "2")),
		alterConfigsExchange("alter the default topic", false, topic(""), e("retention.ms", "5")),
		alterConfigsExchange("alter of another type", false, Resource{9, "x"}, e("retention.ms", "5")),
		incrementalAlterExchange("edit of another type", false, Resource{9, "x"}, set("retention.ms", "5")),

		incrementalAlterExchange("read-only broker key", false, broker("1"), set("log.dirs", "/x")),
		incrementalAlterExchange("two read-only broker keys", false, broker("1"), set("log.dirs", "/x"), set("broker.id", "5")),
		incrementalAlterExchange("security key without a listener", false, broker("1"), set("ssl.keystore.location", "/x")),
		incrementalAlterExchange("per-broker key as a default", false, broker(""), set("listener.name.plaintext.ssl.keystore.location", "/x")),
		incrementalAlterExchange("bad broker value", false, broker("1"), set("log.cleaner.threads", "abc")),
		incrementalAlterExchange("broker value out of range", false, broker("1"), set("log.cleaner.io.max.bytes.per.second", "x")),
		incrementalAlterExchange("another broker", false, broker("2"), set("log.cleaner.threads", "2")),
		incrementalAlterExchange("no number", false, broker("x"), set("log.cleaner.threads", "2")),
		incrementalAlterExchange("broker key", false, broker("1"), set("log.cleaner.threads", "2")),
		incrementalAlterExchange("default broker key", false, broker(""), set("message.max.bytes", "2000000"), set("leader.replication.throttled.rate", "1000")),
		incrementalAlterExchange("negative quota", false, broker("1"), set("follower.replication.throttled.rate", "-1")),
		incrementalAlterExchange("unknown broker key", false, broker("1"), set("my.plugin.key", "2")),
		alterConfigsExchange("alter a read-only broker key", false, broker("1"), e("log.dirs", "/x")),
		alterConfigsExchange("alter a broker key badly", false, broker("1"), e("log.cleaner.threads", "abc")),

		withDelay(configSettleTime, describeConfigsExchange("describe the topic", topic("configured"), true)),
		describeConfigsExchange("describe a topic without synonyms", topic("t"), false, "retention.ms", "max.message.bytes"),
		describeConfigsExchange("describe an unknown key", topic("t"), true, "foo"),
		describeConfigsExchange("describe a missing topic", topic("missing"), true),
		describeConfigsExchange("describe a bad name", topic("a/b"), true),
		describeConfigsExchange("describe keys of the broker", broker("1"), true, "log.cleaner.threads", "message.max.bytes", "log.retention.ms", "log.retention.hours", "num.io.threads",
			"leader.replication.throttled.rate", "my.plugin.key", "zookeeper.connection.timeout.ms", "ssl.keystore.password", "log.flush.interval.ms", "compression.type", "min.insync.replicas"),
		describeConfigsExchange("describe the default broker", broker(""), true),
		describeConfigsExchange("describe another broker", broker("2"), true),
		describeConfigsExchange("describe no number", broker("x"), true),
	}
}
