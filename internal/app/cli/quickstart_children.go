package cli

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/zkstate/embedded"
)

// child is a broker in its own process, so that users can kill it and watch the failover.
type child struct {
	id      int
	cmd     *exec.Cmd
	log     string        // path of its output
	started chan struct{} // closed when the broker has reported its start
	exited  chan struct{} // closed when the process has exited
}

func (q quickstart) startChild(id int) (*child, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(q.brokerDir(id), 0o755); err != nil {
		return nil, err
	}
	c := &child{id: id, cmd: exec.Command(self, "broker"), log: filepath.Join(q.data, fmt.Sprintf("broker-%d.log", id)),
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
	c.cmd.Stdout, c.cmd.Stderr = out, out
	c.cmd.Env = append(os.Environ(), "LOG_DIR=") // each broker has its own file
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

// runChildren runs each broker in its own process. A broker that exits is reported, not restarted.
func (q quickstart) runChildren(zk *embedded.Server) error {
	stopped, restore := stopContext(zk.Done()) // before the first child, so that a signal leaves none behind
	defer restore()
	var children []*child
	defer func() {
		for _, c := range children {
			_ = c.cmd.Process.Signal(syscall.SIGTERM) // it may have exited
		}
		for _, c := range children {
			<-c.exited
		}
	}()
	for id := 1; id <= q.brokers; id++ {
		c, err := q.startChild(id)
		if err != nil {
			return err
		}
		children = append(children, c)
	}
	for _, c := range children {
		if err := c.awaitStart(stopped); err != nil {
			return err
		}
	}
	if err := q.awaitCluster(stopped); stopped.Err() == nil {
		if err != nil {
			q.log.Warnf("The cluster is not ready after %v: %v", clusterWait, err)
		}
		q.notifySystemd()
		fmt.Print(q.banner())
		for _, c := range children {
			fmt.Printf("  broker %d is process %d\n", c.id, c.cmd.Process.Pid)
		}
	}
	for _, c := range children {
		go func() {
			select {
			case <-c.exited:
				fmt.Printf("Broker %d exited (%v) and is not restarted\n", c.id, c.cmd.ProcessState)
			case <-stopped.Done():
			}
		}()
	}
	<-stopped.Done()
	restore()
	fmt.Println("Stopping; everything is kept in", q.data)
	return zk.Err()
}

// awaitStart waits until the broker has started. There is no timeout: log recovery can take long.
func (c *child) awaitStart(stopped context.Context) error {
	select {
	case <-c.exited:
		return fmt.Errorf("broker %d did not start (%v); see %s", c.id, c.cmd.ProcessState, c.log)
	case <-c.started:
	case <-stopped.Done():
	}
	return nil
}
