package config

import (
	"fmt"
	"slices"
)

// checkCombinations applies the rules that involve several keys, or that the table of broker keys
// cannot express. Each error names a key.
func (v *Values) checkCombinations() (refused []error) {
	invalid := func(name, reason string) {
		refused = append(refused, &InvalidError{Name: name, Value: v.String(name), Reason: reason})
	}
	if v.String("process.roles") != "" {
		invalid("process.roles", "this broker runs in ZooKeeper mode, where it must be empty")
	}
	if v.Bool("zookeeper.metadata.migration.enable") {
		invalid("zookeeper.metadata.migration.enable", "this broker cannot follow a KRaft controller; a migration needs Apache Kafka's brokers")
	}
	if id, reserved := v.Int("broker.id"), v.Int("reserved.broker.max.id"); v.Bool("broker.id.generation.enable") {
		if id < -1 || id > reserved {
			invalid("broker.id", fmt.Sprintf("must be -1, or at least 0 and at most reserved.broker.max.id (%d); "+
				"to reuse a generated id, set broker.id.generation.enable=false", reserved))
		}
	} else if id < 0 {
		invalid("broker.id", "must be at least 0 when broker.id.generation.enable is false")
	}
	if v.Int("node.id") != v.Int("broker.id") {
		invalid("node.id", fmt.Sprintf("must be the same as broker.id (%d)", v.Int("broker.id")))
	}
	if v.ProtocolVersion("inter.broker.protocol.version") < v2_4IV0 {
		invalid("inter.broker.protocol.version", "Barnabas supports inter-broker protocol 2.4 and later")
	}
	if v.Int("log.cleaner.threads") < 1 {
		invalid("log.cleaner.threads", "must be at least 1; to disable the log cleaner, set log.cleaner.enable=false")
	}
	refused = append(refused, v.checkRequirements()...)
	if n := v.Int("offsets.commit.required.acks"); n < -1 || n > v.Int("offsets.topic.replication.factor") {
		invalid("offsets.commit.required.acks", "must be at least -1 and at most offsets.topic.replication.factor")
	}
	if n := v.Int("offsets.topic.compression.codec"); n < 0 || n > 4 {
		invalid("offsets.topic.compression.codec", "must be 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)")
	}
	refused = slices.Concat(refused, []error{v.checkConnections(), v.checkPasswords()}, v.checkUnsupported(), v.checkTiering(),
		[]error{v.checkConsumerProtocol()}, v.checkAuthorizer(), v.checkSecurityClasses(), []error{v.checkListeners()})
	return slices.DeleteFunc(refused, func(err error) bool { return err == nil })
}

// requirement is a rule that involves several keys, with Kafka's error message for a violation.
type requirement struct {
	holds bool
	text  string
}

// checkRequirements applies the rules that Kafka checks, with the same messages, at startup and on
// a dynamic config change.
func (v *Values) checkRequirements() (refused []error) {
	// asTopic returns the default that the broker's configs give to a topic config.
	asTopic := func(name string) int64 {
		text, _ := v.TopicDefault(name)
		return parseInt(text)
	}
	idle, failed := v.Int("connections.max.idle.ms"), v.Int("connection.failed.authentication.delay.ms")
	retention, queued := asTopic("retention.ms"), v.Int("queued.max.request.bytes")
	for _, r := range []requirement{
		{asTopic("segment.ms") >= 1, "log.roll.ms must be greater than or equal to 1"},
		{asTopic("segment.jitter.ms") >= 0, "log.roll.jitter.ms must be greater than or equal to 0"},
		{retention != 0, "log.retention.ms must be unlimited (-1) or, greater than or equal to 1"},
		{len(v.LogDirs()) > 0, "At least one log directory must be defined via log.dirs or log.dir."},
		{v.Int("log.cleaner.dedupe.buffer.size")/max(v.Int("log.cleaner.threads"), 1) > 1<<20,
			"log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread."},
		{v.Int("replica.fetch.wait.max.ms") <= v.Int("replica.socket.timeout.ms"), "replica.socket.timeout.ms should " +
			"always be at least replica.fetch.wait.max.ms to prevent unnecessary socket timeouts"},
		{v.Int("replica.fetch.wait.max.ms") <= v.Int("replica.lag.time.max.ms"), "replica.fetch.wait.max.ms should " +
			"always be less than or equal to replica.lag.time.max.ms to prevent frequent changes in ISR"},
		{queued <= 0 || queued >= v.Int("socket.request.max.bytes"), "queued.max.request.bytes must be larger or equal to socket.request.max.bytes"},
		{idle < 0 || failed < idle, fmt.Sprintf("connection.failed.authentication.delay.ms=%d should always be less "+
			"than connections.max.idle.ms=%d to prevent failed authentication responses from timing out", failed, idle)},
	} {
		if !r.holds {
			refused = append(refused, &ContradictionError{r.text})
		}
	}
	return refused
}

func (v *Values) checkListeners() error {
	listeners, err := v.Listeners()
	if err != nil {
		return err
	}
	advertised, err := v.AdvertisedListeners()
	if err != nil {
		return err
	}
	invalid := func(name, reason string) error {
		return &InvalidError{Name: name, Value: v.String(name), Reason: reason}
	}
	if len(advertised) == 0 {
		return &ContradictionError{"There must be at least one broker advertised listener."}
	}
	if _, both := v.Lookup("security.inter.broker.protocol"); both && v.String("inter.broker.listener.name") != "" {
		return invalid("inter.broker.listener.name", "only one of inter.broker.listener.name and security.inter.broker.protocol may be set")
	}
	if err := v.checkSecurity(listeners); err != nil {
		return err
	}
	for _, l := range advertised {
		if l.Host == "0.0.0.0" {
			return invalid("advertised.listeners", "0.0.0.0 is not an address that clients can connect to; give advertised.listeners a routable one")
		}
		if !slices.ContainsFunc(listeners, func(o Listener) bool { return o.Name == l.Name }) {
			return invalid("advertised.listeners", fmt.Sprintf("listener %s is not among listeners", l.Name))
		}
	}
	if v.String("control.plane.listener.name") != "" {
		name := v.ControlListener()
		switch {
		case !slices.ContainsFunc(advertised, func(l Listener) bool { return l.Name == name }):
			return invalid("control.plane.listener.name", "it is not among advertised.listeners")
		case name == v.InterBrokerListener():
			return invalid("control.plane.listener.name", "it must differ from the inter-broker listener; "+
				"remove this config, or add a separate control plane listener")
		}
	}
	if name := v.InterBrokerListener(); !slices.ContainsFunc(advertised, func(l Listener) bool { return l.Name == name }) {
		return invalid("inter.broker.listener.name", fmt.Sprintf("the inter-broker listener %s is not among advertised.listeners", name))
	}
	return nil
}
