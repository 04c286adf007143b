package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/sirupsen/logrus"

	"barnabas/app/faultcontrol"
	"barnabas/app/localcluster"
)

// runTemporary runs all brokers in this process, on data that is removed when it ends.
func (q quickstart) runTemporary() (err error) {
	stopped, restore := stopContext(q.stdinClosed)
	defer restore()
	if q.data, err = os.MkdirTemp("", "barnabas-quickstart-"); err != nil {
		return err
	}
	defer q.removeDataAtExit()()
	// The cluster makes its own directory, which has to be removed with this one.
	if err := errors.Join(os.Setenv("TMPDIR", q.data), q.makeRemoteStore()); err != nil {
		return err
	}
	cluster, err := localcluster.Start(stopped, localcluster.Config{
		Brokers: q.brokers, Port: q.layout.Brokers[0].Port, ZooKeeperPort: q.layout.ZooKeeperPort,
		Configs: q.chosenConfigs, Topics: q.topics, Version: q.version,
		Log: func(int) io.Writer { return os.Stderr }, LogLevel: temporaryLogLevel(),
	})
	if err != nil {
		if stopped.Err() != nil {
			return nil
		}
		return err
	}
	q.zkAddr = cluster.ZooKeeperAddr()
	for i, address := range cluster.Addrs() {
		q.addrs[i+1] = address
	}
	var clients demoClients
	if err := clients.start(stopped, q); err != nil {
		return errors.Join(err, cluster.Close())
	}
	access, err := q.openTemporary(stopped, cluster, &clients)
	if err != nil {
		clients.close()
		return errors.Join(err, cluster.Close())
	}
	q.announce(nil, "")
	select {
	case <-stopped.Done():
	case <-cluster.Failed():
	}
	restore()
	if q.readyLine == nil {
		fmt.Println("Stopping; the data is removed")
	}
	clients.close()
	return errors.Join(access.close(), cluster.Close())
}

// openTemporary opens the access points of a temporary cluster. It takes commands only with --faults.
func (q *quickstart) openTemporary(stopped context.Context, cluster *localcluster.Cluster, clients *demoClients) (_ *accessPoints, err error) {
	access := &accessPoints{log: q.log}
	if q.faults {
		handle := clients.reportingCrashes(faultcontrol.ForCluster(cluster, access.addBroker))
		if q.control, err = faultcontrol.Serve(stopped, handle); err != nil {
			return nil, err
		}
	}
	access.publish(q.data, q.control, q.addresses())
	if err := access.serveConsole(*q); err != nil {
		return nil, errors.Join(err, access.close())
	}
	return access, nil
}

func temporaryLogLevel() logrus.Level {
	root, _, _ := strings.Cut(os.Getenv("BARNABAS_LOG_LEVEL"), ",")
	if level, err := logrus.ParseLevel(root); err == nil {
		return level
	}
	return logrus.WarnLevel
}

// removeDataAtExit starts a shell that removes the data once its input closes, which also happens
// if this process is killed. The returned function removes the data at once.
func (q quickstart) removeDataAtExit() (remove func()) {
	shell := exec.Command("/bin/sh", "-c", `read -r line; command -p rm -rf -- "$0"`, q.data)
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // test runners kill whole process groups
	input, err := shell.StdinPipe()
	if err == nil {
		err = shell.Start()
	}
	return func() {
		if err := os.RemoveAll(q.data); err != nil {
			q.log.Warnf("Cannot remove the temporary data: %v", err)
		}
		if err == nil { // the minimal image has no shell
			_, _ = input.Close(), shell.Wait()
		}
	}
}
