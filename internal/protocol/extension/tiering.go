package extension

import (
	"fmt"
	"time"
)

// Tiering is the state of tiered storage on one broker, which serves it from memory.
type Tiering struct {
	// Store names the bucket or directory with its prefix, such as s3://bucket/prefix/ or
	// /mnt/tier. It has no credentials.
	Store string `json:"store"`

	StoreFailure    *TieringFailure `json:"store_failure,omitempty"`
	MetadataFailure *TieringFailure `json:"metadata_failure,omitempty"` // of the topic __remote_log_metadata

	// WrongStore says why the store is not the one that the cluster has written to.
	WrongStore string `json:"wrong_store,omitempty"`
	// Replaced counts the damaged segments that the broker has deleted since its start, after their
	// offsets were uploaded again or skipped.
	Replaced int64 `json:"replaced,omitempty"`

	// Unreferenced counts the objects that no metadata names and that the broker does not delete,
	// in the partitions that it leads, and those of topics that are gone without a recorded deletion.
	Unreferenced      int64 `json:"unreferenced,omitempty"`
	UnreferencedBytes int64 `json:"unreferenced_bytes,omitempty"`

	// Replicas are the broker's tiered replicas within LogDirsQuery.Scope, leaders and followers,
	// in any order.
	Replicas []TieredReplica `json:"replicas,omitempty"`
}

// TieringFailure is a series of errors that no success has ended yet.
type TieringFailure struct {
	Error string `json:"error"` // the last one, shortened by Clip
	Since Age    `json:"since"` // the first one
}

// TieredReplica is one replica of a topic with remote.storage.enable=true.
type TieredReplica struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Leader     bool   `json:"leader,omitempty"`
	Start      int64  `json:"start"` // the log start offset
	LocalStart int64  `json:"local_start"`

	// Known is false until the broker has caught up with the metadata topic. Until then, the
	// fields of the remote segments and of the lag are 0.
	Known bool `json:"known,omitempty"`

	// RemoteEnd is the offset after the last remote record, or 0 without one. The sizes are of the
	// finished, usable segments, before compression.
	RemoteEnd      int64 `json:"remote_end,omitempty"`
	RemoteBytes    int64 `json:"remote_bytes,omitempty"`
	RemoteSegments int   `json:"remote_segments,omitempty"`

	// The upload lag is the closed local segments that have no remote copy yet. LagMs is how long
	// the oldest of them has been waiting since it was closed.
	LagBytes    int64 `json:"lag_bytes,omitempty"`
	LagSegments int   `json:"lag_segments,omitempty"`
	LagMs       int64 `json:"lag_ms,omitempty"`

	CopyDisabled bool `json:"copy_disabled,omitempty"` // by remote.log.copy.disable
	// SupersededEpoch is set by a leader whose log has begun anew at offsets that remote segments
	// have. It is their last leader epoch.
	SupersededEpoch *int32 `json:"superseded_epoch,omitempty"`
	// Blocked says why the next segment is not uploaded, if the cause is this replica's own: damage,
	// an open transaction or the error of its last upload. It is shortened by Clip.
	Blocked string `json:"blocked,omitempty"`
}

// LagAge is LagMs as a duration.
func (r TieredReplica) LagAge() time.Duration { return Age(r.LagMs).Duration() }

func (t *Tiering) check() error {
	if t == nil {
		return nil
	}
	for _, r := range t.Replicas {
		if min(r.RemoteBytes, r.LagBytes, int64(r.RemoteSegments), int64(r.LagSegments)) < 0 {
			return fmt.Errorf("a size of the tiered replica %s-%d is negative", ClientText(r.Topic), r.Partition)
		}
	}
	return nil
}
