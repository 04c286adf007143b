package comparison

// This file decides whether a topic as a whole, and its configs, count as equal.

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/topiccopy"
)

// judgePresence decides whether a topic has a copy that can be compared. err is why either side could
// not be read, or nil.
func judgePresence(topic string, copyExists bool, err error) verdict {
	switch {
	case err != nil:
		// This comes first, since a side that could not be read does not show that a topic is absent.
		return differs(Unknown, "topic %s could not be compared: %v", topic, err)
	case !copyExists:
		return differs(Skips, "topic %s does not exist", topic)
	}
	return agree
}

// judgePartitionCount decides whether the number of partitions of a topic's copy loses records.
// following says that the copy still follows the original.
func judgePartitionCount(topic string, original, copied int, following bool) verdict {
	const text = "topic %s has %s instead of %d"
	count := phrase.Count(copied, "partition")
	switch {
	case copied == original:
		return agree
	case copied > original:
		// Each partition of the original still has its copy.
		return differs(Harmless, text, topic, count, original)
	case following:
		return agree // a later sync adds the partitions
	}
	return differs(Skips, text, topic, count, original)
}

// judgeConfigs returns a harmless verdict for each config whose value differs in a topic's copy, or
// one unknown verdict if the configs of either side are nil.
func judgeConfigs(topic string, original, copied map[string]string) []verdict {
	if original == nil || copied == nil {
		return []verdict{differs(Unknown, "the configs of topic %s could not be compared", topic)}
	}
	var verdicts []verdict
	for _, key := range slices.Sorted(maps.Keys(original)) {
		value, known := copied[key]
		switch {
		case !known: // clusters of different versions have different keys
		case topiccopy.Of(key).NotCompared: // it describes one cluster's brokers, not the topic
		case value != original[key]:
			verdicts = append(verdicts, differs(Harmless, "topic %s has %s=%s instead of %s", topic, key, value, original[key]))
		}
	}
	return verdicts
}

// deletesAlike reports whether two topics, given by their configs, both delete old records and do so
// by the same rules. Then what one has deleted is about to be deleted in the other.
func deletesAlike(a, b map[string]string) bool {
	for _, key := range []string{"cleanup.policy", "retention.ms", "retention.bytes"} {
		if a[key] != b[key] {
			return false
		}
	}
	compacts := strings.Contains(a["cleanup.policy"], "compact")
	return compacts || isLimit(a["retention.ms"]) || isLimit(a["retention.bytes"])
}

// isLimit reports whether a value of retention.ms or retention.bytes is known and not unlimited (-1).
func isLimit(retention string) bool { return retention != "" && retention != "-1" }
