package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// For the quickstart and kafka-server-start -daemon -wait, the broker reports its start through a
// pipe, which also closes if it exits.

// startPipeVariable tells a broker that it has inherited the pipe as file descriptor startPipe.
const (
	startPipeVariable = "BARNABAS_START_PIPE"
	startPipe         = 3
)

// takeStartPipe returns the function that reports the start. It keeps the pipe from child
// processes, which would hold it open after the broker's exit.
func takeStartPipe() (reportStart func()) {
	if os.Getenv(startPipeVariable) == "" {
		return func() {}
	}
	_ = os.Unsetenv(startPipeVariable) // the name is valid
	syscall.CloseOnExec(startPipe)
	return func() {
		_, _ = syscall.Write(startPipe, []byte{1}) // the reader may have given up
		_ = syscall.Close(startPipe)
	}
}

// startWithPipe starts a broker, and returns the pipe to which it writes a byte once it has started.
func startWithPipe(cmd *exec.Cmd) (*os.File, error) {
	report, pipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.ExtraFiles, cmd.Env = []*os.File{pipe}, append(cmd.Env, startPipeVariable+"=1")
	if err := errors.Join(cmd.Start(), pipe.Close()); err != nil {
		return nil, errors.Join(err, report.Close())
	}
	return report, nil
}

// awaitStart starts a broker whose output is appended to out, and waits until it has started or
// exited. started is called once the process exists. It prints the id of a process that still runs.
func awaitStart(cmd *exec.Cmd, out *os.File, limit time.Duration, stdout io.Writer, started func() error) error {
	before, err := out.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	report, err := startWithPipe(cmd)
	if err != nil {
		return err
	}
	defer report.Close()
	if err = errors.Join(started(), report.SetReadDeadline(time.Now().Add(limit))); err == nil {
		_, err = report.Read(make([]byte, 1))
	}
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("the broker did not start (%v); the end of %s:\n%s", cmd.Wait(), out.Name(), lastLines(out.Name(), before))
	}
	fmt.Fprintln(stdout, cmd.Process.Pid)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the broker has not started within %v, and still runs as process %d; see %s", limit, cmd.Process.Pid, out.Name())
	}
	return err
}

// lastLines returns the last lines of what a file has after a position.
func lastLines(path string, from int64) string {
	const lines, bytes = 5, 8 << 10
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	end, _ := f.Seek(0, io.SeekEnd) // the read fails too
	text, err := io.ReadAll(io.NewSectionReader(f, max(from, end-bytes), bytes))
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
