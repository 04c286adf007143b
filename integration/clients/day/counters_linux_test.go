package day

import (
	"errors"
	"fmt"
	"math"
	"syscall"

	"barnabas/integration/lane"
)

const (
	clicks = "clicks"
	// firstClicks is the number of records with which each partition begins. An application that
	// loses its offsets or its state miscounts by at least as many.
	firstClicks = 500
	// someClicks is the number of records that each check adds to a partition.
	someClicks = 5
)

// counters is the workload of three applications that count the records of the topic clicks: Kafka
// Streams, a table processor, and a plain group of sarama that keeps its results outside Kafka.
type counters struct {
	classpath string
	streams   *container
	clients   *clients
	reads     journal // of the plain group
	// surplus is each application's count minus the number of records, at the last check. All three
	// process a record at least once, so a crash may change it.
	surplus map[string][partitions]int
}

func startCounters(d *day) *counters {
	d.createTopic(clicks, -1, nil)
	d.createTopic("counts", -1, nil)
	d.createTopic(tableTopic, -1, map[string]*string{"cleanup.policy": new("compact")})
	d.createGroup("plain", clicks)
	d.write(clicks, firstClicks)
	classes := d.t.TempDir()
	c := &counters{classpath: lane.KafkaJars(d.t, "ecosystem-"+kafkaVersion) + "/*:" + classes}
	d.must(d.command(lane.Program(d.t, "javac"), "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", c.classpath, "-d", classes, "testdata/Shop.java"))
	return c.startAt(d)
}

// startAt starts other instances of the applications, without local state.
func (c *counters) startAt(d *day) *counters {
	next := &counters{classpath: c.classpath, clients: newClients(d.t), reads: journal{records: c.reads.all()}, surplus: c.surplus}
	next.streams = d.create(fmt.Sprint(d.prefix, "streams-", len(d.containers)), func(jvm *container) []string {
		return java(jvm, c.classpath, "Shop", d.bootstrap())
	}, nil)
	start(next.streams)
	consumeWithSarama(d, next.clients, "plain", clicks, &next.reads)
	startTableProcessor(d, next.clients)
	return next
}

// stop lets the applications commit. Streams stays a member of its group until its session expires.
func (c *counters) stop(d *day) {
	c.streams.signal(syscall.SIGTERM)
	c.clients.stop()
	d.await("Streams to stop", func() error {
		select {
		case <-c.streams.gone:
			return nil
		default:
			return errors.New("it is running")
		}
	})
}

// check allows any count, since a chore may come before an application's first commit.
func (c *counters) check(d *day) { c.checkWithin(d, math.MaxInt) }

// checkResumed also requires that the applications have kept their state and recent offsets.
func (c *counters) checkResumed(d *day) { c.checkWithin(d, firstClicks/5) }

// checkExact also requires that no record was skipped or repeated since the last check.
func (c *counters) checkExact(d *day) { c.checkWithin(d, 0) }

func (c *counters) checkWithin(d *day, tolerance int) {
	log, before := d.readIntact(clicks, d.write(clicks, someClicks)), c.surplus
	c.surplus = map[string][partitions]int{}
	for name, results := range map[string]func() (tallies, error){
		"Streams":             func() (tallies, error) { return d.readTable("counts") },
		"the table processor": func() (tallies, error) { return d.readTable(tableTopic) },
		"the plain group":     func() (tallies, error) { return c.plainTallies(), log.consumed(c.reads.all()) },
	} {
		var surplus [partitions]int
		d.await(name+" to count", func() error {
			table, err := results()
			for p, records := range log {
				if last := records[len(records)-1].Number; err == nil && table[p].last != last {
					err = fmt.Errorf("its last click of partition %d is %d, not %d", p, table[p].last, last)
				}
				surplus[p] = table[p].count - len(records)
			}
			return err
		})
		if c.surplus[name] = surplus; surplus != before[name] {
			d.t.Logf("%s: the surplus of %s changed from %v to %v", d.chore, name, before[name], surplus)
		}
		for p := range surplus {
			if change := surplus[p] - before[name][p]; max(change, -change) > tolerance {
				d.expect(fmt.Errorf("%s has miscounted partition %d by %+d", name, p, change))
			}
		}
	}
}

func (c *counters) plainTallies() (table tallies) {
	for _, r := range c.reads.all() {
		table[r.Partition] = tally{table[r.Partition].count + 1, r.Number}
	}
	return table
}
