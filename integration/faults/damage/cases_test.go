package damage

import (
	"cmp"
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
	dirty     = "dirty"     // compacted, and never cleaned
	compacted = "compacted" // cleaned on all replicas, and appended to since
	// One replica has cleaned these and dropped tombstones. The others have not cleaned them.
	droppedByPeer   = "dropped-by-peer"
	droppedByVictim = "dropped-by-victim"
	formatV0        = "format-v0"
	formatV1        = "format-v1"
	offsets         = "__consumer_offsets"
	txnState        = "__transaction_state"
)

var (
	basicTopics = []string{plain, compacted, offsets, txnState} // every cluster has these
	// transactionalTopics and oldFormats are the topics that the test produces to.
	transactionalTopics = []string{plain, dirty, compacted, droppedByPeer, droppedByVictim}
	oldFormats          = []string{formatV0, formatV1}
	internalTopics      = []string{offsets, txnState}
)

// The variants of a case. Each needs a cluster of its own.
const (
	cleaned      = "cleaned"       // the internal topics are cleaned like the topic "compacted"
	peersAway    = "peers-away"    // the other brokers are down while the victim finds the damage
	peersRestart = "peers-restart" // they are killed and started when the repairs have begun
)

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
	otherID           = "other-id" // a valid topic id that has nothing in common with the right one
)

const (
	recoveryPoints = "recovery-point-offset-checkpoint"
	highWatermarks = "replication-offset-checkpoint"
	startOffsets   = "log-start-offset-checkpoint"
	cleanerOffsets = "cleaner-offset-checkpoint"
	epochFile      = "leader-epoch-checkpoint"
	ledgerFile     = "ledger"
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
	{[]string{".index", ".timeindex", ".txnindex", ".snapshot", topicIDFile, ledgerFile}, fileFaults},
	{[]string{topicIDFile}, []string{otherID}},
	{[]string{epochFile}, textFaults},
	{[]string{"first-segment", "middle-segment", "dirty-segment", "active-segment", partitionDir}, dirFaults},
	{[]string{twoSegments}, []string{flipValue, zeroed, truncated, deleted, readError}},
	{[]string{twoBatches, threeReplicasDamaged}, []string{flipValue, flipOffset}},
}

// repairRows has damage that is repaired from the other replicas.
var repairRows = []matrixRow{
	{[]string{"first.log", "middle.log"}, []string{flipValue, flipOffset, zeroed, truncated, deleted}},
	{[]string{"first-segment", "middle-segment", "dirty-segment"}, dirFaults},
	{[]string{twoSegments}, []string{flipValue, deleted}},
}

// recordRows has the other damage whose handling depends on the message format or on compaction.
var recordRows = []matrixRow{
	{[]string{"middle.log"}, []string{flipLength, flipMagic, restoredOlderCopy}},
	{[]string{"active.log"}, []string{flipValue, flipOffset, truncated}},
	{[]string{".index"}, []string{flip}},
	{[]string{"active-segment", partitionDir}, []string{deleted}},
	{[]string{twoBatches, threeReplicasDamaged}, []string{flipValue}},
}

var peerVariants = map[string]string{running: peersRestart, stopped: peersRestart, lastISR: peersAway}

var directoryRows = []matrixRow{
	{[]string{recoveryPoints, highWatermarks, startOffsets, cleanerOffsets}, textFaults},
	{[]string{metaFile, cleanMarker}, fileFaults},
	{[]string{logDir}, dirFaults},
}

// testCase is one cell of the matrix. A case that damages the whole log directory has no role or
// topic, since it affects partitions of every role and topic.
type testCase struct{ moment, role, topic, file, fault, variant string }

func (c testCase) String() string {
	return strings.Join(slices.DeleteFunc([]string{c.moment, c.role, c.topic, c.file, c.fault, c.variant}, func(s string) bool { return s == "" }), "/")
}

func (c testCase) isDirectoryCase() bool { return c.topic == "" }

// group names the cases that can share a cluster.
func (c testCase) group() string {
	switch {
	case c.isDirectoryCase():
		return c.moment + "-directory"
	case slices.Contains(oldFormats, c.topic):
		return c.moment + "-old-formats"
	}
	return c.moment + "-" + cmp.Or(c.variant, "partitions")
}

func byGroup(cases []testCase) map[string][]testCase {
	groups := map[string][]testCase{}
	for _, c := range cases {
		groups[c.group()] = append(groups[c.group()], c)
	}
	return groups
}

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
		for _, topic := range basicTopics {
			add(partitionRows, testCase{moment: moment, role: leader, topic: topic})
			if moment != lastISR { // the last ISR member is always the leader, never a follower
				add(partitionRows, testCase{moment: moment, role: follower, topic: topic})
			}
		}
		// The victim is elected in every case, so these vary only what the records are like, and what
		// the other brokers do.
		for _, topic := range slices.Concat(transactionalTopics, oldFormats, internalTopics) {
			c := testCase{moment: moment, role: leader, topic: topic}
			if !slices.Contains(basicTopics, topic) {
				add(slices.Concat(repairRows, recordRows), c)
			}
			if c.variant = cleaned; slices.Contains(internalTopics, topic) && (moment == running || moment == stopped) {
				add(repairRows, c)
			}
			if c.variant = peerVariants[moment]; c.variant != "" && !slices.Contains(oldFormats, topic) {
				add(repairRows, c)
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
	if lane.Changed(t, "internal/storage/commitlog", "broker/partition", "broker/fetcher", "broker/damage/repair", "broker/damage/scrub") {
		partitionCases, directoryCases = 80, 2
	}
	// Clusters cost most, so each moment gets only two. A sampled case decides the group of each.
	groups := byGroup(cases)
	for _, moment := range moments {
		for ofDirectory, n := range map[bool]int{false: partitionCases, true: directoryCases} {
			kind := slices.DeleteFunc(slices.Clone(cases), func(c testCase) bool { return c.moment != moment || c.isDirectoryCase() != ofDirectory })
			for name := range byGroup(lane.Sample(t, kind, 1)) {
				selected = append(selected, lane.Sample(t, groups[name], n)...)
			}
		}
	}
	return selected
}
