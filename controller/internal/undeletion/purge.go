package undeletion

import (
	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/undelete"
)

// This file erases a deleted topic before its time is over.

func (m *Machine) beginPurge(u *run) (refused undelete.Result, _ error) {
	purged := *u.record.Record
	purged.UntilMs = 0
	if refused, err := m.writeRecord(u, &purged); err != nil || refused.Code != 0 {
		return refused, err
	}
	m.cfg.Infof("Purging deleted topic %s (id %s)", u.Topic, u.TopicID)
	m.beginAttempt(u, phasePurge)
	for _, id := range lists.SortedKeys(u.brokers) {
		m.sendStep(u, id, undelete.Step{Purge: true})
	}
	return refused, nil
}

func (m *Machine) endPurge(u *run) error {
	if left := lists.Distinct(append(u.record.replicasOutside(lists.SortedKeys(u.brokers)), u.silentBrokers()...)); len(left) > 0 {
		u.result.Incomplete = append(u.result.Incomplete, "brokers that did not respond delete their logs later: "+lists.Join(left))
	}
	if u.failure != "" {
		u.result.Incomplete = append(u.result.Incomplete, u.failure)
	}
	m.endCommand(u, u.result)
	return m.Expire()
}
