package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/sirupsen/logrus"

	"barnabas/app/watchdog"
)

// child is a broker in its own process, so that users can kill it and watch the failover.
type child struct {
	id        int
	cmd       *exec.Cmd
	log       string        // path of its output
	logStart  int64         // where the output of this process begins
	started   chan struct{} // closed when the broker has reported its start
	exited    chan struct{} // closed when the process has exited
	signalled atomic.Bool   // the quickstart has told it to end
}

// childVariable tells a broker that its standard input is a pipe from the quickstart. With the value
// sharedOutput, its standard output is the quickstart's.
const (
	childVariable = "BARNABAS_QUICKSTART_CHILD"
	sharedOutput  = "shared-output"
)

// logLikeQuickstart gives a broker that shares the quickstart's output the same log level. Call it
// before the process makes any log.
func logLikeQuickstart() {
	if os.Getenv(childVariable) == sharedOutput {
		newQuietLog()
	}
}

// exitWithQuickstart ends a broker and its watchdog when their quickstart is killed. A clean
// shutdown would wait for ZooKeeper, which was in that process.
func exitWithQuickstart(dog *watchdog.Watchdog, log *logrus.Entry) {
	if os.Getenv(childVariable) == "" {
		return
	}
	go func() {
		<-stdinClosed()
		log.Error("Exiting, because the quickstart and its ZooKeeper have ended")
		dog.Stop()
		os.Exit(1)
	}()
}

func (q quickstart) startChild(id int) (*child, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(brokerDir(q.data, id), 0o750); err != nil {
		return nil, err
	}
	c := &child{id: id, cmd: exec.Command(self, "broker"), log: brokerLog(q.data, id),
		started: make(chan struct{}), exited: make(chan struct{})}
	configs := q.brokerConfig(id)
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		c.cmd.Args = append(c.cmd.Args, "--override", name+"="+configs[name])
	}
	out, err := os.OpenFile(c.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	if c.logStart, err = out.Seek(0, io.SeekEnd); err != nil {
		return nil, err
	}
	c.cmd.Stdout, c.cmd.Stderr = out, out
	c.cmd.Env = append(os.Environ(), "LOG_DIR=") // each broker has its own file
	mode := "1"
	if q.brokers == 1 && id == 1 { // the warnings of a single broker do not bury the banner
		mode = sharedOutput
		c.cmd.Stdout = os.Stdout
	}
	c.cmd.Env = append(c.cmd.Env, childVariable+"="+mode)
	if _, err := c.cmd.StdinPipe(); err != nil { // cmd keeps it open
		return nil, err
	}
	// Ctrl-C must reach only this process, which stops the brokers before ZooKeeper.
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	report, err := startWithPipe(c.cmd)
	if err != nil {
		return nil, err
	}
	go func() {
		defer close(c.exited)
		defer report.Close()
		if _, err := report.Read(make([]byte, 1)); err == nil {
			close(c.started)
		}
		_ = c.cmd.Wait()
	}()
	return c, nil
}

func (c *child) running() bool {
	select {
	case <-c.exited:
		return false
	default:
		return true
	}
}

// signal tells the broker to end. It may have exited already, or be suspended.
func (c *child) signal(sig syscall.Signal) {
	c.signalled.Store(true)
	_ = c.cmd.Process.Signal(sig)
	_ = c.cmd.Process.Signal(syscall.SIGCONT)
}

// end signals the broker, and waits for its exit.
func (c *child) end(ctx context.Context, sig syscall.Signal) error {
	c.signal(sig)
	select {
	case <-c.exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("broker %d is still shutting down; see %s", c.id, c.log)
	}
}

// failed reports whether a broker that has exited did so with an error, and not by a signal.
func (c *child) failed() bool { return c.cmd.ProcessState.ExitCode() > 0 }

// exitError describes the exit of a broker in one line, with the error that it has printed.
func (c *child) exitError(event string) error {
	cause := ""
	if _, printed, ok := strings.Cut("\n"+lastLines(c.log, c.logStart), "\n"+errorPrefix); ok {
		cause = ": " + strings.ReplaceAll(printed, "\n", "; ")
	}
	return fmt.Errorf("broker %d %s (%v)%s; see %s", c.id, event, c.cmd.ProcessState, cause, c.log)
}

// awaitStart waits until the broker has started. There is no timeout: log recovery can take long.
func (c *child) awaitStart(stopped context.Context) error {
	select {
	case <-c.exited:
		return c.exitError("did not start")
	case <-c.started:
	case <-stopped.Done():
	}
	return nil
}
