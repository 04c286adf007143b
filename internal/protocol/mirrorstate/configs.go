package mirrorstate

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// centuryMs stands for no limit in a duration that the log cleaner adds to a timestamp.
const centuryMs = 100 * 365 * 24 * 3600 * 1000

// LocalValue returns the value that means here what a source's value means there. Redpanda turns limits
// off with values that Kafka refuses.
func LocalValue(name, value string) string {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	switch {
	case err != nil:
		return value
	case n < 0 && name == "delete.retention.ms":
		n = centuryMs
	case n < 0 && (name == "max.compaction.lag.ms" || name == "segment.ms"):
		n = math.MaxInt64
	case n < 0 && name == "retention.ms":
		n = -1
	case n > math.MaxInt32 && (name == "max.message.bytes" || name == "segment.bytes"):
		n = math.MaxInt32
	default:
		return value
	}
	return strconv.FormatInt(n, 10)
}

// Defaults has the defaults of topiccopy.WithDefaults. It lacks those that are unknown.
type Defaults map[string]string

// CommonDefaults returns the defaults on which all brokers agree.
func CommonDefaults(brokers map[int32]Defaults) (common Defaults) {
	for i, id := range slices.Sorted(maps.Keys(brokers)) {
		if i == 0 {
			common = maps.Clone(brokers[id])
		}
		maps.DeleteFunc(common, func(name, value string) bool { return !brokers[id].Has(name, value) })
	}
	return common
}

// Has reports whether a topic has a value without an override.
func (d Defaults) Has(name, value string) bool {
	here, known := d[name]
	return known && here == value
}

// CopiesFile is the file in each log directory that lists the cluster's mirrored topics.
// Only a recovery reads it, since the logs do not show that they are copies.
const CopiesFile = "barnabas-mirrored-topics"
