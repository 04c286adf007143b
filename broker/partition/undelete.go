package partition

import (
	"errors"
	"fmt"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/undelete"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// A broker's part in undeleting a topic. The controller decides; see controller/internal/undeletion.

// disposal returns what a StopReplica request does with the log of a replica that it deletes.
func (m *Manager) disposal(tp topicref.TopicPartition, topicDeleted bool, keep undelete.Keep) func(topicref.TopicPartition) error {
	if !topicDeleted && keep.ForMs <= 0 {
		return m.logs.DeleteMoved
	}
	if log := m.logs.Get(tp); keep.ForMs <= 0 || log == nil || log.TopicID() != keep.TopicID {
		return m.logs.Delete
	}
	sound := m.isSound(tp) && !keep.Doubted
	return func(tp topicref.TopicPartition) error { return m.logs.Keep(tp, keep.Deletion, keep.ForMs, sound) }
}

// isSound reports whether nothing suggests that a log has lost records.
func (m *Manager) isSound(tp topicref.TopicPartition) bool {
	log := m.logs.Get(tp)
	m.doubtState.mu.Lock()
	doubt := m.doubtState.doubts.byPartition[tp]
	m.doubtState.mu.Unlock()
	return doubt == logreport.None && !log.LacksCommitted() && !log.NeedsRepair()
}

// Undelete carries out the part of a step that concerns logs. req is the request that has the step.
// The error rejects that request, as in StopReplicas.
func (m *Manager) Undelete(req StopReplicas, step *undelete.Step) (report undelete.Report, _ error) {
	m.requests.Lock()
	defer m.requests.Unlock()
	if err := m.checkEpochs(req.ControllerID, req.ControllerEpoch, req.BrokerEpoch, "StopReplica"); err != nil {
		return report, err
	}
	var err error
	if step.Purge {
		err = m.logs.EraseKept(step.TopicID)
	}
	if len(step.Restore) > 0 {
		report.Logs, err = m.restoreLogs(step)
	}
	for _, markers := range step.Markers {
		err = errors.Join(err, m.endOpenTransactions(step, markers))
	}
	if err != nil {
		report.Error = err.Error()
	}
	return report, nil
}

func (m *Manager) restoreLogs(step *undelete.Step) (logs []undelete.Log, err error) {
	id := step.TopicID
	var absent []int32
	for _, partition := range step.Restore {
		tp := topicref.TopicPartition{Topic: step.Topic, Partition: partition}
		m.awaitDelayed(tp)
		switch log := m.logs.Get(tp); {
		case log == nil:
			absent = append(absent, partition)
		case log.TopicID() != id:
			absent, err = append(absent, partition), errors.Join(err, m.markStray(tp))
		case log.Err() == nil: // of an earlier attempt, or the broker has missed the deletion
			sound := m.isSound(tp)
			m.fetchers.Remove([]topicref.TopicPartition{tp})
			m.requests.strayLogs = append(m.requests.strayLogs, Role{TP: tp, Stopped: true})
			err = errors.Join(err, m.removeReplica(tp, func(topicref.TopicPartition) error { return log.MarkRestored(sound) }))
		}
	}
	if m.notifyStrayLogs(); err != nil {
		return nil, err
	}
	if err := m.logs.Restore(id, step.Deletion, step.Topic, absent); err != nil {
		return nil, err
	}
	for _, partition := range step.Restore {
		m.requests.progress.Add(1)
		if log := m.logs.Get(topicref.TopicPartition{Topic: step.Topic, Partition: partition}); log != nil && log.Err() == nil {
			logs = append(logs, describeRestored(log))
		}
	}
	// The doubt outlasts a restart, and makes the controller compare the logs if this one is to lead.
	m.updateAndSaveDoubts(func(d *lossDoubts) {
		for _, l := range logs {
			if tp := (topicref.TopicPartition{Topic: step.Topic, Partition: l.Partition}); l.Whole {
				d.drop(tp)
			} else {
				d.raise(tp, logreport.Suspect)
			}
		}
	})
	return logs, nil
}

func describeRestored(log *commitlog.Log) undelete.Log {
	kept, whole := log.Restored()
	out := undelete.Log{Partition: kept.Partition, Start: new(log.StartOffset()), End: log.EndOffset(), HighWatermark: kept.HighWatermark, Whole: whole}
	for _, e := range describeLog(log, logreport.None).Epochs {
		out.Epochs = append(out.Epochs, undelete.Epoch(e))
	}
	for s := range log.Producers() {
		if s.TxnStartOffset >= 0 {
			out.Open = append(out.Open, s.ProducerID)
		}
	}
	return out
}

// endOpenTransactions appends the markers that the coordinators have left out or would never send.
// The log has no role yet, and is going to lead.
func (m *Manager) endOpenTransactions(step *undelete.Step, markers undelete.Markers) error {
	tp := topicref.TopicPartition{Topic: step.Topic, Partition: markers.Partition}
	log := m.logs.Get(tp)
	if log == nil || log.TopicID() != step.TopicID || m.Hosts(tp) {
		return fmt.Errorf("%s has no restored log", tp)
	}
	var batches []byte
	offset, now := log.EndOffset(), m.cfg.Now().UnixMilli()
	add := func(b record.Batch) {
		b.SetBaseOffset(offset)
		b.SetPartitionLeaderEpoch(markers.LeaderEpoch)
		batches, offset = append(batches, b...), offset+1
	}
	for s := range log.Producers() {
		commit, listed := markers.Commit[s.ProducerID]
		if !listed || s.TxnStartOffset < 0 {
			continue
		}
		marker := record.EndTxnMarker{Type: record.Abort, CoordinatorEpoch: max(s.CoordinatorEpoch, 0)}
		if commit {
			marker.Type = record.Commit
		}
		add(record.NewEndTxnBatch(marker, s.ProducerID, s.Epoch, now))
	}
	if markers.ResetProducers {
		add(record.NewProducerReset(now, offset-log.StartOffset()))
	}
	if len(batches) > 0 {
		if _, err := log.AppendAsFollower(batches); err != nil {
			return err
		}
	}
	return log.Flush()
}
