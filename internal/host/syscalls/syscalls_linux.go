package syscalls

import (
	"context"
	"math"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Call is a system call that has a fallback.
type Call int

// The calls from Mincore on are outside systemd's @system-service.
const (
	Sendfile Call = iota
	Pwritev
	Fallocate
	Fadvise
	Inotify
	Mincore
	Cachestat
	calls
)

var names = [calls]string{"sendfile", "pwritev", "fallocate", "fadvise64", "inotify", "mincore", "cachestat"}

// works makes the call without an effect, and reports whether the kernel has handled it.
func (c Call) works() bool {
	const closed = math.MaxInt32 // above every limit on descriptors
	var err error
	switch c {
	case Sendfile:
		_, err = unix.Sendfile(closed, closed, nil, 1)
	case Pwritev:
		_, err = unix.Pwritev(closed, [][]byte{{0}}, 0)
	case Fallocate:
		err = unix.Fallocate(closed, 0, 0, 1)
	case Fadvise:
		err = unix.Fadvise(closed, 0, 0, unix.FADV_NORMAL)
	case Inotify:
		_, errInit := unix.InotifyInit1(-1)
		_, errAdd := unix.InotifyAddWatch(closed, "/", unix.IN_OPEN)
		_, err = unix.InotifyRmWatch(closed, 1)
		return errInit == unix.EINVAL && errAdd == unix.EBADF && err == unix.EBADF
	case Mincore:
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, 1, 1, 0)
		return errno == unix.EINVAL // the address is not aligned
	case Cachestat:
		err = unix.Cachestat(closed, &unix.CachestatRange{}, &unix.Cachestat_t{}, 0)
	}
	return err == unix.EBADF
}

// Allowed reports whether the call may be used. The first use may take some milliseconds.
func (c Call) Allowed() bool { return allowed()[c] }

// Filtered names the calls that are not used, if the process has a filter.
func Filtered() (list []string) {
	for c, ok := range allowed() {
		if !ok && hasFilter() {
			list = append(list, names[c])
		}
	}
	return list
}

func hasFilter() bool {
	mode, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0)
	return mode != 0 && err != unix.EINVAL // a kernel without seccomp
}

var allowed = sync.OnceValue(func() (ok [calls]bool) {
	if !hasFilter() {
		for c := range calls {
			ok[c] = c.works()
		}
		return ok
	}
	// Each child goes on after the call that has ended the previous one.
	for next := Call(0); next < calls; next++ {
		results, ran := tryInChild(next)
		if !ran {
			for ; next < Mincore; next++ {
				ok[next] = next.works() // a Java runtime needs most of these too
			}
			break
		}
		for _, r := range results[:min(len(results), int(calls-next))] {
			ok[next] = r == yes
			next++
		}
	}
	return ok
})

const (
	childName = "barnabas-system-call-probe"
	// childTimeout ends a child of which the filter has killed only one thread.
	childTimeout = 5 * time.Second

	// The child prints started, and then yes or no for each call.
	started, yes, no = '>', 'y', 'n'
)

func tryInChild(first Call) (results []byte, ran bool) {
	ctx, cancel := context.WithTimeout(context.Background(), childTimeout)
	defer cancel()
	child := exec.CommandContext(ctx, "/proc/self/exe", strconv.Itoa(int(first)))
	child.Args[0], child.Env = childName, append(os.Environ(), "GOTRACEBACK=none")
	out, _ := child.Output() // the output tells how far it came
	if len(out) == 0 || out[0] != started {
		return nil, false
	}
	return out[1:], true
}

// init runs the child. It is no command, so that it works in every program that has a broker.
func init() {
	if len(os.Args) != 2 || os.Args[0] != childName {
		return
	}
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // SIGSYS would dump core
	_, _ = os.Stdout.Write([]byte{started})
	first, _ := strconv.Atoi(os.Args[1])
	for c := Call(first); c < calls; c++ {
		result := byte(no)
		if c.works() {
			result = yes
		}
		_, _ = os.Stdout.Write([]byte{result})
	}
	unix.Exit(0)
}
