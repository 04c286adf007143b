package damage

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// The moments at which files are damaged.
const (
	running = "running"
	stopped = "stopped"  // after a clean stop of the victim
	lastISR = "last-isr" // after a clean stop of all brokers, the victim last
	killed  = "killed"
)

var moments = []string{running, stopped, lastISR, killed}

const (
	leader   = "leader"
	follower = "follower"
)

const (
	plain     = "plain"
	compacted = "compacted"
	offsets   = "__consumer_offsets"
	txnState  = "__transaction_state"
)

var topics = []string{plain, compacted, offsets, txnState}

// The kinds of damage. Those up to flipMagic apply to a .log file.
const (
	flipValue         = "flip-value"
	flipOffset        = "flip-base-offset"
	flipLength        = "flip-length"
	flipEpoch         = "flip-epoch"
	flipMagic         = "flip-magic"
	flip              = "flip"      // flips a bit that raises a number in a text file
	flipDown          = "flip-down" // flips a bit that lowers a number in a text file
	zeroed            = "zeroed"
	truncated         = "truncated"
	deleted           = "deleted"
	restoredOlderCopy = "older"
	readError         = "read-error"
)

const (
	recoveryPoints = "recovery-point-offset-checkpoint"
	highWatermarks = "replication-offset-checkpoint"
	startOffsets   = "log-start-offset-checkpoint"
	cleanerOffsets = "cleaner-offset-checkpoint"
	epochFile      = "leader-epoch-checkpoint"
	topicIDFile    = "partition.metadata"
	metaFile       = "meta.properties"
	cleanMarker    = ".kafka_cleanshutdown"
	partitionDir   = "partition-directory"
	logDir         = "log-directory"

	// These faults also damage other replicas, each at a different position.
	twoSegments          = "two-replicas-two-segments"
	twoBatches           = "two-replicas-one-segment"
	threeReplicasDamaged = "three-replicas"
)

var (
	fileFaults = []string{flip, zeroed, truncated, deleted, restoredOlderCopy, readError}
	textFaults = append([]string{flipDown}, fileFaults...)
	logFaults  = []string{flipValue, flipOffset, flipLength, flipEpoch, flipMagic, zeroed, truncated, deleted, restoredOlderCopy, readError}
	dirFaults  = []string{deleted, restoredOlderCopy}
)

// matrixRow is a part of the test matrix: each of its files is tested with each of its faults.
type matrixRow struct{ files, faults []string }

var partitionRows = []matrixRow{
	{[]string{"first.log", "middle.log", "active.log"}, logFaults},
	{[]string{".index", ".timeindex", ".txnindex", ".snapshot", topicIDFile}, fileFaults},
	{[]string{epochFile}, textFaults},
	{[]string{"first-segment", "middle-segment", "active-segment", partitionDir}, dirFaults},
	{[]string{twoSegments}, []string{flipValue, zeroed, truncated, deleted, readError}},
	{[]string{twoBatches, threeReplicasDamaged}, []string{flipValue, flipOffset}},
}

var directoryRows = []matrixRow{
	{[]string{recoveryPoints, highWatermarks, startOffsets, cleanerOffsets}, textFaults},
	{[]string{metaFile, cleanMarker}, fileFaults},
	{[]string{logDir}, dirFaults},
}

// testCase is one cell of the matrix. A case that damages the whole log directory has no role or
// topic, since it affects partitions of every role and topic.
type testCase struct{ moment, role, topic, file, fault string }

func (c testCase) String() string {
	return strings.Join(slices.DeleteFunc([]string{c.moment, c.role, c.topic, c.file, c.fault}, func(s string) bool { return s == "" }), "/")
}

func (c testCase) isDirectoryCase() bool { return c.topic == "" }

func allCases() []testCase {
	var all []testCase
	add := func(rows []matrixRow, c testCase) {
		for _, r := range rows {
			for _, c.file = range r.files {
				for _, c.fault = range r.faults {
					all = append(all, c)
				}
			}
		}
	}
	for _, moment := range moments {
		add(directoryRows, testCase{moment: moment})
		for _, topic := range topics {
			add(partitionRows, testCase{moment: moment, role: leader, topic: topic})
			if moment != lastISR { // the last ISR member is always the leader, never a follower
				add(partitionRows, testCase{moment: moment, role: follower, topic: topic})
			}
		}
	}
	return all
}

// selectedCases returns the cases that BARNABAS_DAMAGE names, or else a sample for each moment.
func selectedCases(t *testing.T) (selected []testCase) {
	cases := slices.DeleteFunc(allCases(), func(c testCase) bool { return exceptionOf(c) == impossible })
	if pattern := os.Getenv("BARNABAS_DAMAGE"); pattern != "" {
		match, err := regexp.Compile(pattern)
		require.NoError(t, err, "BARNABAS_DAMAGE")
		cases = slices.DeleteFunc(cases, func(c testCase) bool { return !match.MatchString(c.String()) })
		require.NotEmpty(t, cases, "BARNABAS_DAMAGE matches no case")
		return cases
	}
	partitionCases, directoryCases := 40, 1
	if lane.Changed(t, "broker/commitlog", "broker/partition", "broker/fetcher", "internal/engine/repair", "internal/engine/scrub") {
		partitionCases, directoryCases = 80, 2
	}
	for _, moment := range moments {
		var partitions, directories []testCase
		for _, c := range cases {
			if c.moment == moment && c.isDirectoryCase() {
				directories = append(directories, c)
			} else if c.moment == moment {
				partitions = append(partitions, c)
			}
		}
		selected = slices.Concat(selected, lane.Sample(t, partitions, partitionCases), lane.Sample(t, directories, directoryCases))
	}
	return selected
}
