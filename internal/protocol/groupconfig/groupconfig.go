// Package groupconfig has the configs of consumer groups (KIP-848) and share groups (KIP-932).
package groupconfig

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config"
	"barnabas/internal/protocol/refusal"
)

// Key is a group config.
type Key struct {
	config.Key
	check func(value string) (problem string)
}

// The configs for dead letters: two of the group, and the one by which a topic accepts them.
const (
	DeadLetterTopic    = "errors.deadletterqueue.topic.name"
	DeadLetterCopy     = "errors.deadletterqueue.copy.record.enable"
	AcceptsDeadLetters = "errors.deadletterqueue.group.enable"
)

func override(name string) Key {
	return Key{Key: config.Key{Name: name, Type: config.Int, Doc: "Overrides the broker's group." + name + " for this group."}}
}

func own(name string, t config.Type, def, doc string, check func(string) string) Key {
	return Key{config.Key{Name: name, Type: t, Default: &def, Doc: doc}, check}
}

var consumerKeys = []Key{override("consumer.heartbeat.interval.ms"), override("consumer.session.timeout.ms")}

var allKeys = slices.Concat(consumerKeys, []Key{
	own(DeadLetterCopy, config.Boolean, "false", "Whether a dead letter has the key and value of its record.", nil),
	own(DeadLetterTopic, config.String, "", "The topic for the dead letters of a share group.", func(v string) string {
		return unless(!strings.HasPrefix(v, "__"), "the name must not start with __")
	}),
	own("share.auto.offset.reset", config.String, "latest", "Where a share group starts: latest, earliest or by_duration:PnDTnHnMnS.",
		func(v string) string {
			_, ok := ResetTime(v, 0)
			return unless(ok, "must be latest, earliest or by_duration:PnDTnHnMnS, such as by_duration:PT1H")
		}),
	override("share.delivery.count.limit"),
	override("share.heartbeat.interval.ms"),
	own("share.isolation.level", config.String, "read_uncommitted", "The isolation level of all members of a share group.",
		func(v string) string {
			return unless(v == "read_committed" || v == "read_uncommitted", "String must be one of: read_committed, read_uncommitted")
		}),
	override("share.partition.max.record.locks"),
	override("share.record.lock.duration.ms"),
	own("share.renew.acknowledge.enable", config.Boolean, "true", "Whether members may renew their record locks.", nil),
	override("share.session.timeout.ms"),
})

// Known reports whether a name is a group config of any protocol.
func Known(name string) bool {
	return slices.ContainsFunc(allKeys, func(k Key) bool { return k.Name == name })
}

// OnlyForShareGroups reports whether a group has overrides, and none of them applies to a consumer group.
func OnlyForShareGroups(overrides []string) bool {
	return len(overrides) > 0 && !slices.ContainsFunc(consumerKeys, func(k Key) bool { return slices.Contains(overrides, k.Name) })
}

func unless(ok bool, problem string) string {
	if ok {
		return ""
	}
	return problem
}

func (k *Key) validate(value string) error {
	if k.check != nil {
		if problem := k.check(config.Trim(value)); problem != "" {
			return &config.InvalidError{Name: k.Name, Value: value, Reason: problem}
		}
	}
	return k.Check(value)
}

// Broker returns the value of a static broker config.
type Broker func(name string) string

// Keys returns the configs of the protocols that the broker has enabled, sorted by name.
func (b Broker) Keys() []Key {
	if slices.Contains(config.SplitList(b("group.coordinator.rebalance.protocols")), "share") {
		return allKeys
	}
	return consumerKeys
}

// number parses a value that has been validated.
func number(text string) int64 {
	n, _ := strconv.ParseInt(config.Trim(text), 10, 32)
	return n
}

func (b Broker) bounds(name string) (least, most int64) {
	protocol, what, _ := strings.Cut(name, ".")
	return number(b("group." + protocol + ".min." + what)), number(b("group." + protocol + ".max." + what))
}

// Value returns a config's effective value. An override is clamped to the broker's bounds, which
// may have changed since it was set, and an invalid one is ignored.
func (b Broker) Value(k Key, overrides map[string]string) (value string, overridden bool) {
	value, overridden = overrides[k.Name]
	switch valid := overridden && k.validate(value) == nil; {
	case !valid && k.Default != nil:
		return *k.Default, false
	case !valid:
		return strconv.FormatInt(number(b("group."+k.Name)), 10), false
	case k.Type == config.Int:
		least, most := b.bounds(k.Name)
		return strconv.FormatInt(min(max(number(value), least), most), 10), true
	case k.Type == config.Boolean:
		value = strings.ToLower(value)
	}
	return config.Trim(value), true
}

// Check validates the overrides of a group. Its errors are INVALID_CONFIG.
func (b Broker) Check(overrides map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		i := slices.IndexFunc(b.Keys(), func(k Key) bool { return k.Name == name })
		if i < 0 && Known(name) {
			return refusal.New(kerr.InvalidConfig, "%s needs group.coordinator.rebalance.protocols=classic,consumer,share on the brokers", name)
		} else if i < 0 {
			return refusal.New(kerr.InvalidConfig, "Unknown group config name: %s", name)
		}
		k, value := b.Keys()[i], overrides[name]
		if err := k.validate(value); err != nil {
			return refusal.New(kerr.InvalidConfig, "%v", err)
		}
		if k.Type != config.Int {
			continue
		}
		if least, most := b.bounds(name); number(value) < least || number(value) > most {
			return refusal.New(kerr.InvalidConfig, "%s must be in the range %d to %d inclusive.", name, least, most)
		}
	}
	v := b.Values(overrides)
	return cmp.Or(v.Consumer.check("consumer"), v.Share.check("share"))
}

// Timeouts are those of a member. They are zero if its protocol is disabled.
type Timeouts struct{ SessionMs, HeartbeatMs int32 }

func (t Timeouts) check(protocol string) error {
	if t.SessionMs > 0 && t.SessionMs <= t.HeartbeatMs {
		return refusal.New(kerr.InvalidConfig, "%s.session.timeout.ms must be greater than %[1]s.heartbeat.interval.ms", protocol)
	}
	return nil
}

// Values are the effective configs of a group.
type Values struct {
	Consumer, Share                      Timeouts
	LockMs, DeliveryLimit, MaxLocks      int64
	OffsetReset, DeadLetterTopic         string
	ReadCommitted, MayRenew, CopyRecords bool
}

// Values returns the effective configs of a group with these overrides.
func (b Broker) Values(overrides map[string]string) *Values {
	v := map[string]string{}
	for _, k := range b.Keys() {
		v[k.Name], _ = b.Value(k, overrides)
	}
	timeouts := func(protocol string) Timeouts {
		return Timeouts{int32(number(v[protocol+".session.timeout.ms"])), int32(number(v[protocol+".heartbeat.interval.ms"]))}
	}
	return &Values{
		Consumer:        timeouts("consumer"),
		Share:           timeouts("share"),
		LockMs:          number(v["share.record.lock.duration.ms"]),
		DeliveryLimit:   number(v["share.delivery.count.limit"]),
		MaxLocks:        number(v["share.partition.max.record.locks"]),
		OffsetReset:     v["share.auto.offset.reset"],
		DeadLetterTopic: v[DeadLetterTopic],
		ReadCommitted:   v["share.isolation.level"] == "read_committed",
		MayRenew:        v["share.renew.acknowledge.enable"] == "true",
		CopyRecords:     v[DeadLetterCopy] == "true",
	}
}

var byDuration = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^by_duration:(?i)P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d*)?)S)?)?$`)
})

// ResetTime returns the ListOffsets timestamp for a value of share.auto.offset.reset.
func ResetTime(reset string, nowMs int64) (timestamp int64, ok bool) {
	switch reset {
	case "latest":
		return -1, true
	case "earliest":
		return -2, true
	}
	parts := byDuration().FindStringSubmatch(reset)
	if parts == nil || strings.ContainsAny(reset[len(reset)-1:], "PpTt") {
		return 0, false
	}
	at := float64(nowMs)
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.ParseFloat(parts[i+1], 64) // 0 for a missing part
		at -= n * float64(unit.Milliseconds())
	}
	return int64(max(at, 0)), true
}
