// Package logcheck decides which replica leads a partition whose leader has failed, from what the
// brokers report about their logs. A [Check] is the state machine of one partition.
//
// Being in the ISR proves that a replica had all committed records, not that it still has them. An
// ISR member whose broker has restarted is trusted once that broker reports that it does not
// suspect a loss (logreport.Doubt). If no member is trusted, an eligible leader replica leads: one
// that has all records below the last leader's commit limit (package elr).
//
// Without either, the replica with the most complete log wins. Any replica may then be the only one
// with some committed records, even one outside the ISR: it may have left after another had lost
// power. So that election waits for all replicas, unless it is unclean or has waited long enough,
// and it counts as a possible loss.
package logcheck

import (
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension/logreport"
)

// Check is what is known about the logs of one partition. The zero value trusts the whole ISR.
type Check struct {
	round
	// The leader epochs in which this controller last elected a leader, and last left the partition
	// without one. A response to an older request describes a log that may have changed since.
	electedIn, leaderlessSince int32
	awaited                    map[int32]int32 // see Await
}

// round is the part of a Check that an election ends.
type round struct {
	// unconfirmed are the ISR members that have restarted and not responded since, that reported a
	// possible loss of records, or that are down while others are only presumed to be up.
	unconfirmed []int32
	presumed    []int32              // see Presume
	logs        map[int32]replicaLog // nil unless the round is open
	wait
}

func (k *Check) open() {
	if k.logs == nil {
		k.logs = map[int32]replicaLog{}
	}
}

// IsOpen reports whether an election may depend on further reports.
func (k *Check) IsOpen() bool { return k.logs != nil }

// ExpectsResponses reports whether even a response without a report can change the Check.
func (k *Check) ExpectsResponses() bool { return k.IsOpen() || len(k.awaited) > 0 }

// Unconfirmed returns the ISR members that may not lead for now.
func (k *Check) Unconfirmed() []int32 { return k.unconfirmed }

// IsIneligible reports whether a replica has reported a log that is not eligible.
func (k *Check) IsIneligible(id int32) bool {
	l, reported := k.logs[id]
	return reported && !l.Eligible
}

// Distrust keeps an ISR member from leading until its broker responds without a doubt.
func (k *Check) Distrust(id int32) {
	if k.open(); !slices.Contains(k.unconfirmed, id) {
		k.unconfirmed = append(k.unconfirmed, id)
	}
}

// Presume names the ISR members that seem to have stayed up during a controller failover, and those
// that restarted. A session can outlive its broker, so the unconfirmed members stay in the ISR until
// one of the former has responded.
func (k *Check) Presume(stayed, restarted []int32) {
	k.open()
	k.unconfirmed, k.presumed = append(k.unconfirmed, restarted...), stayed
}

// AwaitsSurvivor reports whether no presumed member has responded yet.
func (k *Check) AwaitsSurvivor() bool { return len(k.presumed) > 0 }

// StaysInISR reports whether a member is kept until a presumed one has responded.
func (k *Check) StaysInISR(id int32) bool {
	return k.AwaitsSurvivor() && slices.Contains(k.unconfirmed, id)
}

// Await ignores the logs of replicas until their brokers accept a LeaderAndIsr request with at least
// this leader epoch. A broker may still have a StopReplica request to process, and would delete the
// log after its election (H27). Waiting costs nothing, since the replica could not lead before.
func (k *Check) Await(ids []int32, leaderEpoch int32) {
	for _, id := range ids {
		if k.awaited == nil {
			k.awaited = map[int32]int32{}
		}
		k.awaited[id] = leaderEpoch
		delete(k.logs, id)
	}
}

// Offline forgets the log of a replica that has gone offline.
func (k *Check) Offline(id int32) {
	delete(k.logs, id)
	k.unconfirmed, k.presumed = lists.Without(k.unconfirmed, []int32{id}), lists.Without(k.presumed, []int32{id})
}

// Removed forgets a replica that is no longer assigned.
func (k *Check) Removed(id int32) {
	k.Offline(id)
	delete(k.awaited, id)
}

// Leaderless notes the leader epoch in which the partition has lost its leader.
func (k *Check) Leaderless(leaderEpoch int32) { k.leaderlessSince = leaderEpoch }

// Elected drops the reports, which an election makes stale.
func (k *Check) Elected(r Result, leaderEpoch int32) {
	old, stays := k.round, func(id int32) bool { return slices.Contains(r.ISR, id) }
	k.round, k.electedIn = round{}, leaderEpoch
	if !r.Compared && (slices.ContainsFunc(old.unconfirmed, stays) || slices.Contains(old.presumed, r.Leader)) {
		k.Presume(lists.Filter(old.presumed, stays), lists.Filter(old.unconfirmed, stays))
	}
}

// Response is one partition of a broker's response to LeaderAndIsr.
type Response struct {
	logreport.Log
	Reported    bool  // the response has the Log, which Kafka's never do
	Accepted    bool  // the broker has the request's leader epoch now
	LeaderEpoch int32 // of the request
}

// Responded handles the response of broker id. due means that the partition needs an election, and
// confirmed that an unconfirmed ISR member has reported no loss.
func (k *Check) Responded(id int32, r Response, leader int32, isr []int32) (due, confirmed bool) {
	if r.Accepted && r.LeaderEpoch >= k.awaited[id] {
		delete(k.awaited, id)
	}
	if r.LeaderEpoch < k.electedIn || leader != noLeader && k.StaysInISR(id) {
		return false, false
	}
	survived, doubts := slices.Contains(k.presumed, id), r.Doubt != logreport.None
	if survived {
		k.presumed = nil
	}
	if doubts {
		k.Distrust(id)
	} else if confirmed = slices.Contains(k.unconfirmed, id); confirmed {
		k.unconfirmed = lists.Without(k.unconfirmed, []int32{id})
	}
	if leader == noLeader {
		k.storeLog(id, r)
		return k.waiting || r.Eligible || slices.Contains(isr, id), confirmed
	}
	if len(k.unconfirmed)+len(k.presumed) == 0 {
		k.round = round{}
	}
	return doubts || survived && len(k.unconfirmed) > 0, confirmed
}

func (k *Check) storeLog(id int32, r Response) {
	k.open()
	_, awaited := k.awaited[id]
	switch old, known := k.logs[id]; {
	case awaited || r.LeaderEpoch < k.leaderlessSince:
	case r.Reported:
		k.logs[id] = replicaLog{Log: r.Log}
	case !known || old.length == lengthFailed:
		k.logs[id] = replicaLog{length: lengthNotRequested}
	}
}

// LengthReceived handles the response to ListOffsets, and reports whether an election waited for it.
func (k *Check) LengthReceived(id int32, end int64, err error) (due bool) {
	switch {
	case k.logs[id].length != lengthRequested:
		return false
	case err != nil:
		k.logs[id] = replicaLog{length: lengthFailed}
	default:
		k.logs[id] = replicaLog{Log: logreport.Log{End: end}}
	}
	return true
}
