package health

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
)

// This file reports the brokers that are near their memory limit or their connection limit. Each
// broker decides that itself, since only the broker has the history of its state.

const nearLimitRule = "broker_near_limit"

// nearLimit is a finding with the state that it blames.
type nearLimit struct {
	finding.Finding
	state  *extension.ClientState
	amount extension.StateAmount // the zero value if no kind of state is to blame
	// hostShare is how many connections one address may keep, if the amount is of connections.
	hostShare int64
}

// nearLimits returns the brokers' verdicts, including notes about large state that does not grow.
func nearLimits(s *cluster.Snapshot) (found []nearLimit) {
	const hostsPerLimit = 10
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		l := s.Liveness[id]
		// A wrong advertised address may have led to another broker.
		if l.ClientState == nil || l.Broker != nil && *l.Broker != id {
			continue
		}
		state := l.ClientState
		if use := state.Memory; use.Level != "" {
			amount := memoryAmount(s, state)
			one := nearLimit{Finding: aboutLimit(id, use.Text(amount)), state: state, hostShare: amount.Count / hostsPerLimit}
			if use.IsMuch(amount) {
				one.amount = amount
			}
			if !use.Level.Warns() {
				one.Severity = finding.Note
			}
			found = append(found, one)
		}
		if use := state.Connections; use.Level.Warns() {
			amount := state.Amount(extension.Connections)
			found = append(found, nearLimit{aboutLimit(id, use.Text(amount)), state, amount, int64(use.Limit / hostsPerLimit)})
		}
	}
	return found
}

func aboutLimit(id int32, text string) finding.Finding {
	return finding.Finding{Rule: nearLimitRule, Subjects: []string{brokerText(id)}, About: finding.Brokers(id), Summary: brokerText(id) + " " + text}
}

// memoryAmount returns the kind of state that a broker blames for its memory. A follower stores
// producer ids without meeting their clients, so their creator may be one that another broker names.
func memoryAmount(s *cluster.Snapshot, state *extension.ClientState) extension.StateAmount {
	amount := state.Amount(state.Memory.Kind)
	if amount.Kind != extension.ProducerIDs || amount.Creator != nil {
		return amount
	}
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		other := s.Liveness[id].ClientState
		if other == nil {
			continue
		}
		creator := other.Amount(extension.ProducerIDs).Creator
		if creator != nil && creator.StandsOut(amount.Count) && (amount.Creator == nil || creator.Count > amount.Creator.Count) {
			amount.Creator = creator
		}
	}
	return amount
}

// nearLimitFindings returns the warnings, without advice.
func nearLimitFindings(s *cluster.Snapshot) (found []finding.Finding) {
	for _, one := range nearLimits(s) {
		if one.Severity != finding.Note {
			found = append(found, one.Finding)
		}
	}
	return found
}

// blameConnectionLimits corrects the findings about brokers that run and have stopped accepting
// connections. Such a broker looks hung to a tool, and to a peer that has to connect again.
func blameConnectionLimits(s *cluster.Snapshot, found []finding.Finding) []finding.Finding {
	w := collectLiveness(s)
	for i, f := range found {
		if f.Rule != "broker_not_answering" && f.Rule != "link_broken" {
			continue
		}
		id := f.About[0].Broker
		full := w.published[id].ConnectionsFull
		// The report of a broker that has stopped running stays in ZooKeeper until its session ends.
		stopped := slices.ContainsFunc(found, func(other finding.Finding) bool {
			return other.Rule == "broker_silent" && other.About[0] == finding.Broker(id)
		})
		if full.Limit == 0 || stopped {
			continue
		}
		if f.Rule == "link_broken" {
			found[i].Cause = finding.Brokers(id)
			continue
		}
		found[i].Rule, found[i].Severity = nearLimitRule, finding.Critical
		found[i].Summary = fmt.Sprintf("broker %d runs, but has reached %s: new connections wait until others close", id, full.Text())
		if full.Holder != "" {
			found[i].Summary += ". The most connections belong to " + full.Holder
		}
	}
	return found
}

// limitRemedy adds the remedy to a finding of nearLimitFindings or blameConnectionLimits.
func (d doctor) limitRemedy(f finding.Finding) finding.Finding {
	for _, one := range nearLimits(d.s) {
		if one.Summary == f.Summary {
			return d.withLimitRemedy(one)
		}
	}
	// The broker accepts no connection, so no command can reach it.
	f.Advice = "restart the application that holds the connections, and make it close its clients. The broker then accepts connections " +
		"again by itself, and needs no restart. Then limit the application's address with max.connections.per.ip.overrides. " +
		"If all connections are needed, raise max.connections or the open file limit"
	return f
}

// largeStateNotes reports the state that takes much of a broker's memory and does not grow, as after
// a leak has ended or the broker has restarted.
func (d doctor) largeStateNotes() (found []finding.Finding) {
	for _, one := range nearLimits(d.s) {
		if one.Severity == finding.Note {
			f := d.withLimitRemedy(one)
			f.Advice = "nothing, if the applications need this state, which does not grow now. Otherwise " + f.Advice
			// Each remedy discards something, and no fault calls for that.
			f.Commands = nil
			found = append(found, f)
		}
	}
	return found
}

func (d doctor) withLimitRemedy(one nearLimit) finding.Finding {
	f, creator := one.Finding, one.amount.Creator
	if creator != nil {
		f.Clients = []finding.Client{{ID: creator.ID, Principal: creator.Principal, Host: creator.Host, Name: creator.Name(), Problem: "creates " + one.amount.Kind.Noun()}}
		f.Inspect = []string{d.command("client list")}
	}
	switch one.amount.Kind {
	case extension.ProducerIDs:
		d.producerIDRemedy(&f, one)
	case extension.TransactionalIDs:
		f.Advice = "give each producer instance a fixed transactional.id. To remove the unused ids, set transactional.id.expiration.ms=3600000 " +
			"and transaction.remove.expired.transaction.cleanup.interval.ms=60000 in the brokers' config files, unless they are already lower, " +
			"and restart one broker at a time. " +
			"That expires the id of every producer that has had no transaction for so long, " +
			"and such a producer then has to be restarted"
	case extension.Groups:
		d.emptyGroupRemedy(&f, creator)
	case extension.Members, extension.Sessions:
		f.Advice = "make the application close its consumers, and restart it. Its members are removed after their session.timeout.ms. " +
			"group.max.size limits the members of a group, and max.incremental.fetch.session.cache.slots limits the fetch sessions"
	case extension.Connections:
		d.connectionRemedy(&f, one)
	default:
		f.Advice = "raise the broker's memory limit, or reassign some of its partitions to other brokers"
	}
	return f
}

// The range of producer.id.expiration.ms that doctor suggests. The shortest is twice librdkafka's
// default delivery.timeout.ms, and five times the Java client's.
const (
	shortestProducerIDExpiration = 10 * time.Minute
	longestProducerIDExpiration  = time.Hour
)

// producerIDExpiration returns an expiration that keeps about a quarter of the present producer ids,
// if their creator goes on at its rate.
func producerIDExpiration(a extension.StateAmount) time.Duration {
	if a.Creator == nil {
		return longestProducerIDExpiration
	}
	seconds := min(float64(a.Count)/4/a.Creator.PerSecond(), longestProducerIDExpiration.Seconds())
	return max((time.Duration(seconds) * time.Second).Truncate(time.Minute), shortestProducerIDExpiration)
}

func (d doctor) producerIDRemedy(f *finding.Finding, one nearLimit) {
	const reuse = "make the application reuse one producer instead of creating one for each record"
	expiration := producerIDExpiration(one.amount)
	current := time.Duration(one.state.ProducerIDExpirationMs) * time.Millisecond
	if current <= expiration {
		f.Advice = fmt.Sprintf("%s, or raise the broker's memory limit. producer.id.expiration.ms is only %s already, "+
			"and must never be below the largest delivery.timeout.ms of your producers. The broker removes the expired ids only at its next check, "+
			"which producer.id.expiration.check.interval.ms sets to every 10 minutes by default", reuse, phrase.Estimate(current))
		return
	}
	f.Advice = fmt.Sprintf("%s. Meanwhile, lower producer.id.expiration.ms from %s to %s, but never below the largest delivery.timeout.ms of your producers, "+
		"or a retried batch can be stored twice. The lower value also expires the id of every other producer that has not written to a partition for so long, "+
		"unless it has an open transaction", reuse, phrase.Estimate(current), phrase.Estimate(expiration))
	f.Commands = []string{d.commandWithOperands("config set", nil, "broker", "default", fmt.Sprint("producer.id.expiration.ms=", expiration.Milliseconds()))}
}

func (d doctor) emptyGroupRemedy(f *finding.Finding, creator *extension.Creator) {
	f.Advice = "give the application a fixed group.id, and delete its empty groups. Deleting a group deletes its committed offsets, " +
		"so check first that no stopped application is among them"
	// Without a prefix, the names cannot be told from those of other applications.
	if creator == nil || creator.Prefix == "" {
		f.Advice += ". 'barnabas group delete --match' takes a regular expression for their names"
		f.Inspect = append(f.Inspect, d.command("group list", "--state", "empty"))
		return
	}
	match := leakedNames(creator)
	f.Inspect = append(f.Inspect, d.command("group delete", "--match", match, "--dry-run"))
	f.Commands = []string{d.command("group delete", "--match", match)}
}

// leakedNames returns a regular expression for the names that a creator generates. The prefix alone
// could also select another application's group: job-17 and job-billing share one.
func leakedNames(creator *extension.Creator) string {
	rest := extension.IDPattern(strings.TrimPrefix(creator.Example, creator.Prefix))
	return regexp.QuoteMeta(creator.Prefix) + strings.ReplaceAll(regexp.QuoteMeta(rest), `\*`, "[-0-9a-fA-F]*[0-9][-0-9a-fA-F]*")
}

func (d doctor) connectionRemedy(f *finding.Finding, one nearLimit) {
	const leastShare = 10
	f.Advice = "make the application close its clients, and restart it. The broker closes an idle connection only after connections.max.idle.ms. " +
		"Meanwhile, max.connections.per.ip.overrides keeps an address from opening more, which affects all clients at that address, " +
		"and a connection_creation_rate quota slows it. If all connections are needed, raise the broker's limit"
	creator := one.amount.Creator
	if creator == nil || creator.ManyHosts || d.mayBeBrokerHost(creator.Host) {
		return
	}
	// The config is one list, so the command repeats the other addresses.
	overrides := slices.DeleteFunc(strings.Split(one.state.IPOverrides, ","), func(item string) bool {
		item = strings.TrimSpace(item)
		return item == "" || item[:max(strings.LastIndexByte(item, ':'), 0)] == creator.Host
	})
	overrides = append(overrides, fmt.Sprintf("%s:%d", creator.Host, max(one.hostShare, leastShare)))
	f.Commands = []string{d.commandWithOperands("config set", nil, "broker", "default", "max.connections.per.ip.overrides="+strings.Join(overrides, ","))}
}

// mayBeBrokerHost reports whether a limit for an address could also refuse brokers: a broker advertises
// that address, or has connected from it.
func (d doctor) mayBeBrokerHost(host string) bool {
	if slices.ContainsFunc(d.s.Brokers, func(b cluster.Broker) bool { return b.Host == host }) {
		return true
	}
	return d.s.Clients != nil && slices.ContainsFunc(d.s.Clients.Clients, func(c *clients.Client) bool { return c.Broker && c.Host == host })
}
