package admin

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
)

// The configs that turn off tiered storage for a topic (KIP-950), and Kafka's messages about them.
const (
	copyDisable     = "remote.log.copy.disable"
	deleteOnDisable = "remote.log.delete.on.disable"

	invalidInZooKeeperMode = "It is invalid to set `remote.log.delete.on.disable` or `remote.log.copy.disable` under Zookeeper's mode."
	invalidWithoutDeletion = "It is invalid to disable remote storage without deleting remote data. " +
		"If you want to keep the remote data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. " +
		"If you want to disable remote storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`."
)

func isOn(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

func isTiered(configs map[string]string) bool { return isOn(configs["remote.storage.enable"]) }

// checkTieringChange validates the step from a topic's stored configs, which are nil for a new
// topic, to valid new ones.
func (a *Admin) checkTieringChange(ctx context.Context, topic string, stored, configs map[string]string) error {
	turnsOn := func(name string) bool { return isOn(configs[name]) && !isOn(stored[name]) }
	if topicref.OfBrokers(topic) {
		if turnsOn("remote.storage.enable") || turnsOn(copyDisable) || turnsOn(deleteOnDisable) {
			return newError(kerr.InvalidConfig, "Internal topic %s cannot be tiered: brokers need all its records on their disks", topic)
		}
		if topic == topicref.RemoteMetadata {
			return checkMetadataConfigs(stored, configs)
		}
		return nil
	}
	deleted, deletes := topicref.AsksToDeleteRemote(topic, stored), topicref.AsksToDeleteRemote(topic, configs)
	if isTiered(stored) && !isTiered(configs) && !deletes {
		return newError(kerr.InvalidConfig, invalidWithoutDeletion)
	}
	if deleted && !deletes {
		if err := a.checkRemoteIsDeleted(ctx, topic); err != nil {
			return err
		}
	}
	if turnsOn(copyDisable) || turnsOn(deleteOnDisable) || deletes && !deleted {
		return a.checkBrokersTurnOffTiering(ctx)
	}
	return nil
}

// checkRemoteIsDeleted keeps a request for deletion in place until it is carried out. Otherwise a
// topic that is tiered again could count on a segment whose deletion is under way.
func (a *Admin) checkRemoteIsDeleted(ctx context.Context, topic string) error {
	if a.cfg.RemoteSegments == nil {
		return nil
	}
	const wait = "remote.storage.enable=false and " + deleteOnDisable + "=true must stay until the remote segments of %s are deleted; "
	switch left, err := a.cfg.RemoteSegments(ctx, topic); {
	case err != nil:
		return newError(kerr.InvalidConfig, wait+"they cannot be counted: %v", topic, err)
	case left > 0:
		return newError(kerr.InvalidConfig, wait+"segments left: %d", topic, left)
	}
	return nil
}

// checkBrokersTurnOffTiering fails if a broker would not apply the configs of KIP-950.
func (a *Admin) checkBrokersTurnOffTiering(ctx context.Context) error {
	const needs = invalidInZooKeeperMode + " They require support for turning off tiered storage on every broker; "
	switch live, down, err := a.zk.BrokersIgnoringTieringOff(ctx); {
	case err != nil:
		return fmt.Errorf("reading which brokers can turn off tiered storage: %w", err)
	case len(live) > 0:
		return newError(kerr.InvalidConfig, needs+"brokers %v would not apply them", live)
	case len(down) > 0:
		return newError(kerr.InvalidConfig, needs+"brokers %v are down, have replicas, and may not apply them when they return", down)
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
		case local != -2 && local != total && isOn(text(copyDisable)):
			return fmt.Errorf("When `%s` is set to true, the `local.%s` and `%[2]s` must be set to the identical value "+
				"because there will be no more logs copied to the remote storage.", copyDisable, name)
		case total < 0 || local == -2:
		case local == -1:
			return fmt.Errorf("Invalid value -1 for configuration local.%s: Value must not be -1 as %[1]s value is set as %d.", name, total)
		case local > total:
			return fmt.Errorf("Invalid value %d for configuration local.%s: Value must not be more than %[2]s property value: %d", local, name, total)
		}
	}
	return nil
}
