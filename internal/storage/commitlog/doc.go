// Package commitlog stores the logs of one broker. A Log is one partition's segments, indexes,
// leader epochs and producer state, like Kafka's UnifiedLog. The Manager owns the log directories
// and all logs in them, like Kafka's LogManager. The files can be exchanged with Apache Kafka 2.8.2
// to 3.9.1 in both directions; see FORMAT.md.
//
// The package knows nothing of leadership or the ISR. Package partition decides whether a log is
// appended to, and sets its leader epoch and high watermark.
//
// # Invariants
//
//   - StartOffset <= LastStableOffset <= HighWatermark <= EndOffset.
//   - Leader epochs and their start offsets increase strictly.
//   - Offsets increase within a segment, and segments do not overlap.
//   - The producer state equals a replay of the log.
//   - A log directory that has failed acknowledges no write.
//   - Records that were synced or are known to be committed are never truncated because of damage.
//
// # Where things are
//
// This package has everything that takes a log's locks. Start with log.go and append.go.
//
//	state       log.go, policy.go, offsets.go, epochs.go, producers.go, txnindex.go, segment_list.go
//	writing     append*.go, roll.go (roll and flush), truncate.go, retention.go
//	reading     read*.go, timelookup.go
//	startup     load*.go, recover.go, gaps.go
//	compaction  cleaner.go (threads), cleaner_pass.go, swap.go, purges.go, recopy*.go
//	damage      scrub.go and contain.go find it; refill.go and replacement.go swap the repair in
//	tiering     tiered.go (overview), tiered_upload.go, tiered_restart.go, tiered_lookup.go
//	manager     manager.go, log_dirs.go, offset_files.go (checkpoints), scheduler.go,
//	            future_log.go (moves between directories), reopen.go (full disks), close.go
//
// The packages under internal/ do not know Log:
//
//	ledger         what a replica holds: topic id, leader epochs, log start offset, sealed segments
//	leaderepoch    the leader epochs, how batches are checked against them, and their import
//	segment        one segment's files; segmentindex has its offset index and time index
//	producerstate  sequence numbers, transactions and producer snapshots
//	recovery       what to do with the files that a crash left
//	cleaning       one run of the cleaner; compaction has its decisions
//	purge          whether a log has missed a tombstone or marker that another has removed
//	inspect        what is wrong in a segment, its indexes, or a closed log
//	damage         suspected segments and damaged offsets; damagelist has their list and its format
//	refill         the repair: a new version of segments, from other replicas or the quarantine
//	quarantine     files that may still be needed; eviction decides which are deleted
//	replica        the read-only view of a log that damage, refill and quarantine get
//	fileformat     file names, batch headers, checkpoints, transaction index, metadata files
//	logdir         a log directory's lock, small files, free space and failure
//	filecache      opening segment files on demand, and closing idle ones
//	invariants     the lock order, checked under the build tag of that name
//	millis         overflow-safe times in milliseconds
//
// # Terms
//
// A sealed (or closed) segment is any but the active one. A segment's bound is the next segment's
// base offset, or the log end offset. An entry of a segment is a v2 batch or a legacy (v0 or v1)
// message. A range of offsets is listed if it is in the log's damage list. Derived files are those
// that can be rebuilt from the batches: indexes and producer snapshots.
//
// # Goroutines
//
// The Manager owns all of them, and Close ends them. Each log directory has a scheduler for the
// periodic jobs, and a flusher for rolled segments. One more scheduler and the cleaners serve all.
package commitlog
