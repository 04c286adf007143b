package day

import (
	"bytes"
	"errors"

	"barnabas/integration/cluster"
)

// changeSites ends the day. The counters move to each copy in turn, and start as soon as the
// runbook's commands have returned.
func changeSites(d *day, s *shop, apps *counters) {
	c := d.copies
	d.chore = "the long stall"
	c.stallUntilRecordsAreGone(d)
	d.chore = "the drill"
	c.drill(d, apps)
	d.chore = "the failover"
	c.loseEast(d, s, apps)
	apps = c.failOver(d.at(c.west), apps)
	d.chore = "the failback"
	c.failBack(d, apps)
	d.chore = "the promotion"
	apps = c.promoteEast(d, apps)
	d.chore = "the restore"
	c.restore(d, apps)
	d.expect(errors.Join(append(c.east.takeExits(), c.west.takeExits()...)...))
}

// drill runs a second set of the applications in west, while the first goes on in east. Both write
// other records at the same offsets, and west must have east's afterwards.
func (c *copies) drill(east *day, apps *counters) {
	west := east.at(c.west)
	c.follow(east, "begin_drill")
	trial := apps.startAt(west)
	trial.checkResumed(west)
	trial.stop(west)
	apps.check(east)
	c.follow(east, "end_drill")
	apps.checkExact(east)
	c.checkMirror(east, west)
	c.awaitBackup(east)
}

// loseEast kills east and its clients, after they have processed records that west lacks.
func (c *copies) loseEast(east *day, s *shop, apps *counters) {
	stallLink(east, c)
	apps.check(east)
	kill(apps.streams, s.librdkafka)
	if east.queue != nil {
		kill(east.queue.librdkafka)
		east.queue.readDeadLetters(east)
	}
	east.clients.stop()
	apps.clients.stop()
	kill(east.servers()...)
}

func (c *copies) failOver(west *day, apps *counters) *counters {
	c.follow(west, "fail_over")
	apps = apps.startAt(west)
	west.queue.resumeAt(west)
	apps.checkResumed(west)
	west.await("west's alarms to end", func() error { return west.barnabas("health") })
	return apps
}

func (c *copies) failBack(east *day, apps *counters) {
	west := east.at(c.west)
	east.link.stalled.Store(false)
	east.boot()
	east.up()
	east.awaitFullISRs()
	c.follow(east, "fail_back")
	// A write may have reached only some replicas. The next step must not hide a certain loss.
	if report, err := east.output(cluster.Binary(east.t), "health", "-o", "json"); bytes.Contains(report, []byte(`"data_loss"`)) {
		east.must(err)
	}
	c.follow(east, "after_power_cut")
	apps.checkExact(west)
	c.checkMirror(west, east)
	c.awaitBackup(east)
}

// promoteEast leaves unread records in west, so that an offset that is too high shows too.
func (c *copies) promoteEast(east *day, apps *counters) *counters {
	west := east.at(c.west)
	apps.stop(west)
	unread := west.write(clicks, someClicks)
	c.follow(east, "promote_east")
	apps = apps.startAt(east)
	apps.checkExact(east)
	east.readIntact(clicks, unread)
	c.checkMirror(east, west)
	east.await("east's alarms to end", func() error { return east.barnabas("health") })
	return apps
}

// restore replaces east with an empty cluster. The backup is the one that has run all day.
func (c *copies) restore(east *day, apps *counters) {
	apps.stop(east)
	logs := map[string]topicLog{clicks: east.read(clicks, east.write(clicks, someClicks))}
	for _, topic := range []string{"orders", "payments", "paid", twoReplicas, threeReplicas, jobTopic(c.turn)} {
		logs[topic] = east.read(topic, nil)
	}
	stop(c.writer)
	c.follow(east, "last_backup")
	kill(append(c.west.servers(), east.servers()...)...)
	for _, server := range east.servers() {
		server.volume = east.newVolume()
	}
	east.up()
	east.awaitFullISRs()
	c.follow(east, "restore")
	apps = apps.startAt(east)
	east.queue.resumeAt(east)
	apps.checkExact(east)
	for topic, log := range logs {
		east.readIntact(topic, log.records())
	}
	east.await("the new cluster's alarms to end", func() error { return east.barnabas("health") })
	apps.stop(east)
}
