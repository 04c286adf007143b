package simulation

import "errors"

// restriction is something that the simulation avoids: a reason why a fault may not happen now, a
// way in which a fault is softened, or a kind of fault that is missing. A fault can decline to
// happen only by returning one (see Sim.try), so the table restrictions lists them all. Runs
// without scenario.overlaps keep all damage apart from other damage, disk faults and crashes.
//
// If a restriction keeps a routine event out of all runs, that event needs a test in
// integration/tools/workflows/events_test.go. integration/results/simulation.md lists them.
type restriction int8

const (
	permitted restriction = iota

	noTarget
	oneWaitsPerKind

	kafkaFlushPolicy
	groupsEndAtLoss
	singleReplica
	diskFaultBesideDamage
	oneLossAtATime
	threeReplicas
	lastCopy
	unnoticedLoss
	oneDamagedReplica
	lastGoodRecord
	damageAfterAppend
	scrubBeforeStop
	operatorRestartsOffline
	operatorRemovesOldTopic
	overtakenControlRequest
	topicNameReuse
	writeToRemovedTopic
	oldProtocolCompaction
	unlistedLoss
	unnoticedRestore
	unnoticedRecreation
	failoverWhileCopiedAgain
	outsiderAfterFailover
	uncopiedKeys
	scrubBeforeReassignment

	// The rest hold throughout a run, so they are not counted.
	oneWrongClock
	slowClockIsCompared
	uncleanWithoutGroups
	strayReplica
	noDamagedIdentity
	simpleCompaction
	fewReadErrors
	noHungWrites
	oneLogDir
	currentZooKeeperReturns
	noZooKeeperOutage
	noRemoteLoss
	brokersReturn
	fixedCluster
	clientsReachAll
	noExpiryInMirrors
	earlyProducers

	restrictionCount
	firstUncounted = oneWrongClock
)

// limit is a heading, or the first cell of a table row, of a page under docs/ that states a limit of the product.
type limit struct{ page, heading string }

var (
	// undocumented marks a restriction for which no page states a limit: the product promises, or
	// seems to promise, more than the simulation tests.
	undocumented = limit{heading: "NO DOCUMENTED LIMIT"}
	// scheduling marks a rule of the generator that keeps no state of the cluster from a fault.
	scheduling = limit{heading: "scheduling only"}

	powerLossLimit   = limit{"guarantees.md", "Power loss"}
	recordLossLimit  = limit{"reference/limits.md", "Records can be lost"}
	lateRequestLimit = limit{"reference/limits.md", "Late requests"}
	operatorLimit    = limit{"reference/limits.md", "An operator has to act"}
	clockLimit       = limit{"guarantees.md", "Clocks and timestamps"}
	mirrorLimit      = limit{"reference/limits.md", "Mirrors"}
	// notSimulated admits the gap, but states no limit of the product.
	notSimulated = limit{"reference/limits.md", "Not simulated"}
)

var restrictions = [restrictionCount]struct {
	what  string
	limit limit
}{
	noTarget:        {what: "a fault needs a target that it can hit: a running broker, an intact link, a file", limit: scheduling},
	oneWaitsPerKind: {what: "a fault is left out while another of its kind waits", limit: scheduling},

	kafkaFlushPolicy:      {what: "flush policy kafka: no power cut, and a disk error fails no sync", limit: powerLossLimit},
	groupsEndAtLoss:       {what: "a run ends when a compacted topic or one of its groups or transactions loses records, as the guarantees allow", limit: recordLossLimit},
	singleReplica:         {what: "thin-isr: a sole replica may lose records with its power; topics of groups have two or more", limit: recordLossLimit},
	diskFaultBesideDamage: {what: "damage waits while its own disk fails or is full, but not the reverse", limit: undocumented},
	oneLossAtATime:        {what: "no files are lost while an ISR has a member that lost some, or another replica is in doubt or damaged", limit: undocumented},
	threeReplicas: {what: "files are lost only at replication factor 3 or more",
		limit: limit{"failures.md", "A replica lost the end of its log"}},
	lastCopy:          {what: "the last copy of a committed record is not lost", limit: recordLossLimit},
	unnoticedLoss:     {what: "an ISR member loses no files in a way that it cannot detect", limit: limit{"reference/limits.md", "Losses that are not noticed"}},
	oneDamagedReplica: {what: "a disk is not copied while it has damage", limit: undocumented},
	lastGoodRecord:    {what: "a record is damaged on one replica at a time, while another has it on disk and below its high watermark", limit: operatorLimit},
	damageAfterAppend: {what: "bytes that a running broker wrote in the last 0.6 s are not damaged",
		limit: limit{"reference/limits.md", "Damage that is not noticed, or not at once"}},
	scrubBeforeStop: {what: "a damaged broker scrubs before a clean stop, and before a crash whose recovery may truncate the last copy; else the run ends",
		limit: recordLossLimit},
	operatorRestartsOffline: {what: "an operator restarts a broker that found damage at a start with a full disk", limit: operatorLimit},
	operatorRemovesOldTopic: {what: "an operator deletes a replica that has the id of a deleted topic", limit: operatorLimit},
	overtakenControlRequest: {what: "a controller request does not arrive after a later one, except StopReplica with leader epochs", limit: lateRequestLimit},
	writeToRemovedTopic:     {what: "a write that reaches the log of a topic whose znodes were removed counts as not acknowledged", limit: recordLossLimit},
	topicNameReuse:          {what: "below protocol version 2.8, topic names are not reused", limit: limit{"reference/limits.md", "Old protocol versions"}},
	oldProtocolCompaction: {what: "below protocol version 2.7, tombstones do not expire, and a run ends if compaction hides a follower's divergence",
		limit: limit{"reference/limits.md", "A compacted replica keeps an uncommitted record"}},
	unlistedLoss: {what: "a run ends if a compacted segment is lost while the list of segments is void, or a power cut takes its entry",
		limit: limit{"reference/limits.md", "Damage that is not noticed, or not at once"}},
	unnoticedRestore: {what: "a broker without a stamp that is newer than ZooKeeper's backup does not connect to it",
		limit: limit{"recovery.md", "When a broker refuses ZooKeeper"}},
	unnoticedRecreation:      {what: "a run ends if a source without topic ids in Fetch is recreated, and a copy has no batch to compare", limit: mirrorLimit},
	failoverWhileCopiedAgain: {what: "a run ends if a failover leaves a group beyond the end of a tiered log that was being copied again", limit: limit{"failover.md", "The way back"}},
	outsiderAfterFailover:    {what: "a run ends if an election from outside the ISR brings back records beyond the offset in a failover's report", limit: mirrorLimit},
	uncopiedKeys:             {what: "a run ends if compacted replicas differ only in keys whose latest value a failover left behind", limit: mirrorLimit},
	scrubBeforeReassignment: {what: "a partition is not reassigned only to replicas with damaged records that they have yet to find",
		limit: limit{"damage.md", "Reassignments"}},

	oneWrongClock:        {what: "only one broker's clock jumps in a run, and a full disk does not end the wait for another broker's time", limit: clockLimit},
	slowClockIsCompared:  {what: "a broker whose clock is behind has another broker's time before it stores one", limit: clockLimit},
	uncleanWithoutGroups: {what: "runs with unclean elections have no groups, transactions or lost files", limit: recordLossLimit},
	strayReplica:         {what: "requests may wait for ever at a broker that has a replica that is not assigned to it", limit: operatorLimit},
	noDamagedIdentity: {what: "meta.properties is not damaged, and no log directory is removed under a running broker",
		limit: limit{"reference/limits.md", "Damage that stops a broker or a log directory"}},
	simpleCompaction:        {what: "a compacted topic has no retention and no unclean election, and is not deleted; nothing else runs during a cleaning", limit: notSimulated},
	fewReadErrors:           {what: "read errors end within 4 s and before logs are loaded, or else hit one block of a segment or index, as damage does", limit: notSimulated},
	noHungWrites:            {what: "only a read for a Fetch hangs; a hung write only delays role changes and is reported as a stall", limit: notSimulated},
	oneLogDir:               {what: "a broker has one log directory", limit: notSimulated},
	currentZooKeeperReturns: {what: "after a restore, ZooKeeper gets its current data back; `barnabas recover` is not run", limit: notSimulated},
	noZooKeeperOutage:       {what: "ZooKeeper loses its quorum only after convergence, and beside no other fault", limit: limit{"failures.md", "Limits"}},
	noRemoteLoss:            {what: "no record of __remote_log_metadata is lost, and a damaged object without a copy is restored, not skipped", limit: notSimulated},
	brokersReturn:           {what: "every broker returns, and every full disk gets space again", limit: operatorLimit},
	fixedCluster:            {what: "a cluster has 3 to 5 brokers of one version, and gets no new ones", limit: undocumented},
	clientsReachAll:         {what: "no link between a client and a broker is cut", limit: limit{"failures.md", "Limits"}},
	noExpiryInMirrors:       {what: "with two clusters, tombstones and transaction markers do not expire", limit: limit{"mirroring.md", "Limits"}},
	earlyProducers:          {what: "producers that return to the first site wait until the failback has reached the leader", limit: limit{"failover.md", "The way back"}},
}

// errAtLimit ends a run without a violation.
var errAtLimit = errors.New("the run has met a documented limit")

// endAtLimit ends a run that has met what a restriction could not keep from happening.
func (s *Sim) endAtLimit(r restriction) {
	if s.broken == nil {
		s.avoid(r)
		s.Done.EndedAtLimit++
		s.broken = errAtLimit
	}
}

// avoid counts a fault that a restriction has softened or left out, or an act of the operator.
func (s *Sim) avoid(r restriction) { s.coverage.avoided[r]++ }
