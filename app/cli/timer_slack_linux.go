package cli

import (
	"syscall"
	"time"
)

// timerSlack is how late the kernel may end a thread's timed sleep. While a process is busy, the Go
// runtime's monitor thread sleeps for only 20 µs at a time, which costs a tenth of a broker's CPU.
// Wake-ups by the network, the disk or another thread are not delayed.
const timerSlack = time.Millisecond

// relaxTimers sets timerSlack on all threads; later ones inherit it. The runtime refuses that in a
// binary that is linked with C, which then keeps the kernel's default.
func relaxTimers() error {
	if _, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack), 0); errno != 0 {
		return errno
	}
	return nil
}
