package simulation

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// requirePasses runs a hazard's scenario on several seeds, which must all pass. The function did
// picks, from a run's Tally, the count of the events that show that the hazard was exercised.
func requirePasses(t *testing.T, seeds int, hazard string, did func(Tally) int) {
	t.Helper()
	lane.Long(t)
	var sum Tally
	for seed := uint64(1); seed <= uint64(seeds); seed++ {
		s, err := runScenario(seed, nil, "", nil, scenarios[hazard])
		require.NoError(t, err)
		sum.add(s.Done)
	}
	assert.GreaterOrEqual(t, did(sum), seeds, "the scenario did not happen: %+v", sum)
}

// requireDetected runs a scenario with a planted bug, which some seed must detect.
func requireDetected(t *testing.T, seeds int, only scenario, plant string) {
	t.Helper()
	lane.Long(t)
	for seed := uint64(1); seed <= uint64(seeds); seed++ {
		if _, err := runScenario(seed, nil, plant, nil, only); err != nil {
			t.Logf("without the guard, seed %d: %v", seed, err)
			return
		}
	}
	assert.Fail(t, "not noticed", "%s", plant)
}

// Disks are replaced or restored from older copies, including the disk of the last ISR member.
func TestH20_LostFilesLoseNothingThatAnotherReplicaHas(t *testing.T) {
	// The last ISR member must lose its files in at least half as many cases as there are seeds.
	requirePasses(t, 60, "H20", func(d Tally) int { return 2 * d.LastCopiesLost })
}

// All ISR members die. If the topic allows unclean elections, a replica outside the ISR is elected:
// it is the only ISR member, is marked as recovering, and the others follow it even if they have
// more records. Otherwise no leader is elected.
func TestH22_AnUncleanLeaderIsTheOnlyISRMemberAndMarkedRecovering(t *testing.T) {
	requirePasses(t, 20, "H22", func(d Tally) int { return d.Unclean })
	only := scenarios["H22"]
	only.prepare = nil
	requireDetected(t, 20, only, "unclean elections where they are not allowed")
}

// Controllers die or are deposed during their election, and ZooKeeper's response to the election is
// lost.
func TestH24_TheControllerZnodeAndItsEpochAreWrittenAtomically(t *testing.T) {
	requirePasses(t, 8, "H24", func(d Tally) int { return d.Elections })
	requireDetected(t, 8, scenarios["H24"], "a controller is made first and its epoch then")
}

// A replica is reassigned away and back before it has deleted its log, with unclean elections
// enabled. It must not be elected and then delete its log.
func TestH27_AReplicaWithAPendingDeletionIsNotElected(t *testing.T) {
	requirePasses(t, 10, "H27", func(d Tally) int { return d.Unclean })
	requireDetected(t, 20, scenarios["H27"], "orders are carried out when they are sent")
}

// A broker gets a new session before ZooKeeper has deleted the old session's ephemeral nodes. Or it
// is killed and restarts within the session timeout, with or without being able to close the old
// session.
func TestH28_TheBrokersOwnOldRegistrationDoesNotKeepItOut(t *testing.T) {
	requirePasses(t, 8, "H28", func(d Tally) int { return min(d.Ended, d.Crashes+d.Expiries) })
	requireDetected(t, 8, scenarios["H28"], "a registration of any session is the own")
}

// A broker that is cut off only from ZooKeeper keeps serving. No record that it acknowledges is
// lost when another broker leads, and no offset is acknowledged by both.
func TestH30_ABrokerWithoutASessionAcknowledgesNothingThatIsLost(t *testing.T) {
	requirePasses(t, 8, "H30", func(d Tally) int { return d.Cuts })
	requireDetected(t, 8, scenarios["H30"], "acknowledged before it is committed")
}

// Watches fire once, so a change between a read and the next watch must not be missed.
func TestH32_NoChangeIsMissedBetweenTheReadingAndTheWatch(t *testing.T) {
	requirePasses(t, 8, "H32", func(d Tally) int { return d.TopicsDeleted })
	requireDetected(t, 100, scenarios["H32"], "watches are left after the read")
}

// Several brokers do a controlled shutdown at once, during controller failovers.
func TestH35_ControlledShutdownsDuringFailoversLoseNothing(t *testing.T) {
	requirePasses(t, 8, "H35", func(d Tally) int { return d.Elections })
	requireDetected(t, 60, scenarios["H35"], "orders of earlier controllers")
}

// Topics are deleted while their brokers are down or their partitions are being reassigned, and are
// then recreated.
func TestH37_TopicDeletionWaitsAndNeverDeletesTheRecreatedTopic(t *testing.T) {
	requirePasses(t, 8, "H37", func(d Tally) int { return d.TopicsDeleted })
	requireDetected(t, 300, scenarios["H37"], "topic ids are not compared")
}

// Several topics at once are created, get partitions and are deleted, while the controller changes.
func TestH37_TopicsThatAreChangedTogetherConverge(t *testing.T) {
	requirePasses(t, 4, "H37-many", func(d Tally) int { return d.DeletedTogether })
}

// An operator removes the znodes of topics, also of those whose deletion or reassignment waits, and
// then puts them back or deletes the topics.
func TestH37_ARemovedTopicIsPutBackOrDeleted(t *testing.T) {
	requirePasses(t, 10, "H37-by-hand", func(d Tally) int { return min(d.TopicsPutBack, d.RemovedTopicsDeleted) })
}

// The source, the target or the controller dies in every phase of a reassignment.
func TestH38_AReassignmentCompletesOrIsCancelled(t *testing.T) {
	requirePasses(t, 10, "H38", func(d Tally) int { return d.Reassignments })
	requireDetected(t, 40, scenarios["H38"], "members of the ISR that move away are left out")
}

// The same for plans of several partitions, within their batches and between them.
func TestH38_APlanCompletesOrIsCancelled(t *testing.T) {
	requirePasses(t, 10, "H38-plans", func(d Tally) int { return d.Plans })
}

// A plan is listed and cancelled while the controller has started only its first batches.
func TestH38_AWaitingReassignmentIsListedAndCancelled(t *testing.T) {
	requirePasses(t, 10, "H38-waiting", func(d Tally) int { return d.ListedWaiting })
}

// Disks fill up and get free space again, and the brokers continue without a restart.
func TestH46_ADiskThatWasFullIsUsedAgain(t *testing.T) {
	requirePasses(t, 12, "H46", func(d Tally) int { return min(2*d.Reopened, d.ResignedFull) })
}

// Files of running and stopped brokers are damaged, and every replica is repaired in the end.
func TestH47_DamageIsRepairedFromTheOtherReplicas(t *testing.T) {
	requirePasses(t, 12, "H47", func(d Tally) int { return min(d.FilesDamaged, d.Repaired) })
}

// Several replicas are damaged at once, also during reassignments, repairs and disk faults, and
// brokers crash before they have found the damage.
func TestH47_OverlappingDamageIsRepaired(t *testing.T) {
	requirePasses(t, 60, "H47-overlap", func(d Tally) int { return min(d.StoppedDamaged, 3*d.DamagedTwice, 6*d.DamagedInReassignment) })
}

func TestH47_FlipsThatNoCRCShowsAreRepaired(t *testing.T) {
	requirePasses(t, 40, "H47-aimed", func(d Tally) int { return min(d.StoppedDamaged, d.Repaired) })
}

// Reads fail for some seconds, also of the only copy of a record.
func TestH47_ReadErrorsThatEndLoseNothing(t *testing.T) {
	requirePasses(t, 8, "H47-reads", func(d Tally) int { return d.ReadErrors })
}

// Replicas are cleaned at different times, tombstones expire, and brokers die in the middle of a swap.
func TestH48_EveryReplicaHasTheLastValueOfEachKey(t *testing.T) {
	requirePasses(t, 36, "H48", func(d Tally) int { return min(d.Cleanings, d.Expired, d.KeysCompared) })
	requirePasses(t, 24, "H48-returns", func(d Tally) int { return min(d.Recopies, 8*d.RecopiesShortOfSpace) })
	requirePasses(t, 12, "H48-damage", func(d Tally) int { return min(d.Repaired, d.Expired, d.Interrupted, d.DamagedTwice) })
}

// One broker's clock jumps and producers set old timestamps, and nothing expires before its time.
func TestH49_AWrongTimeDeletesNothing(t *testing.T) {
	requirePasses(t, 12, "H49", func(d Tally) int { return min(d.ClockJumps, d.Crashes+d.PowerCuts) })
}

// Batches are retried across crashes and leader changes, and are stored once.
func TestH50_RetriedBatchesAreStoredOnce(t *testing.T) {
	requirePasses(t, 8, "H50", func(d Tally) int { return d.Leads })
	requireDetected(t, 20, scenarios["H50"], "repeats are not noticed")
}

// Transaction coordinators crash, pause and move at every step of a transaction, and writes arrive
// after its end.
func TestH51_TransactionsEndAndAreNeverSeenInPart(t *testing.T) {
	requirePasses(t, 8, "H51", func(d Tally) int { return d.CommittedTxns })
	for _, plant := range []string{"markers are sent once", "aborted transactions are not listed", "readers of what is committed read to the high watermark",
		"open offsets are taken for stable", "coordinators do not wait for the replicas"} {
		requireDetected(t, 200, scenarios["H51"], plant)
	}
}

func TestH52_NoProducerIDIsGivenTwice(t *testing.T) {
	requirePasses(t, 8, "H52", func(d Tally) int { return d.Elections })
	requireDetected(t, 8, scenarios["H52"], "producer ids are given twice")
}

// Offsets are committed, their coordinator moves, and they are fetched while it loads.
func TestH53_NoOffsetIsReturnedWhileLoading(t *testing.T) {
	requirePasses(t, 8, "H53", func(d Tally) int { return d.Loads })
	requireDetected(t, 8, scenarios["H53"], "questions are answered before all is loaded")
}

// A coordinator pauses, another takes over, and the first resumes.
func TestH54_ADeposedCoordinatorDropsItsState(t *testing.T) {
	requirePasses(t, 8, "H54", func(d Tally) int { return d.Loads })
	requireDetected(t, 20, scenarios["H54"], "coordinators keep what they knew")
}

// Members pause past their session timeout and commit with their old generation. Static members
// find their instance id taken.
func TestH56_APartitionHasOneOwnerInAGeneration(t *testing.T) {
	requirePasses(t, 8, "H56", func(d Tally) int { return d.Commits })
	for _, plant := range []string{"generations of commits are not compared", "instance ids are not compared"} {
		requireDetected(t, 100, scenarios["H56"], plant)
	}
	// The few fault kinds of scenario H56 rarely expose this bug, so use the general scenario.
	requireDetected(t, 200, scenarios[""], "offsets of a transaction without their generation")
}

// Records that arrive after their transaction was aborted do not open a new one (KIP-890).
func TestH51_AWriteThatComesAfterItsTransactionIsRefused(t *testing.T) {
	requirePasses(t, 30, "H51-late", func(d Tally) int { return d.AbortedTxns })
	requireDetected(t, 200, scenarios["H51-late"], "late writes of a transaction are not noticed")
}

// Tiered replicas lose and repair files, and are elected uncleanly, while the store and the
// metadata topic fail.
func TestH60_TieredRecordsStayReadableAndNoObjectIsLeftOver(t *testing.T) {
	requirePasses(t, 8, "H60-unclean", func(d Tally) int { return min(d.Unclean, d.Uploads) })
	requirePasses(t, 4, "H60-damage", func(d Tally) int { return min(d.FilesDamaged, d.Uploads) })
	requirePasses(t, 6, "H60-off", func(d Tally) int { return d.UntieredDeletions })
	// Only a damaged object whose segment is still local can be replaced.
	requirePasses(t, 20, "H60-objects", func(d Tally) int { return min(d.ObjectsDamaged, 4*d.ObjectsReplaced, d.WrongStores) })
}
