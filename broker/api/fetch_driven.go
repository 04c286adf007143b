package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

// DrivenSessions is a fetch session cache without connections, ACLs, quotas or a clock, so that a
// single-threaded simulation can drive many brokers.
type DrivenSessions struct {
	table *fetchSessions
	now   func() time.Time
	names topicNamer
}

// NewDrivenSessions returns an empty cache of sessions. names gives the name of a topic id, or "".
func NewDrivenSessions(slots int, newID func() int32, now func() time.Time, names func(topicref.TopicID) string) *DrivenSessions {
	return &DrivenSessions{table: newFetchSessions(slots, newID), now: now, names: names}
}

// Fetch applies req to its session and calls read to do the fetch; read decides how long the fetch
// may wait. reply gets the session id and the results for the response, or the request's error.
func (d *DrivenSessions) Fetch(req *kmsg.FetchRequest, read func(*partition.FetchRequest, func([]partition.FetchResult)),
	reply func(int32, []partition.FetchResult, error)) {
	fetchCtx := d.table.begin(d.now(), sessionRequestOf(req, d.names, readerView(req)), d.names)
	if fetchCtx.err != nil {
		reply(noSession, nil, fetchCtx.err)
		return
	}
	replica := fetchReplica(req)
	read(&partition.FetchRequest{
		ReplicaID: replica.ID, ReplicaEpoch: replica.Epoch, Version: req.Version, MaxBytes: req.MaxBytes,
		ReadCommitted: req.IsolationLevel == 1, RackID: req.Rack, Partitions: fetchCtx.fetches, Session: fetchCtx.reads,
		WantsArrivals: extension.AsksForArrivals(req),
	}, func(results []partition.FetchResult) {
		id, returned, err := d.table.finish(d.now(), &fetchCtx, results)
		if err != nil {
			for i := range results {
				results[i].Records.Release()
			}
		}
		reply(id, returned, err)
	})
}
