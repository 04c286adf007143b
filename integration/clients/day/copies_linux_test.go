package day

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
)

const (
	// shortLived is a topic whose records expire during a stall of the link.
	shortLived = "metrics"
	// pointInterval is the default time between a backup's restore points.
	pointInterval = time.Minute
)

// copies is the second site, west. It has a standby cluster that mirrors all topics of east, and
// the writer of east's backup. Both use the link, and have their default configs.
type copies struct {
	east, west *project
	westIsOld  bool // it still runs the day's first image
	writer     *container
	folder     string // has the mirrors' files and the backup
	turn       int    // the number of chores so far
	backupOK   time.Time
	// pointsAtStart is how many points were logged when the writer was last started.
	pointsAtStart int
	writerIsNew   bool // it had stored none since when the chore began
}

// incidents happen to the copies, one before each chore. A stall lasts until the chore has ended.
var incidents = []struct {
	name  string
	cause func(*day, *copies)
}{
	{"nothing happens", func(*day, *copies) {}},
	{"the link stalls", stallLink},
	{"the backup writer restarts", func(_ *day, c *copies) { stop(c.writer); c.startWriter() }},
	{"the standby has a rolling restart", func(d *day, c *copies) { rollingRestart(d.at(c.west)) }},
	{"the link stalls", stallLink},
	{"a broker of the standby is killed", func(d *day, c *copies) { chores["kill-broker"](d.at(c.west)) }},
	{"the backup writer is killed", func(_ *day, c *copies) { kill(c.writer); c.startWriter() }},
}

func stallLink(_ *day, c *copies) { c.east.link.stalled.Store(true) }

func startCopies(d *day) *copies {
	d.createTopic(shortLived, -1, map[string]*string{"retention.ms": new("10000"), "segment.ms": new("5000")})
	d.write(shortLived, someClicks)
	c := &copies{east: d.project, westIsOld: d.sharesFirst, backupOK: time.Now()}
	westImage := d.nextImage
	if c.westIsOld {
		westImage = d.firstImage
	}
	c.west = newProject(newMachine(d.t), "west-", westImage)
	c.folder = c.west.newVolume()
	c.west.enableShareGroups()
	c.west.up()
	d.at(c.west).awaitFullISRs()
	c.follow(d, "set_up")
	c.writer = c.west.create("backup", func(*container) []string {
		// Two topics lose records on purpose, which a backup would rightly report for days.
		return []string{cluster.Binary(d.t), "backup", "run", c.store(), "--bootstrap-server", c.east.linkBootstrap(),
			"--exclude-topic", truncatedTopic, "--exclude-topic", emptiedTopic}
	}, nil)
	start(c.writer)
	return c
}

func (c *copies) startWriter() {
	c.pointsAtStart = c.loggedPoints()
	start(c.writer)
}

func (c *copies) loggedPoints() int {
	log, err := os.ReadFile(filepath.Join(c.writer.logs, c.writer.name+".log"))
	require.NoError(c.writer.t, err)
	return strings.Count(string(log), "Stored restore point")
}

func (c *copies) store() string { return filepath.Join(c.folder, "backup") }

// follow runs a procedure of the runbook. No command of it is repeated.
func (c *copies) follow(d *day, procedure string) {
	d.t.Helper()
	began := time.Now()
	out, err := d.output("env", "BARNABAS="+cluster.Binary(d.t), "EAST="+c.east.bootstrap(), "LINK="+c.east.linkBootstrap(),
		"WEST="+c.west.bootstrap(), "BACKUP="+c.store(), "sh", "testdata/runbook.sh", c.folder, procedure)
	d.must(errors.Join(err, os.WriteFile(filepath.Join(d.logs, procedure+".log"), out, 0o644)))
	d.t.Logf("%-17s at %s took %3.0f s", procedure, began.Format(time.TimeOnly), time.Since(began).Seconds())
}

func (c *copies) beforeChore(d *day) {
	incident := incidents[c.turn%len(incidents)]
	d.t.Logf("%s: before it, %s", d.chore, incident.name)
	incident.cause(d, c)
	c.writerIsNew = c.loggedPoints() == c.pointsAtStart
	d.write(shortLived, someClicks)

	c.turn++
	d.createTopic(jobTopic(c.turn), -1, nil)
	d.write(jobTopic(c.turn), someClicks)
	d.deleteTopic(jobTopic(c.turn - 1))
}

// jobTopic names a topic that exists for one chore. Later chores use the names again.
func jobTopic(turn int) string { return fmt.Sprint("job-", turn%5) }

func (d *day) deleteTopic(name string) {
	d.await("the deletion of "+name, func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			if _, err := kadm.NewClient(client).DeleteTopic(ctx, name); !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return err
			}
			return nil
		})
	})
}

func (c *copies) afterChore(d *day) {
	c.east.link.stalled.Store(false)
	c.checkMirror(d, d.at(c.west))
	// Only the next restore point can end a backup's alarm, so the chores go on for that long.
	if err := c.backupStatus(d); err != nil {
		d.t.Logf("%s: at first, %v", d.chore, err)
		if time.Since(c.backupOK) > 3*pointInterval {
			c.awaitBackup(d)
		}
	}
	// A writer that cannot reach the cluster at its start exits, and the restart policy starts it again.
	if c.writerIsNew {
		c.writer.forgetExits()
	}
	d.expect(errors.Join(c.west.takeExits()...))
}

// checkMirror waits until the standby has the source's records, and raises no alarm.
func (c *copies) checkMirror(source, standby *day) {
	for _, topic := range []string{clicks, "orders", twoReplicas, jobTopic(c.turn)} {
		log := source.read(topic, nil)
		standby.await("the copy of "+topic, func() error { return log.consumed(standby.read(topic, nil).records()) })
	}
	standby.awaitFullISRs()
	standby.await("the standby's alarms to end", func() error {
		return errors.Join(standby.barnabas("mirror", "status"), standby.barnabas("health"))
	})
}

func (c *copies) awaitBackup(d *day) {
	d.await("the backup's alarms to end", func() error { return c.backupStatus(d) })
}

// backupStatus lowers the age limit, since a stuck writer would pass for most of a short day.
func (c *copies) backupStatus(d *day) error {
	err := d.barnabas("backup", "status", c.store(), "--max-age", (3 * pointInterval).String())
	if err == nil {
		c.backupOK = time.Now()
	}
	return err
}

// stallUntilRecordsAreGone stalls the link until Streams' purging and retention have both deleted
// records that neither copy has.
func (c *copies) stallUntilRecordsAreGone(d *day) {
	stallLink(d, c)
	topics := append([]string{shortLived}, purgedTopics...)
	var ends kadm.ListedOffsets
	d.await("the end offsets", func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) (err error) {
			ends, err = kadm.NewClient(client).ListEndOffsets(ctx, topics...)
			return errors.Join(err, ends.Error())
		})
	})
	d.write(shortLived, someClicks)
	d.await("purging and retention", func() error {
		return d.withClient(func(ctx context.Context, client *kgo.Client) error {
			starts, err := kadm.NewClient(client).ListStartOffsets(ctx, topics...)
			for _, topic := range topics {
				if first, end := starts[topic][0].Offset, ends[topic][0].Offset; first <= end {
					return errors.Join(err, fmt.Errorf("%s-0 starts at offset %d, and the copies may end at %d", topic, first, end))
				}
			}
			return err
		})
	})
	c.afterChore(d)
}
