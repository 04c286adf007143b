package logends

import (
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// checkpointName is a file that Kafka and every release replace while they take writes.
const checkpointName = "replication-offset-checkpoint"

// WrittenInThisBoot reports whether a broker has written to these log directories since this host booted.
// Call it before the logs are opened. It proves less than a Copy: the volume may come from another host.
func WrittenInThisBoot(dirs []string) bool {
	var uptime unix.Timespec
	return unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) == nil && writtenSince(time.Now().Add(-time.Duration(uptime.Nano())), dirs)
}

func writtenSince(boot time.Time, dirs []string) (found bool) {
	for _, dir := range dirs {
		var st unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, filepath.Join(dir, checkpointName), 0, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &st) != nil {
			continue // a new or unused directory has none
		}
		created := st.Btime // unlike the ctime, it outlasts a chown for the new image's user
		if st.Mask&unix.STATX_BTIME == 0 {
			created = st.Ctime
		}
		written := timeOf(st.Mtime)
		if restored := timeOf(created).Sub(written) > maxWriteTime; restored || written.After(time.Now()) {
			return false
		}
		found = found || written.After(boot)
	}
	return found
}

func timeOf(t unix.StatxTimestamp) time.Time { return time.Unix(t.Sec, int64(t.Nsec)) }
