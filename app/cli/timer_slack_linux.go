package cli

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may end a thread's timed sleep. While a process is busy, the Go
// runtime's monitor thread sleeps for only 20 µs at a time, which costs a tenth of a broker's CPU.
// Wake-ups by the network, the disk or another thread are not delayed.
const timerSlack = time.Millisecond

// relaxTimers sets timerSlack on all threads; later ones inherit it. The runtime refuses that in a
// binary that is linked with C. Such a binary sets the slack of one thread, and executes itself again
// from that thread, so the caller must not have done anything yet. A failure only costs CPU time.
func relaxTimers() {
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	if !errors.Is(errno, syscall.ENOTSUP) || timersAreRelaxed() {
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0)
	self, err := os.Executable()
	if err == nil && timersAreRelaxed() { // the kernel ignores the call in a real-time process
		_ = syscall.Exec(self, os.Args, os.Environ())
	}
}

func timersAreRelaxed() bool {
	ns, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return err == nil && ns == int(timerSlack)
}
