package recovery

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config"
	"barnabas/internal/storage/commitlog"
)

// Tiering is the part of recovery that needs the engine's code for tiered storage, which the tools
// may not import. The program supplies it.
type Tiering interface {
	// Summarize reads a replica of __remote_log_metadata. After an error it returns what it has read.
	Summarize(metadata *commitlog.Log) ([]RemotePartition, error)
	// RebuildMetadata records the store's segments that __remote_log_metadata lacks.
	RebuildMetadata(ctx context.Context, r MetadataRequest) ([]RebuiltPartition, error)
	// Attach gives a stopped broker a log that continues after a partition's remote segments.
	Attach(ctx context.Context, r AttachRequest) (Attached, error)
}

// MetadataRequest is the input of Tiering.RebuildMetadata.
type MetadataRequest struct {
	Config   *config.Values // a broker's, for the store
	Connect  func(...kgo.Opt) (*kgo.Client, error)
	Topics   []string // empty for all tiered topics
	DryRun   bool
	Progress Progress
}

// RebuiltPartition counts the segments of a partition in the store.
type RebuiltPartition struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Known     int      `json:"known"`   // the metadata has them already
	Added     int      `json:"added"`   // recorded now
	Expired   int      `json:"expired"` // below the log start offset, and left alone
	Unusable  []string `json:"unusable"`
}

// AttachRequest is the input of Tiering.Attach.
type AttachRequest struct {
	Config      *config.Values
	Topic       string
	Partition   int32
	LeaderEpoch *int32 // selects among several histories; nil for the newest
	EndOffset   int64  // 0 for the end of the last segment
	SetAside    bool   // rename a local log with records as stray
	DryRun      bool
	Progress    Progress
}

// Attached describes the log that Tiering.Attach has made.
type Attached struct {
	Dir      string   `json:"dir"`
	Start    int64    `json:"start_offset"`
	End      int64    `json:"end_offset"`
	Segments int      `json:"segments"`
	Changed  bool     `json:"changed"` // false if the log was attached before
	Notes    []string `json:"notes"`
}
