package disk

import (
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/plan"
)

// RemoteLine is the remote part of a tiered partition or topic. Unknown values are null.
type RemoteLine struct {
	LocalStart  *int64  `json:"local_log_start_offset"` // of a partition, like the next and the last
	LastTiered  *int64  `json:"last_tiered_offset"`
	Bytes       *int64  `json:"size_bytes"`
	Segments    *int64  `json:"segments"`
	LagBytes    *int64  `json:"upload_lag_bytes"`
	LagSegments *int64  `json:"upload_lag_segments"`
	LagSeconds  *int64  `json:"upload_lag_seconds"`
	Blocked     *string `json:"upload_blocked"`

	tier cluster.Tier
}

const RemoteFields = "remote (local_log_start_offset, last_tiered_offset, size_bytes, segments, " +
	"upload_lag_bytes, upload_lag_segments, upload_lag_seconds, upload_blocked)"

// RemoteOf returns nil for a key that is not tiered.
func RemoteOf[K comparable](tiers map[K]cluster.Tier, key K) *RemoteLine {
	t, tiered := tiers[key]
	if !tiered {
		return nil
	}
	l := &RemoteLine{LocalStart: documents.Known(t.LocalStart), LastTiered: documents.Known(t.LastTiered), Bytes: documents.Known(t.RemoteBytes),
		Segments: documents.Known(t.Segments), LagBytes: documents.Known(t.LagBytes), LagSegments: documents.Known(t.LagSegments),
		Blocked: documents.UnlessEmpty(t.Blocked), tier: t}
	if t.LagAge >= 0 {
		l.LagSeconds = new(int64(t.LagAge.Seconds()))
	}
	return l
}

// Cells are the columns REMOTE and UPLOAD-LAG.
func (l *RemoteLine) Cells() (remote, lag string) {
	if l == nil {
		return "-", "-"
	}
	return l.tier.RemoteText(), l.tier.LagText()
}

// addRemote adds the remote parts of the partitions that the document covers. Their replicas share
// them, so they are not part of any broker's size.
func (d *diskDocument) addRemote(all cluster.Tiers, dirs map[int32][]cluster.Dir, topic string) {
	tiers := cluster.Tiers{}
	for _, ofBroker := range dirs {
		for _, dir := range ofBroker {
			for _, r := range dir.Replicas {
				if t, tiered := all[r.Partition]; tiered && (topic == "" || r.Partition.Topic == topic) {
					tiers[r.Partition] = t
				}
			}
		}
	}
	topics, total := tiers.ByTopic(), map[string]cluster.Tier{}
	for _, t := range topics {
		total[""] = total[""].Plus(t)
	}
	d.Remote = RemoteOf(total, "")
	for i, r := range d.Rows {
		switch d.By {
		case "topic":
			d.Rows[i].Remote = RemoteOf(topics, *r.Topic)
		case "partition":
			d.Rows[i].Remote = RemoteOf(tiers, plan.Partition{Topic: *r.Topic, ID: int32(*r.Partition)})
		}
	}
}
