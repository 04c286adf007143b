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
// This package has everything that takes a log's locks. Start with log.go and append.go. Log appends,
// reads, rolls and truncates. Its other jobs are types of their own: loader, segmentFile,
// damageTracker, inspector, rewriter, quarantine and localTier.
//
//	state       log.go, offsets.go, epochs.go, producers.go, segment*.go, txnindex.go
//	writing     append*.go, roll.go (roll and flush), truncate.go, retention.go
//	reading     read*.go, timelookup.go, scanner.go
//	startup     load*.go, recover*.go, gaps.go, segment_list.go
//	compaction  cleaner.go (threads), cleaner_pass.go, cleaner_output.go, swap.go
//	damage      damage.go (overview), examine.go, contain.go, refill*.go, scrub.go, verify*.go,
//	            read_errors.go, quarantine*.go, replacement.go, damage_gaps.go, missing_head.go
//	tiering     tiered.go (overview), tiered_upload.go, tiered_restart.go, tiered_lookup.go
//	manager     manager.go, log_dirs.go, offset_files.go (checkpoints), scheduler.go,
//	            future_log.go (moves between directories), reopen.go (full disks), close.go
//
// The packages under internal/ do not know Log:
//
//	fileformat     file names, batch headers, checkpoints, transaction index, metadata files
//	segmentindex   the offset index and the time index
//	leaderepoch    the leader epoch cache and its checkpoint
//	producerstate  sequence numbers, transactions and producer snapshots
//	compaction     the cleaner's decisions, offset map and record filter
//	recovery       what to do with the files that a crash left
//	segmentlist    the list of sealed segments, and its comparison with the files
//	invariants     the lock order, checked under the build tag of that name
//	damagelist     the damaged offset ranges of a log, and their file
//	eviction       which files leave the quarantine
//	logdir         a log directory's lock, clean shutdown marker, free space and failure
//	filecache      opening segment files on demand, and closing idle ones
//	millis         overflow-safe times in milliseconds
//
// # Terms
//
// A sealed (or closed) segment is any but the active one. A segment's bound is the next segment's
// base offset, or the log end offset. An entry of a segment is a v2 batch or a legacy (v0 or v1)
// message. A range of offsets is listed if it is in the log's damage list. Derived files are those
// that can be rebuilt from the batches: indexes, leader epochs and producer snapshots.
//
// # Goroutines
//
// The Manager owns all of them, and Close ends them: the scheduler, which runs the periodic jobs;
// one flusher per log directory, which syncs rolled segments; and log.cleaner.threads cleaners.
package commitlog
