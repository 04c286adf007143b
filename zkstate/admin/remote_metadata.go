package admin

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config/textfile"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// Remote segments can be found only through __remote_log_metadata. Kafka treats it like any topic;
// these rules refuse the requests that would lose its records.

var errMetadataPartitions = newError(kerr.PolicyViolation, "Partitions cannot be added to %s: brokers find the remote segments of a "+
	"partition by its partition count", topicref.RemoteMetadata)

// checkMetadataConfigs refuses a change that lets the topic lose records. It accepts a bad value
// that is already stored, so that several can be corrected one at a time. stored is nil for a new
// topic, which Kafka's brokers create with the retention.ms of their own config.
func checkMetadataConfigs(stored, configs map[string]string) error {
	for _, rule := range [][2]string{{"cleanup.policy", "delete"}, {"retention.bytes", "-1"}, {"retention.ms", "-1"}} {
		name, safe := rule[0], rule[1]
		before, after := strings.TrimSpace(stored[name]), strings.TrimSpace(configs[name])
		limit, _ := strconv.ParseInt(before, 10, 64)
		newLimit, _ := strconv.ParseInt(after, 10, 64)
		if after == safe || after == before || limit > 0 && newLimit > limit || stored == nil && name == "retention.ms" {
			continue
		}
		return newError(kerr.InvalidConfig, "%s must have %s=%s: remote segments cannot be read without its oldest records",
			topicref.RemoteMetadata, name, safe)
	}
	return nil
}

// checkMetadataIsUnused refuses the deletion of the topic while other topics need it.
func (a *Admin) checkMetadataIsUnused(ctx context.Context) error {
	listed, err := a.zk.One(ctx, zkstate.Children(zkstate.TopicsPath))
	if err != nil {
		return err
	}
	topics := slices.DeleteFunc(slices.Sorted(slices.Values(listed.Children)), topicref.OfBrokers)
	reads := make([]zkstate.Op, len(topics))
	for i, topic := range topics {
		reads[i] = zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, topic))
	}
	var users []string
	for i, r := range a.readAll(ctx, reads) {
		configs, failed := decodeEntityConfig(r, zkstate.TopicEntity, topics[i])
		if failed != nil {
			return failed
		}
		if isTiered(configs) || topicref.AsksToDeleteRemote(topics[i], configs) && a.checkRemoteIsDeleted(ctx, topics[i]) != nil {
			users = append(users, topics[i])
		}
	}
	if len(users) > 0 {
		return newError(kerr.PolicyViolation, "%s cannot be deleted: the remote segments of %s cannot be found without it. "+
			"Turn off tiered storage for these topics, or delete them first", topicref.RemoteMetadata, textfile.List(users, ", "))
	}
	return nil
}
