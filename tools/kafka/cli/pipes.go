package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A JVM outlives the reader of its output, so `kafka-topics --list | grep -q` succeeds under
// pipefail, and a tool that prints between two changes makes both.

// CatchSIGPIPE makes a write to a closed pipe fail, where it would end the process.
func CatchSIGPIPE() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // child processes would inherit Ignore
}

// IsClosedPipe reports whether a write to standard output has failed because its reader has gone.
// That is no failure of the tool.
func IsClosedPipe(err error) bool { return errors.Is(err, syscall.EPIPE) }

// WhileRead returns a context that also ends when stdout is a pipe and loses its reader, even if
// nothing is written. It is for a tool that would otherwise run for ever, and has nothing to finish.
// StopCode of that context is 0 then.
func WhileRead(ctx context.Context, stdout io.Writer) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	pipe := pipeOf(stdout)
	if pipe == nil {
		return ctx, cancel
	}
	if lostReader(pipe) { // the tool begins nothing then
		cancel()
		return ctx, cancel
	}
	go func() {
		defer cancel()
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for !lostReader(pipe) {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, cancel
}

// pipeOf returns nil unless w is a pipe, or the socket that some shells use as one.
func pipeOf(w io.Writer) syscall.RawConn {
	if synced, ok := w.(*SyncWriter); ok {
		w = synced.W
	}
	file, ok := w.(*os.File)
	if !ok {
		return nil
	}
	info, err := file.Stat()
	if err != nil || info.Mode()&(os.ModeNamedPipe|os.ModeSocket) == 0 {
		return nil
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

func lostReader(pipe syscall.RawConn) (lost bool) {
	_ = pipe.Control(func(fd uintptr) { // fails only if this process has closed the file
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		_, err := unix.Poll(polled, 0)
		lost = err == nil && polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
	})
	return lost
}
