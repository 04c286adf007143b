package native

import (
	"fmt"
	"io"
	"strconv"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/documents"
)

// remoteLine is the remote part of a tiered partition or topic. Unknown values are null.
type remoteLine struct {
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

const remoteFields = "remote (local_log_start_offset, last_tiered_offset, size_bytes, segments, " +
	"upload_lag_bytes, upload_lag_segments, upload_lag_seconds, upload_blocked)"

// remoteOf returns nil for a key that is not tiered.
func remoteOf[K comparable](tiers map[K]cluster.Tier, key K) *remoteLine {
	t, tiered := tiers[key]
	if !tiered {
		return nil
	}
	l := &remoteLine{LocalStart: documents.Known(t.LocalStart), LastTiered: documents.Known(t.LastTiered), Bytes: documents.Known(t.RemoteBytes),
		Segments: documents.Known(t.Segments), LagBytes: documents.Known(t.LagBytes), LagSegments: documents.Known(t.LagSegments),
		Blocked: documents.UnlessEmpty(t.Blocked), tier: t}
	if t.LagAge >= 0 {
		l.LagSeconds = new(int64(t.LagAge.Seconds()))
	}
	return l
}

// cells are the columns REMOTE and UPLOAD-LAG.
func (l *remoteLine) cells() (remote, lag string) {
	if l == nil {
		return "-", "-"
	}
	return l.tier.RemoteText(), l.tier.LagText()
}

// showRemote writes the table of a tiered topic's remote parts, and nothing for another topic.
func (t describedTopic) showRemote(w io.Writer) {
	rows := [][]string{{"PARTITION", "LOCAL-START", "LAST-TIERED", "REMOTE", "SEGMENTS", "UPLOAD-LAG"}}
	for _, p := range t.Partitions {
		if r := p.Remote; r != nil {
			remote, lag := r.cells()
			if r.Blocked != nil {
				lag += ": " + *r.Blocked
			}
			rows = append(rows, []string{strconv.Itoa(int(p.Partition)), numberOrDash(r.LocalStart), numberOrDash(r.LastTiered),
				remote, numberOrDash(r.Segments), lag})
		}
	}
	if len(rows) > 1 {
		fmt.Fprint(w, "\nTiered storage:\n")
		columns(w, rows)
	}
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
	d.Remote = remoteOf(total, "")
	for i, r := range d.Rows {
		switch d.By {
		case "topic":
			d.Rows[i].Remote = remoteOf(topics, *r.Topic)
		case "partition":
			d.Rows[i].Remote = remoteOf(tiers, plan.Partition{Topic: *r.Topic, ID: int32(*r.Partition)})
		}
	}
}
