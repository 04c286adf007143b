package migrate

import (
	"time"

	"golang.org/x/sys/unix"
)

// bootTime is the zero of the start times in /proc. /proc/stat has it only in whole seconds.
func bootTime() (time.Time, error) {
	var up unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &up)
	return time.Now().Add(-time.Duration(up.Nano())), err
}
