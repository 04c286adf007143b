package day

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/assert"
)

// allowance is how much longer than on Kafka a chore may leave a partition unavailable.
const allowance = 8 * time.Second

// This test measures time, so it needs an idle machine. -parallel sets how many days run at once.
func TestDaysBesideKafka(t *testing.T) {
	if *daysFlag == 0 {
		t.Skip("the campaign runs only with -days")
	}
	images := newRegistry(t)
	beside := cmp.Or(*besideFlag, apacheKafka+","+images.last.Version)
	names := append([]string{*onFlag}, strings.Split(beside, ",")...)
	origins := []string{apacheKafka, images.last.Version}
	for seed := *seedFlag; seed < *seedFlag+*daysFlag; seed++ {
		// Building happens here, before any day is measured.
		from := cmp.Or(*fromFlag, origins[seed%uint64(len(origins))])
		days := []*day{{seed: seed, firstImage: images.pull(t, from), nextImage: images.pull(t, *onFlag), sharesNext: *onFlag == thisTree}}
		for _, name := range names[1:] {
			days = append(days, &day{seed: seed, firstImage: images.pull(t, name), nextImage: images.pull(t, name), reference: true})
		}
		t.Run(fmt.Sprintf("seed %d from %s", seed, filepath.Base(from)), func(t *testing.T) {
			t.Parallel()
			for i, d := range days {
				t.Run(filepath.Base(names[i]), d.run)
			}
			t.Log("the longest unavailability of a partition, in seconds, with 3 and with 2 replicas; and the records lost with acks=1:\n" +
				table(names, days))
			assert.Empty(t, compare(days[0].outcomes, days[1].outcomes))
			assert.Empty(t, compareLosses(days[0].outcomes, days[len(days)-1].outcomes))
		})
	}
}

// compare returns a line for each alarm and each unavailability beyond the allowance. Two runs have
// different leaders, so a partition is compared with the reference's worst one of the same topic.
func compare(own, reference []outcome) (faults []string) {
	for i, o := range own {
		if o.alarm != nil {
			faults = append(faults, fmt.Sprintf("%s: an alarm outlasted the chore: %v", o.chore, o.alarm))
		}
		if i >= len(reference) {
			faults = append(faults, o.chore+": not compared, since the reference's day had ended")
			continue
		}
		for topic, times := range o.unavailable {
			limit := slices.Max(reference[i].unavailable[topic]) + allowance
			for p, took := range times {
				if took > limit {
					faults = append(faults, fmt.Sprintf("%s: %s-%d was unavailable for %s; the limit is %s", o.chore, topic, p, took, limit))
				}
			}
		}
	}
	return faults
}

// compareLosses returns a line for each planned chore that has lost more records with acks=1 than
// the reference's. Chance decides whether a partition's newest record is replicated when its leader
// changes, so one more for each is allowed.
func compareLosses(own, reference []outcome) (faults []string) {
	for i, o := range own[:min(len(own), len(reference))] {
		if !slices.Contains(unplanned, o.chore) && o.lost > reference[i].lost+partitions {
			faults = append(faults, fmt.Sprintf("%s: %d records were lost with acks=1, and %d on the reference", o.chore, o.lost, reference[i].lost))
		}
	}
	return faults
}

func table(names []string, days []*day) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "chore\t"+strings.Join(names, "\t"))
	for i, o := range days[0].outcomes {
		fmt.Fprint(w, o.chore)
		for _, d := range days {
			if i >= len(d.outcomes) {
				fmt.Fprint(w, "\tnot reached")
				continue
			}
			times := d.outcomes[i].unavailable
			fmt.Fprintf(w, "\t%.1f, %.1f; %d", slices.Max(times[threeReplicas]).Seconds(), slices.Max(times[twoReplicas]).Seconds(), d.outcomes[i].lost)
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
	return text.String()
}

func TestTheComparisonReportsOutagesAlarmsAndMissingFigures(t *testing.T) {
	reboot := func(alarm error, times ...time.Duration) []outcome {
		return []outcome{{chore: "reboot", unavailable: map[string][]time.Duration{"t": times}, alarm: alarm}}
	}
	kafka := reboot(nil, 2*time.Second, 0)
	assert.Empty(t, compare(reboot(nil, 0, 10*time.Second), kafka))
	assert.Equal(t, []string{"reboot: t-1 was unavailable for 11s; the limit is 10s"}, compare(reboot(nil, 0, 11*time.Second), kafka))
	assert.Len(t, compare(reboot(assert.AnError, 0, 0), kafka), 1)
	assert.Len(t, compare(reboot(nil, 0, 0), nil), 1)
}

func TestTheComparisonReportsLossesOfPlannedChores(t *testing.T) {
	losing := func(n int) []outcome { return []outcome{{chore: "reboot", lost: n}, {chore: "kill-all", lost: n}} }
	assert.Empty(t, compareLosses(losing(4), losing(1)))
	assert.Equal(t, []string{"reboot: 5 records were lost with acks=1, and 1 on the reference"}, compareLosses(losing(5), losing(1)))
	assert.Empty(t, compareLosses(losing(5), nil))
}
