package cluster

import "golang.org/x/sys/unix"

// awaitStopped waits until all threads of a child process have stopped, or until it has ended.
func awaitStopped(pid int) error {
	return unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
}
