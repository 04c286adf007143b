package syscalls

import (
	"os"
	"os/exec"
	"runtime"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// forbid adds a filter for one system call to all threads.
func forbid(t *testing.T, number, action uint32) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: number, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: action},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	require.NoError(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	require.Zero(t, errno)
}

func TestOnlyTheCallsThatAFilterForbidsAreGivenUp(t *testing.T) {
	const variable = "BARNABAS_TEST_FILTER"
	actions := map[string]uint32{
		"kill": unix.SECCOMP_RET_KILL_PROCESS, "trap": unix.SECCOMP_RET_TRAP,
		"EPERM": unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM), "ENOSYS": unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS),
	}
	if action, inside := actions[os.Getenv(variable)]; inside {
		for _, number := range []uint32{unix.SYS_PWRITEV, unix.SYS_INOTIFY_ADD_WATCH, unix.SYS_CACHESTAT} {
			forbid(t, number, action)
		}
		require.Equal(t, []string{"pwritev", "inotify", "cachestat"}, Filtered())
		return
	}
	for name := range actions {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), variable+"="+name)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", name, out)
	}
	require.True(t, Pwritev.Allowed() && Inotify.Allowed())
}
