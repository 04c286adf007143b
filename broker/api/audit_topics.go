package api

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate/admin/audit"
)

func topicResource(name string) audit.Resource { return audit.Resource{Kind: audit.Topic, Name: name} }

var clusterResource = audit.Resource{Kind: audit.Cluster}

func auditCreateTopics(a *auditedCall, req *kmsg.CreateTopicsRequest) func(*kmsg.CreateTopicsResponse) {
	a.dryRun = req.ValidateOnly
	return func(resp *kmsg.CreateTopicsResponse) {
		for i, t := range req.Topics {
			requested := []string{audit.Set("partitions", audit.Text(t.NumPartitions)), audit.Set("replication.factor", audit.Text(t.ReplicationFactor))}
			for _, c := range t.Configs {
				requested = append(requested, requestedConfig(audit.Topic, c.Name, c.Value))
			}
			code := resp.Topics[i].ErrorCode
			if _, created := a.notes[topicResource(t.Topic)]; created {
				code = 0 // also if the response did not wait for the leaders
			}
			a.addNoted(topicResource(t.Topic), code, requested)
		}
	}
}

// auditAutoCreation logs the topics that a Metadata request creates. Refusals are left out, since
// a client asks for a missing topic several times a second.
func (d *Dispatcher) auditAutoCreation(c *call, names []string) {
	if d.deps.Audit == nil {
		return
	}
	a := d.newAuditedCall(c, "AutoCreateTopics")
	a.addOutcomes = func(kmsg.Response) {
		for _, name := range names {
			if changes, created := a.notes[topicResource(name)]; created {
				a.add(topicResource(name), 0, changes...)
			}
		}
	}
	c.audited = a
}

func (a *auditedCall) partitionsBefore(topic string) audit.Value {
	if t := a.before.Topic(topic); t != nil {
		return audit.Text(len(t.Partitions))
	}
	return audit.Unknown
}

func auditDeleteTopics(a *auditedCall, _ *kmsg.DeleteTopicsRequest) func(*kmsg.DeleteTopicsResponse) {
	return func(resp *kmsg.DeleteTopicsResponse) {
		for _, row := range resp.Topics {
			t := a.before.TopicByID(row.TopicID)
			if row.Topic != nil {
				t = a.before.Topic(*row.Topic)
			}
			if t == nil {
				a.add(topicResource(cmp.Or(stringOrEmpty(row.Topic), topicref.TopicID(row.TopicID).String())), row.ErrorCode)
				continue
			}
			a.add(topicResource(t.Name), row.ErrorCode,
				audit.Change("partitions", audit.Text(len(t.Partitions)), audit.None), audit.Set("topic.id", audit.Text(t.ID)))
		}
	}
}

func auditCreatePartitions(a *auditedCall, req *kmsg.CreatePartitionsRequest) func(*kmsg.CreatePartitionsResponse) {
	a.dryRun = req.ValidateOnly
	counts := map[string]int32{}
	for _, t := range req.Topics {
		counts[t.Topic] = t.Count
	}
	return func(resp *kmsg.CreatePartitionsResponse) {
		for _, t := range resp.Topics {
			a.add(topicResource(t.Topic), t.ErrorCode, audit.Change("partitions", a.partitionsBefore(t.Topic), audit.Text(counts[t.Topic])))
		}
	}
}

// ofLog reads a value of a local replica's log.
func ofLog[T any](a *auditedCall, topic string, id int32, read func(*commitlog.Log) T) audit.Value {
	if p := a.d.deps.Replicas.Partition(topic, id); p != nil {
		if log := p.Log(); log != nil {
			return audit.Text(read(log))
		}
	}
	return audit.Unknown
}

func auditDeleteRecords(a *auditedCall, req *kmsg.DeleteRecordsRequest) func(*kmsg.DeleteRecordsResponse) {
	old, requested := map[string]audit.Value{}, map[string]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			name := audit.Partition(t.Topic, p.Partition)
			old[name], requested[name] = ofLog(a, t.Topic, p.Partition, (*commitlog.Log).StartOffset), p.Offset
		}
	}
	return func(resp *kmsg.DeleteRecordsResponse) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				name, start := audit.Partition(t.Topic, p.Partition), p.LowWatermark
				if p.ErrorCode != 0 {
					start = requested[name]
				}
				a.add(topicResource(t.Topic), p.ErrorCode, audit.Change(name, old[name], audit.Text(start)))
			}
		}
	}
}

func auditAlterReplicaLogDirs(a *auditedCall, req *kmsg.AlterReplicaLogDirsRequest) func(*kmsg.AlterReplicaLogDirsResponse) {
	changes := map[string]string{}
	for _, c := range logDirChanges(req) {
		name := audit.Partition(c.TP.Topic, c.TP.Partition)
		changes[name] = audit.Change(name, ofLog(a, c.TP.Topic, c.TP.Partition, (*commitlog.Log).ParentDir), audit.Text(c.Dir))
	}
	return func(resp *kmsg.AlterReplicaLogDirsResponse) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				a.add(topicResource(t.Topic), p.ErrorCode, changes[audit.Partition(t.Topic, p.Partition)])
			}
		}
	}
}

func auditElectLeaders(a *auditedCall, req *kmsg.ElectLeadersRequest) func(*kmsg.ElectLeadersResponse) {
	if req.ElectionType == uncleanElection {
		a.common.Operation = "ElectLeadersUnclean"
	}
	leader := func(p *metadata.Partition) audit.Value {
		if p == nil || p.Leader < 0 {
			return audit.None
		}
		return audit.Text(p.Leader)
	}
	return func(resp *kmsg.ElectLeadersResponse) {
		if len(resp.Topics) == 0 && resp.ErrorCode != 0 {
			a.add(clusterResource, resp.ErrorCode)
		}
		after := a.d.deps.Metadata.Load()
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				a.add(topicResource(t.Topic), cmp.Or(resp.ErrorCode, p.ErrorCode), audit.Change(audit.Partition(t.Topic, p.Partition),
					leader(a.before.Partition(t.Topic, p.Partition)), leader(after.Partition(t.Topic, p.Partition))))
			}
		}
	}
}

func auditReassignments(a *auditedCall, req *kmsg.AlterPartitionAssignmentsRequest) func(*kmsg.AlterPartitionAssignmentsResponse) {
	a.common.Operation = "AlterPartitionReassignments" // Kafka's name of the API
	return func(resp *kmsg.AlterPartitionAssignmentsResponse) {
		codes := map[string]int16{}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				codes[audit.Partition(t.Topic, p.Partition)] = p.ErrorCode
			}
		}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				name, from, to := audit.Partition(t.Topic, p.Partition), audit.None, audit.List(p.Replicas)
				if known := a.before.Partition(t.Topic, p.Partition); known != nil {
					from = audit.List(known.Replicas)
				}
				if p.Replicas == nil {
					to = "(cancelled)"
				}
				a.add(topicResource(t.Topic), cmp.Or(resp.ErrorCode, codes[name]), audit.Change(name, from, to))
			}
		}
	}
}

// isAbortByTool tells the abort of a hanging transaction (KIP-664) from a coordinator's markers by
// the client id, which is a broker id for Barnabas and broker-N-txn-marker-sender for Kafka.
func isAbortByTool(_ *Dispatcher, c *call, req *kmsg.WriteTxnMarkersRequest) bool {
	aborts := slices.ContainsFunc(req.Markers, func(m kmsg.WriteTxnMarkersRequestMarker) bool { return !m.Committed })
	if !aborts || strings.HasSuffix(c.clientID(), "-txn-marker-sender") {
		return false
	}
	_, err := strconv.Atoi(c.clientID())
	return err != nil
}

func auditWriteTxnMarkers(a *auditedCall, _ *kmsg.WriteTxnMarkersRequest) func(*kmsg.WriteTxnMarkersResponse) {
	a.common.Operation = "AbortTransaction"
	return func(resp *kmsg.WriteTxnMarkersResponse) {
		for _, m := range resp.Markers {
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					a.add(topicResource(t.Topic), p.ErrorCode, audit.Set(audit.Partition(t.Topic, p.Partition), "producer "+audit.Text(m.ProducerID)))
				}
			}
		}
	}
}
