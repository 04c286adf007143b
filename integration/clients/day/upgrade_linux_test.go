package day

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/internal/storage/record"
)

// These topics lose records in east. runbook.sh names them too.
const (
	truncatedTopic = "invoices" // by an unclean election before the upgrade
	emptiedTopic   = "receipts" // by DeleteRecords while west is down for its upgrade
)

// upgradeBothSites upgrades east with an open finding of lost records, and west with a stopped
// mirror. Both keep the last copies of records, and only an operator may give those up.
func (c *copies) upgradeBothSites(east *day) {
	west := east.at(c.west)
	c.westIsOld = false
	c.east.link.stalled.Store(false)
	east.createTopic(emptiedTopic, -1, nil)
	receipts := east.write(emptiedTopic, someClicks)
	invoices, oldLeader := loseByUncleanElection(east, west)
	west.awaitCopy(emptiedTopic, receipts)
	leftForTheOperator := func() error {
		return errors.Join(
			east.reports("(possible_)?data_loss", truncatedTopic), holds(truncatedTopic, invoices, oldLeader),
			west.reports("mirror_stopped", truncatedTopic), holds(emptiedTopic, receipts, west.brokers...))
	}
	east.await("the findings before the upgrade", leftForTheOperator)

	west.down()
	east.write(emptiedTopic, someClicks)
	east.must(east.barnabas("topic", "delete-records", emptiedTopic, "--all", "--yes"))
	west.upOnNextImage()
	east.upgrade()
	east.awaitRecovery()
	west.awaitFullISRs()
	west.await("the gap", func() error { return west.reports("mirror_(gap|stopped)", emptiedTopic) })
	time.Sleep(reaction) // a wrong deletion would be now
	east.await("the findings after the upgrade", leftForTheOperator)
	west.readIntact(truncatedTopic, invoices)

	c.follow(east, "accept_losses")
	for _, topic := range []string{truncatedTopic, emptiedTopic} {
		west.awaitCopy(topic, east.write(topic, someClicks))
	}
}

// loseByUncleanElection elects a replica that lacks records which west has copied. It returns those
// records, and the broker that has had to truncate them.
func loseByUncleanElection(east, west *day) (lost []history.Ack, oldLeader *container) {
	oldLeader, behind := east.brokers[0], east.brokers[1]
	east.must(east.withClient(func(_ context.Context, client *kgo.Client) error {
		assignment := slices.Repeat([][]int32{{numericID(oldLeader), numericID(behind)}}, partitions)
		cluster.CreateTopicOn(east.t, client, truncatedTopic, assignment, "min.insync.replicas=1")
		return nil
	}))
	west.awaitCopy(truncatedTopic, east.write(truncatedTopic, someClicks))
	stop(behind)
	lost = east.write(truncatedTopic, someClicks)
	west.awaitCopy(truncatedTopic, lost)
	stop(oldLeader)
	start(behind)
	east.awaitPartitions("offline partitions", behind, truncatedTopic, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
	east.await("the unclean election", func() error { return east.barnabas("elect", truncatedTopic, "--unclean", "--yes") })
	east.write(truncatedTopic, someClicks)
	start(oldLeader)
	east.awaitFullISRs()
	return lost, oldLeader
}

// awaitCopy waits until the standby serves some records.
func (d *day) awaitCopy(topic string, records []history.Ack) {
	d.t.Helper()
	d.await("the copy of "+topic, func() error {
		if missing := d.read(topic, nil).lacks(records); len(missing) > 0 {
			return fmt.Errorf("it lacks %+v", missing)
		}
		return nil
	})
}

// reports checks that health has a finding about a topic, whose rule matches a pattern.
func (d *day) reports(rule, topic string) error {
	out, err := d.output(cluster.Binary(d.t), "health", "-o", "json") // it fails for a critical finding
	var report struct{ Findings []json.RawMessage }
	if decodeErr := json.NewDecoder(bytes.NewReader(out)).Decode(&report); decodeErr != nil {
		return errors.Join(decodeErr, err)
	}
	named := regexp.MustCompile(`"rule": *"(` + rule + `)"`)
	for _, finding := range report.Findings {
		if named.Match(finding) && bytes.Contains(finding, []byte(topic)) {
			return nil
		}
	}
	return fmt.Errorf("health has no finding %s about %s:\n%s", rule, topic, out)
}

// holds checks that each record is on one of the brokers, in its log or its quarantine.
func holds(topic string, records []history.Ack, brokers ...*container) error {
	stored := map[history.Name]bool{}
	for _, b := range brokers {
		for _, pattern := range []string{"*.log", "quarantine/*/*.log"} {
			segments, _ := filepath.Glob(filepath.Join(b.volume, "logs", topic+"-*", pattern))
			for _, segment := range segments {
				addNames(stored, segment)
			}
		}
	}
	for _, r := range records {
		if !stored[r.Name] {
			return fmt.Errorf("the last copy of offset %d of %s-%d is gone", r.Offset, topic, r.Partition)
		}
	}
	return nil
}

// addNames adds the records that can be read of a segment, which its broker may be changing.
func addNames(names map[history.Name]bool, segment string) {
	rest, _ := os.ReadFile(segment)
	for len(rest) > 0 {
		batch, next, err := record.Next(rest)
		if err != nil {
			return
		}
		for r, err := range batch.Records(record.Limits{}) {
			if err == nil {
				names[nameOf(r.Value)] = true
			}
		}
		rest = next
	}
}
