package console

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// incident is a fault to inject, what each surface must say about it, and its remedy.
type incident struct {
	name  string
	long  bool // it takes half a minute or more to detect or describe
	needs needs
	// stage injects the fault. It returns the action that the advice asks for, or nil if the remedy
	// is the finding's commands.
	stage func(*incidentCluster) (remedy func())

	rule, says string   // the finding of the cause, and a part of its summary
	effects    []string // the rules that must be beneath it
	advice     string   // the words of the advice that the remedy follows
	doctorOnly bool     // health does not check this
	lingers    bool     // the finding stays for some minutes after its last event
	alert      string   // "" if brokers have no metric for it

	subjects []subject // whose pages and describe commands must show it
	clicks   []click   // from the overview to the cause
}

// click is one navigation step. The first string is part of the address of the link to follow, and
// the others are texts that the next page must show.
type click []string

type scene = incidentCluster

var incidents = []incident{
	// Disks
	{name: "nearly-full-disk", needs: smallDisk, stage: (*scene).fillMostOfDisk, doctorOnly: true,
		rule: "disk_nearly_full", says: "small of broker 1 has only", advice: "grow the disk",
		subjects: []subject{broker(1)}, clicks: []click{{"/broker?id=1#dirs", "Broker 1", "disk nearly full"}}},
	{name: "filling-disk", long: true, needs: smallDisk, stage: (*scene).fillDiskSteadily,
		rule: "disk_filling", says: "small of broker 1 will be full in about", advice: "grow the disk", alert: "BarnabasDiskFullSoon",
		subjects: []subject{broker(1)}, clicks: []click{{"/broker?id=1#dirs", "Broker 1", "an estimate"}}},
	{name: "full-disk", needs: smallDisk, stage: (*scene).produceUntilDiskIsFull,
		rule: "disk_full", says: "small of broker 1 is full", advice: "deletes the oldest records of topic dumps", alert: "BarnabasDiskFull",
		subjects: []subject{broker(1), topic("dumps")}, clicks: []click{{"/broker?id=1#dirs", "Broker 1", "disk full"}}},
	{name: "offline-log-directory", stage: (*scene).failLogDirectory,
		rule: "failed_log_dirs", says: "failing of broker 2 is offline", effects: []string{"under_replicated_partitions"},
		advice: "repair or replace it and restart the broker", alert: "KafkaOfflineLogDirectory",
		subjects: []subject{broker(2)}, clicks: []click{{"/broker?id=2#dirs", "Broker 2", "✕ offline"}}},

	// Brokers, fencing and ZooKeeper
	{name: "dead-broker", stage: (*scene).killBroker,
		rule: "broker_missing", says: "broker 3 is down", effects: []string{"offline_partitions", "under_replicated_partitions"},
		advice: "start the broker", alert: "KafkaBrokerDown",
		subjects: []subject{broker(3), topic("clicks"), topic("orders")},
		clicks:   []click{{"/topic?name=clicks#p-0", "1 partition without a leader", "✕ none"}}},
	{name: "frozen-broker", long: true, needs: fencing, stage: (*scene).freezeBroker,
		rule: "broker_silent", says: "broker 3 does not respond to broker", effects: []string{"broker_not_answering"},
		advice: "check the broker's host, its process", alert: "BarnabasBrokerFenced",
		subjects: []subject{broker(3), topic("clicks")}, clicks: []click{{"/broker?id=3", "Broker 3", "does not respond", "clicks-0"}}},
	{name: "stalled-disk", needs: fencing, stage: (*scene).stallDisk,
		rule: "disk_stalled", says: "the disk of broker 3 is stalled", advice: "check the disk", alert: "BarnabasDiskStalled",
		subjects: []subject{broker(3), topic("orders")}, clicks: []click{{"/broker?id=3#dirs", "Broker 3", "disk is stalled"}}},
	{name: "broken-link", needs: fencing | proxiedLink, stage: (*scene).breakLink,
		rule: "link_broken", says: "the network between broker 3 and", advice: "check routes and firewalls", alert: "BarnabasBrokerFenced|BarnabasSilentPeers",
		subjects: []subject{broker(3)}, clicks: []click{{"/broker?id=3", "Broker 3"}}},
	{name: "zookeeper-down", long: true, stage: (*scene).stopZooKeeper,
		rule: "zookeeper_unavailable", says: "ZooKeeper", advice: "start or restart the ZooKeeper servers",
		clicks: []click{{"/zookeeper", "ZooKeeper"}}},

	// Lost and damaged records
	{name: "unclean-election", stage: (*scene).electUncleanly,
		rule: "possible_data_loss", says: "may have been lost in 1 partition (audit-0)", advice: "clear the finding", alert: "KafkaUncleanLeaderElection",
		subjects: []subject{topic("audit")}, clicks: []click{{"/topic?name=audit#p-0", "possible data loss"}}},
	{name: "damaged-records", stage: (*scene).damageEveryReplica,
		rule: "damaged_records_no_copy", says: "no good copy", advice: "skip the offsets", alert: "BarnabasDamagedRecords",
		subjects: []subject{topic("ledger"), broker(2)}, clicks: []click{{"/topic?name=ledger#p-0", "no good copy"}}},
	{name: "consumer-at-damage", long: true, stage: (*scene).consumeDamagedRecords,
		rule: "damaged_records_no_copy", says: "no good copy", effects: []string{"group_stalled"}, advice: "skip the offsets", alert: "BarnabasDamagedRecords",
		subjects: []subject{topic("ledger"), group("auditing")}, clicks: []click{{"/group?name=auditing", "waits at the damaged offsets"}}},
	{name: "lost-remote-object", needs: tiering, stage: (*scene).deleteRemoteObject,
		rule: "remote_segments_no_copy", says: "archive-0", advice: "skip the offsets", alert: "BarnabasDamagedRecords",
		subjects: []subject{topic("archive")}, clicks: []click{{"/topic?name=archive#p-0", "remote segments no copy"}}},
	{name: "failing-remote-store", long: true, needs: tiering, stage: (*scene).failRemoteStore,
		rule: "remote_store_failing", says: "has been failing", advice: "check the store", alert: "BarnabasRemoteStorageFailing",
		subjects: []subject{topic("archive"), broker(1)}, clicks: []click{{"/broker?id=1", "Remote store", "failing"}}},

	// Groups
	{name: "stuck-consumer", long: true, stage: (*scene).stopConsuming, doctorOnly: true,
		rule: "group_stalled", says: "no progress on invoices-0", advice: "restart it", alert: "KafkaConsumerGroupStalled",
		subjects: []subject{group("invoicing")},
		clicks:   []click{{"/group?name=invoicing", "no progress on invoices-0"}, {"id=invoicing-1", "Groups: invoicing", "User:ANONYMOUS"}}},
	{name: "rebalance-storm", long: true, stage: (*scene).restartMember, doctorOnly: true, lingers: true,
		rule: "group_rebalancing", says: "client indexer-2 at 127.0.0.1", advice: "it restarts", alert: "BarnabasConsumerGroupRebalancing",
		subjects: []subject{group("search")},
		clicks:   []click{{"/group?name=search", "client indexer-2 at 127.0.0.1"}, {"id=indexer-2", "Groups: search", "LeaveGroup"}}},
	{name: "open-transaction", long: true, stage: (*scene).leaveTransactionOpen, doctorOnly: true,
		rule: "group_blocked", says: `"ledger-7" on payments-0`, advice: "commit or abort", alert: "BarnabasConsumerGroupBlocked",
		subjects: []subject{group("settlement")},
		clicks:   []click{{"name=payments#transactions", "ledger-7"}, {"id=ledger-writer", "Transactional ids: ledger-7"}}},
	{name: "throttled-consumer", long: true, stage: (*scene).throttleConsumer, doctorOnly: true, lingers: true,
		rule: "client_throttled", says: "client reporting-1 (", effects: []string{"group_lag_growing"}, advice: "raise the quota",
		alert: "BarnabasConsumerGroupFallingBehind", subjects: []subject{group("reporting"), client("reporting-1", "User:ANONYMOUS")},
		clicks: []click{{"/group?name=reporting", "A quota throttles its client"}}},

	// Clients
	{name: "failed-logins", stage: (*scene).failLogins, doctorOnly: true, lingers: true,
		rule: "client_failed_logins", says: "client nightly-export (unauthenticated", advice: "or stop it",
		subjects: []subject{client("nightly-export", "")}, clicks: []click{{"id=nightly-export", "This client failed to log in", "user alice"}}},
	{name: "acl-denials", stage: (*scene).readWithoutACL, doctorOnly: true, lingers: true,
		rule: "client_denied", says: "client hr-report (User:alice", advice: "add the ACL",
		subjects: []subject{client("hr-report", "User:alice")}, clicks: []click{{"id=hr-report", "Describe on Topic payments", "TOPIC_AUTHORIZATION_FAILED"}}},
	{name: "metadata-loop", stage: (*scene).loopOnMetadata, doctorOnly: true, lingers: true,
		rule: "client_metadata_loop", says: "client inventory-sync (", advice: "look for a topic that does not exist",
		subjects: []subject{client("inventory-sync", "User:ANONYMOUS")},
		clicks:   []click{{"id=inventory-sync", "Metadata requests per second", "UNKNOWN_TOPIC_OR_PARTITION"}}},
	{name: "throttled-producer", stage: (*scene).throttleProducer, doctorOnly: true, lingers: true,
		rule: "client_throttled", says: "client backfill (", advice: "raise the quota",
		subjects: []subject{client("backfill", "User:ANONYMOUS")}, clicks: []click{{"id=backfill", "This client was throttled", "producer_byte_rate", "clicks"}}},
}

// pairs are incidents at the same time, the more urgent one first.
var pairs = []string{"full-disk+damaged-records", "dead-broker+offline-log-directory", "dead-broker+failed-logins"}

// outage is one case of the matrix: one incident, or a pair.
type outage []incident

func (o outage) String() string {
	var names []string
	for _, in := range o {
		names = append(names, in.name)
	}
	return strings.Join(names, "+")
}

func outageNamed(t *testing.T, name string) (o outage) {
	for part := range strings.SplitSeq(name, "+") {
		at := slices.IndexFunc(incidents, func(in incident) bool { return in.name == part })
		require.GreaterOrEqual(t, at, 0, "there is no incident %q", part)
		in := incidents[at]
		if len(o) > 0 {
			in.effects = nil // an effect of both is beneath the first
		}
		o = append(o, in)
	}
	return o
}

// chosenOutages returns those named in BARNABAS_INCIDENTS, or else a quick one, chosen in rotation.
// patient is false if there is no time to wait for the end of a finding that lingers.
func chosenOutages(t *testing.T) (chosen []outage, patient bool) {
	if names := os.Getenv("BARNABAS_INCIDENTS"); names != "" {
		for name := range strings.SplitSeq(names, ",") {
			chosen = append(chosen, outageNamed(t, name))
		}
		return chosen, true
	}
	for _, in := range incidents {
		if !in.long || lane.Include(t, false) {
			chosen = append(chosen, outage{in})
		}
	}
	for _, name := range pairs {
		chosen = append(chosen, outageNamed(t, name))
	}
	return lane.Sample(t, chosen, 1), lane.All()
}

// TestIncidents stages each case on its own cluster. Every surface must name the cause first, and
// the remedy must end it. Most of the time goes into waiting, so -parallel may exceed the cores.
func TestIncidents(t *testing.T) {
	chosen, patient := chosenOutages(t)
	sharedBrowser(t)
	for _, o := range chosen {
		t.Run(o.String(), func(t *testing.T) {
			t.Parallel()
			var all needs
			for _, in := range o {
				all |= in.needs
			}
			s := newIncidentCluster(t, all|singleReplica)
			op := newOperator(t, s)
			op.awaitFaults(patience)

			// The less urgent incident is the older one, and may need a cluster that still works.
			remedies := make([]func(), len(o))
			for i, in := range slices.Backward(o) {
				remedies[i] = in.stage(s)
				op.awaitFaults(detection, o[i:]...)
			}
			op.checkSurfaces(o)

			for i, in := range o {
				op.applyRemedy(in, o[i:], remedies[i])
				if in.lingers && !patient {
					return
				}
				op.awaitFaults(recovery, o[i+1:]...)
			}
			op.checkRecovered(o)
		})
	}
}
