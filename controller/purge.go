package controller

import (
	"barnabas/internal/undelete"
)

// This file erases a deleted topic before its time is over.

func (c *Core) beginPurge(u *undeletion) (refused undelete.Result, _ error) {
	purged := *u.record.Record
	purged.UntilMs = 0
	if refused, err := c.writeRecord(u, &purged); err != nil || refused.Code != 0 {
		return refused, err
	}
	c.logf(LogInfo, "Purging deleted topic %s (id %s)", u.Topic, u.TopicID)
	c.beginAttempt(u, phasePurge)
	for _, id := range sortedKeys(u.brokers) {
		c.sendStep(u, id, undelete.Step{Purge: true})
	}
	return refused, nil
}

func (c *Core) endPurge(u *undeletion) error {
	if left := distinct(append(u.record.replicasOutside(sortedKeys(u.brokers)), u.silentBrokers()...)); len(left) > 0 {
		u.result.Incomplete = append(u.result.Incomplete, "brokers that did not respond delete their logs later: "+joinIDs(left))
	}
	if u.failure != "" {
		u.result.Incomplete = append(u.result.Incomplete, u.failure)
	}
	c.endCommand(u, u.result)
	return c.expireDeletedTopics()
}
