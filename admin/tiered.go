package admin

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
)

// errTieringTurnedOff is the error for turning off remote.storage.enable, after which brokers would
// serve only the topic's local segments. Kafka 3.9.1 in ZooKeeper mode accepts that change.
var errTieringTurnedOff = newError(kerr.InvalidConfig, "remote.storage.enable cannot be turned off: the records in remote storage "+
	"would become unreadable. Copy the records to a topic without it, and delete this topic")

func isTiered(configs map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(configs["remote.storage.enable"]), "true")
}

// checkTieringChange validates the step from a topic's stored configs, which are nil for a new
// topic, to valid new ones.
func checkTieringChange(topic string, stored, configs map[string]string) error {
	switch {
	case !topicref.OfBrokers(topic):
		if isTiered(stored) && !isTiered(configs) {
			return errTieringTurnedOff
		}
	case isTiered(configs) && !isTiered(stored):
		return newError(kerr.InvalidConfig, "Internal topic %s cannot be tiered: brokers need all its records on their disks", topic)
	case topic == topicref.RemoteMetadata:
		return checkMetadataConfigs(stored, configs)
	}
	return nil
}

// checkTiered applies Kafka's rules for a topic with remote.storage.enable=true, with its messages.
// text returns the effective value of a topic config.
func checkTiered(enabled bool, text func(name string) string) error {
	if !enabled {
		return errors.New("Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.")
	}
	if strings.Contains(strings.ToLower(text("cleanup.policy")), "compact") {
		return errors.New("Remote log storage is unsupported for the compacted topics")
	}
	for _, name := range []string{"retention.bytes", "retention.ms"} {
		total, _ := strconv.ParseInt(text(name), 10, 64)
		local, _ := strconv.ParseInt(text("local."+name), 10, 64)
		switch {
		case total < 0 || local == -2:
		case local == -1:
			return fmt.Errorf("Invalid value -1 for configuration local.%s: Value must not be -1 as %[1]s value is set as %d.", name, total)
		case local > total:
			return fmt.Errorf("Invalid value %d for configuration local.%s: Value must not be more than %[2]s property value: %d", local, name, total)
		}
	}
	return nil
}
