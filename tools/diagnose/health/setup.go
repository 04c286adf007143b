package health

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// This file has the faults that keep clients from brokers that run and replicate well.

func eachSetup(s *cluster.Snapshot, visit func(id int32, setup extension.Setup)) {
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		if l := s.Liveness[id]; l.Broker == nil || *l.Broker == id {
			visit(id, l.Setup)
		}
	}
}

// wrongAddress returns the evidence that a broker runs, but not at its advertised address, or "".
func (w livenessReports) wrongAddress(id int32) string {
	l, err := w.s.Liveness[id], w.s.Silent[id]
	_, unresolved := errors.AsType[*net.DNSError](err)
	switch {
	case l != nil && l.Broker != nil && *l.Broker != id:
		return fmt.Sprintf("broker %d responds there, so clients get NOT_LEADER_OR_FOLLOWER", *l.Broker)
	case l != nil && l.Setup.OnlyAt != "":
		return "it responds at " + l.Setup.OnlyAt + " and not there, so clients on this machine fail after their bootstrap"
	// A broken network mostly drops packets, and in both directions.
	case l == nil && len(w.reports[id].UnheardBy) > 0 && len(w.reports[id].Silent) == 0 &&
		(unresolved || errors.Is(err, syscall.ECONNREFUSED)):
		return "neither this tool nor the other brokers can connect there (" + cluster.Explain(err) + "), although it runs and reaches them"
	}
	return ""
}

func (w livenessReports) wrongAddresses() (found []finding.Finding) {
	addresses := map[int32]string{}
	eachSetup(w.s, func(id int32, setup extension.Setup) { addresses[id] = setup.Advertised[setup.Listener] })
	for _, b := range w.s.Brokers {
		addresses[b.ID] = b.Address()
	}
	for _, id := range slices.Sorted(maps.Keys(addresses)) {
		evidence := w.wrongAddress(id)
		if evidence == "" {
			continue
		}
		f := finding.Finding{Rule: "advertised_address_wrong", Summary: fmt.Sprintf("broker %d advertises %s, but %s", id, addresses[id], evidence),
			Partitions: partitionsWith(w.s, func(p cluster.Partition) bool { return p.Leader == id })}
		f.Add(brokerText(id), append(finding.Brokers(id), partitionSubjects(f.Partitions)...)...)
		if len(w.s.Views) == 0 { // nothing else could be checked
			f.About = append(f.About, finding.Cluster())
		}
		found = append(found, f)
	}
	return found
}

func expired(s *cluster.Snapshot, c extension.Certificate) bool {
	return c.UntilMs < s.Taken.UnixMilli()
}

func certificateFindings(s *cluster.Snapshot) (found []finding.Finding) {
	eachSetup(s, func(id int32, setup extension.Setup) {
		for _, c := range setup.Certificates {
			if c.RefusedStore != "" {
				found = append(found, finding.Finding{Rule: "tls_store_refused", Subjects: []string{brokerText(id)}, About: finding.Brokers(id), Listener: c.Listener,
					Summary: fmt.Sprintf("broker %d has refused the changed key store or trust store of listener %s, and uses the previous ones until it restarts: %s",
						id, c.Listener, c.RefusedStore)})
			}
			until := time.UnixMilli(c.UntilMs).UTC()
			f := finding.Finding{Rule: "certificate_expiring", Subjects: []string{brokerText(id)}, About: finding.Brokers(id), Listener: c.Listener}
			state := "expires in " + phrase.Span(until.Sub(s.Taken))
			if expired(s, c) {
				f.Rule, state = "certificate_expired", "has expired, so new TLS connections fail"
			}
			f.Summary = fmt.Sprintf("the certificate of listener %s of broker %d %s (%s, valid until %s UTC)", c.Listener, id, state, c.Subject, until.Format(time.DateTime))
			if c.Due(s.Taken) {
				found = append(found, f)
			}
		}
	})
	return found
}

func (d doctor) certificateRemedy(f *finding.Finding) {
	key := "listener.name." + strings.ToLower(f.Listener) + ".ssl.keystore.location=FILE"
	f.Advice += ", as with " + inAdvice(d.command("config set", "broker", fmt.Sprint(f.About[0].Broker), key))
}

// expectedBrokers counts the brokers that are registered, have replicas, or are restarting.
func expectedBrokers(s *cluster.Snapshot) int {
	ids := map[int32]bool{}
	add := func(list ...int32) {
		for _, id := range list {
			ids[id] = true
		}
	}
	for _, b := range s.Brokers {
		if add(b.ID); s.Liveness[b.ID] != nil {
			add(s.Liveness[b.ID].Restarting...)
		}
	}
	doctor{s: s}.eachPartition(func(_ cluster.Topic, p cluster.Partition, _ plan.Partition) { add(p.Replicas...) })
	return len(ids)
}

// coordinatorFindings reports the internal topics that need more brokers than the cluster has: those
// that a client waits for, or else the offsets topic, which nearly every cluster will need.
func coordinatorFindings(s *cluster.Snapshot, wanted bool) (found []finding.Finding) {
	topics := map[string]extension.InternalTopic{}
	eachSetup(s, func(_ int32, setup extension.Setup) {
		for _, t := range setup.Uncreatable {
			if _, exists := topicNamed(s, t.Topic); !exists && !topics[t.Topic].Wanted {
				topics[t.Topic] = t
			}
		}
	})
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t, forGroups := topics[name], name == cluster.GroupOffsetsTopic
		if t.Wanted != wanted || !wanted && !forGroups || len(s.Brokers) == 0 || t.Factor <= expectedBrokers(s) {
			continue
		}
		internal := topicref.Lookup(name)
		if internal.Owner != topicref.Coordinator { // a later release's topic
			continue
		}
		f := aboutCluster("coordinator_cannot_start", fmt.Sprintf("no %s can start (COORDINATOR_NOT_AVAILABLE): %s cannot be created with %s=%d and %s",
			internal.User, name, internal.FactorConfig, t.Factor, phrase.Count(len(s.Brokers), "broker")))
		if !wanted || !forGroups {
			f.Severity = finding.Warning
		}
		found = append(found, f)
	}
	return found
}

func wrongTopicIDs(s *cluster.Snapshot) map[string]map[int32][]extension.TopicIDMismatch {
	byTopic := map[string]map[int32][]extension.TopicIDMismatch{}
	eachSetup(s, func(id int32, setup extension.Setup) {
		for _, m := range setup.WrongIDs {
			if byTopic[m.Topic] == nil {
				byTopic[m.Topic] = map[int32][]extension.TopicIDMismatch{}
			}
			byTopic[m.Topic][id] = append(byTopic[m.Topic][id], m)
		}
	})
	return byTopic
}

func topicIDFindings(s *cluster.Snapshot) (found []finding.Finding) {
	byTopic := wrongTopicIDs(s)
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		brokers := slices.Sorted(maps.Keys(byTopic[topic]))
		f := finding.Finding{Rule: "topic_id_mismatch", Cause: finding.Brokers(brokers...)}
		var inLogs []string
		for _, id := range brokers {
			for _, m := range byTopic[topic][id] {
				f.Add(brokerText(id)+":"+m.Dir, finding.Partition(topic, m.Partition))
				inLogs = append(inLogs, m.InLog)
			}
		}
		slices.Sort(inLogs)
		f.Summary = fmt.Sprintf("topic %s has id %s in ZooKeeper, but %s in %s of %s: these replicas serve no produce or fetch requests",
			topic, byTopic[topic][brokers[0]][0].InZooKeeper, phrase.FirstFew(slices.Compact(inLogs), 3), phrase.Count(len(f.Subjects), "log"), phrase.Brokers(brokers))
		found = append(found, f)
	}
	return found
}

// topicIDRemedy offers the easier remedy where the topic's id is known to name no remote segments.
func (d doctor) topicIDRemedy(f *finding.Finding) {
	t, _ := topicNamed(d.s, f.About[0].Topic)
	f.Advice = strings.ReplaceAll(f.Advice, "TOPIC", f.About[0].Topic)
	if t.Settings["remote.storage.enable"] == "false" {
		f.Advice = "stop each of these brokers in turn. If it is the same topic, as after a tool from before Kafka 2.8 has rewritten its znode, " +
			"remove partition.metadata from these directories; otherwise move the directories out of log.dirs. Then start the broker"
	}
}
