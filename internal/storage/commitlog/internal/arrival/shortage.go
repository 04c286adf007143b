package arrival

import "time"

// Disk is the state of a log directory's volume.
type Disk struct {
	Refuses bool // writes are refused for lack of space
	Filling bool // the forecast is critical
	// The other fields are needed only if one of those is set.
	Total, Usable int64 // Total is 0 if it is not known
	// HasSpareLogs is set if the directory has logs that give way when space is short: unfinished
	// recopies, the logs that recopies have replaced, and the logs of deleted topics.
	HasSpareLogs bool
}

const (
	// A critical forecast counts only below this share of free space. Above it, the growth is likely
	// to be a reassignment, which ends by itself.
	shortPercent = 5

	// spareLogsWait is how long a full directory waits for its spare logs to be removed. It is also how
	// long a forecast is ignored after that, since the forecast includes their growth.
	spareLogsWait = time.Minute
)

// Shortage decides when a log directory lacks space so badly that only timestamps count in it. Deleting
// late records is then the lesser harm: the alternative stops the writes to all topics on the disk.
type Shortage struct {
	refusedSince time.Time // zero while writes are accepted
	spareLogsAt  time.Time // when the directory last had some
}

// Observe takes the disk's state, and reports whether only timestamps count until the next call.
func (s *Shortage) Observe(now time.Time, d Disk) bool {
	if d.HasSpareLogs {
		s.spareLogsAt = now
	}
	if !d.Refuses {
		s.refusedSince = time.Time{}
		return d.Filling && d.Usable < d.Total/100*shortPercent && now.Sub(s.spareLogsAt) >= spareLogsWait
	}
	if s.refusedSince.IsZero() {
		s.refusedSince = now
	}
	// A log that outlasts the wait is not going to give way, as a recopy whose old log is gone.
	return !d.HasSpareLogs || now.Sub(s.refusedSince) >= spareLogsWait
}
