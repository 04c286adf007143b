package actions

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/admin/cluster"
)

// configWarnings says how changing a topic config can delete records or block producers. was is ""
// and factor is 0 if unknown.
func configWarnings(name, was, value string, factor int) []string {
	value = strings.TrimSpace(value)
	n, err := strconv.ParseInt(value, 10, 64)
	old, unknown := strconv.ParseInt(was, 10, 64)
	lowered := err == nil && n >= 0 && (unknown != nil || old < 0 || n < old)
	gains := func(policy string) bool { return strings.Contains(value, policy) && !strings.Contains(was, policy) }
	var text string
	switch {
	case name == "retention.ms" && lowered && n < math.MaxInt64/int64(time.Millisecond):
		text = "Records older than " + cluster.FormatDuration(time.Duration(n)*time.Millisecond) + " are deleted, whether or not they were consumed. That cannot be undone."
	case name == "retention.bytes" && lowered:
		text = "The oldest records beyond " + cluster.ByteCount(n) + " per partition are deleted, whether or not they were consumed. That cannot be undone."
	case name == "min.insync.replicas" && factor > 0 && n > int64(factor):
		text = fmt.Sprintf("min.insync.replicas=%d is above the replication factor of %d: producers with acks=all are refused.", n, factor)
	case name == "min.insync.replicas" && factor > 1 && n == int64(factor):
		text = fmt.Sprintf("min.insync.replicas=%d equals the replication factor: producers with acks=all are refused while any replica is down.", n)
	case name == "cleanup.policy" && gains("compact") && gains("delete"):
		text = "Records beyond the retention, and all but each key's latest, are deleted. Records without a key are refused."
	case name == "cleanup.policy" && gains("compact"):
		text = "Compaction deletes all but each key's latest record, and records without a key are refused."
	case name == "cleanup.policy" && gains("delete"):
		text = "Records beyond the retention are deleted, also a key's latest."
	case name == "remote.storage.enable" && strings.EqualFold(value, "true") && !strings.EqualFold(was, "true"):
		text = "Closed segments are uploaded to the remote store. Turning it off again deletes the records that are only there."
	case name == "remote.storage.enable" && !strings.EqualFold(value, "true") && strings.EqualFold(was, "true"):
		text = "This needs remote.log.delete.on.disable=true, and deletes the records that are only in the remote store. That cannot be undone."
	case name == "max.message.bytes" && lowered:
		text = "Producers' batches above " + cluster.ByteCount(n) + " are refused."
	case name == "unclean.leader.election.enable" && strings.EqualFold(value, "true"):
		text = "A replica outside the ISR can become the leader, which loses acknowledged records."
	default:
		return nil
	}
	return []string{text}
}

// inheritedValue is the value that applies once a config's override is removed.
func inheritedValue(s cluster.DescribedSetting) (string, bool) {
	for _, next := range s.Synonyms[min(1, len(s.Synonyms)):] {
		if next.Value == nil {
			continue
		}
		unit := map[string]int64{"hours": 3_600_000, "minutes": 60_000}[next.Name[strings.LastIndex(next.Name, ".")+1:]]
		if n, err := strconv.ParseInt(*next.Value, 10, 32); err == nil && unit > 0 {
			return strconv.FormatInt(max(-1, n*unit), 10), true
		}
		return *next.Value, true
	}
	return "", false
}

// topicConfigWarnings covers setting a value and removing an override.
func topicConfigWarnings(t cluster.Topic, now cluster.DescribedSetting, value string, remove bool) []string {
	if remove {
		var known bool
		value, known = inheritedValue(now)
		if !known && strings.HasPrefix(now.Name, "retention.") {
			return []string{"If the brokers' retention is lower, the records beyond it are deleted."}
		}
	}
	if policy := t.Settings["cleanup.policy"]; strings.HasPrefix(now.Name, "retention.") && policy == "compact" {
		return []string{"This has no effect while cleanup.policy is compact."}
	}
	was := ""
	if now.Value != nil {
		was = *now.Value
	}
	return configWarnings(now.Name, was, value, t.ReplicationFactor)
}

// growthWarning is the consequence of adding partitions to a coordinator's topic, or "".
func growthWarning(topic string) string {
	at := slices.Index([]string{"__consumer_offsets", "__transaction_state", cluster.RemoteMetadataTopic}, topic)
	if at < 0 {
		return ""
	}
	return []string{
		"Groups are assigned to the partitions of __consumer_offsets by their number. As brokers restart, groups move to other partitions and lose their committed offsets.",
		"Transactional ids are assigned to the partitions of __transaction_state by their number. As brokers restart, they lose their state, and open transactions hang.",
		"Tiered partitions are assigned to the partitions of __remote_log_metadata by their number. Brokers would no longer find the remote segments.",
	}[at]
}
