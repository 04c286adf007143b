// Package backups has what `barnabas backup` decides without a cluster: the store of a place, the findings
// of a backup, and the plan of a restore.
package backups

import (
	"context"
	"time"

	"barnabas/internal/protocol/clientauth"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

// Writer changes a backup. It needs the engine, which the tools may not import.
type Writer interface {
	// Run backs up until ctx ends. With Job.Once it fails unless it has stored a complete point.
	Run(ctx context.Context, job Job) error
	Erase(ctx context.Context, store *backupstore.Store, topic string) error
}

// Job has the options of `barnabas backup run`.
type Job struct {
	Store                      *backupstore.Store
	BootstrapServers           []string
	Security                   func() (clientauth.Security, error)
	Account                    string // the principal of Security, or "" if that is unknown
	Topics, Groups             mirrorstate.Selection
	NoACLs, NoQuotas, Once     bool
	Rate                       int64
	Interval, Retention, Lease time.Duration
	MetricsAddress             string
	// Recall sets these: the scope to store, and the options that it has taken from the backup.
	Remembered backupstore.Scope
	Recalled   string
}
