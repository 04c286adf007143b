package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/sirupsen/logrus"

	"barnabas/internal/app/localcluster"
	"barnabas/internal/app/node"
	"barnabas/internal/app/standalone"
)

// The quickstart keeps ZooKeeper's data and the log directories under one directory, so that they
// are moved and deleted together.
//
//	DATA/zookeeper/     the embedded ZooKeeper
//	DATA/broker-N/      the log directory of broker N
//	DATA/broker-N.log   its output, if there are several brokers
//	DATA/remote/        the remote store of all brokers, with --tiered-storage
//
// Ports, directories and configs are checked before anything is written.

const remoteDir = "remote"

type quickstart struct {
	data, version                      string
	port, zkPort, consolePort, brokers int // port 0 is a free one, but disables the console
	tiered, temporary, faults          bool
	topics                             []localcluster.Topic
	overrides                          map[string]string

	log           *logrus.Entry
	notifySystemd func()
	readyLine     io.Writer       // nil without --output json
	stdinClosed   <-chan struct{} // nil without --stop-with-stdin

	// These are set during the start.
	addrs           []string // of the brokers
	zkAddr, control string
}

func (q quickstart) run() error {
	if err := q.choosePorts(); err != nil {
		return err
	}
	if q.temporary {
		return q.runTemporary()
	}
	values, err := q.check()
	if err != nil {
		return err
	}
	zk, err := startLocalZooKeeper(q.zooKeeperDir(), q.zkAddr, q.log)
	if err != nil {
		return fmt.Errorf("cannot start the embedded ZooKeeper: %w", err)
	}
	defer zk.Close()
	if err := q.makeRemoteStore(); err != nil {
		return err
	}
	if q.brokers > 1 {
		return q.runChildren(zk)
	}
	n, err := standalone.Start(values, node.Options{Version: q.version, Log: q.log})
	if err != nil {
		return err
	}
	stopped, restore := stopContext(zk.Done(), n.LogDirsOffline(), n.ZooKeeperBehind(), q.stdinClosed)
	defer restore()
	if n.AwaitStarted(stopped) {
		if err := q.finishStart(stopped, nil); err != nil {
			return errors.Join(err, n.Stop())
		}
	}
	<-stopped.Done()
	restore()
	fmt.Println("Stopping; everything is kept in", q.data)
	return errors.Join(zk.Err(), n.Stop())
}

func (q quickstart) remoteStore() string {
	dir, _ := filepath.Abs(filepath.Join(q.data, remoteDir)) // makeRemoteStore fails for ""
	return dir
}

func (q quickstart) makeRemoteStore() error {
	if !q.tiered {
		return nil
	}
	if err := os.MkdirAll(q.remoteStore(), 0o755); err != nil {
		return fmt.Errorf("cannot create the remote store: %w", err)
	}
	return nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func (q quickstart) brokerDir(id int) string {
	return filepath.Join(q.data, fmt.Sprintf("broker-%d", id))
}
func (q quickstart) zooKeeperDir() string { return filepath.Join(q.data, "zookeeper") }

// brokerConfig returns the config of one broker. Replication factors and min.insync.replicas fit
// the number of brokers, so that clients work with their defaults.
func (q quickstart) brokerConfig(id int) map[string]string {
	factor, minISR := min(q.brokers, 3), 1
	if q.brokers >= 3 {
		minISR = 2
	}
	configs := map[string]string{
		"broker.id":                                strconv.Itoa(id),
		"listeners":                                "PLAINTEXT://" + q.addrs[id-1],
		"log.dirs":                                 q.brokerDir(id),
		"zookeeper.connect":                        q.zkAddr,
		"zookeeper.session.timeout.ms":             "6000",
		"num.partitions":                           "1",
		"default.replication.factor":               strconv.Itoa(factor),
		"min.insync.replicas":                      strconv.Itoa(minISR),
		"offsets.topic.replication.factor":         strconv.Itoa(factor),
		"transaction.state.log.replication.factor": strconv.Itoa(factor),
		"transaction.state.log.min.isr":            strconv.Itoa(minISR),
		"group.initial.rebalance.delay.ms":         "0",
		"group.coordinator.rebalance.protocols":    "classic,consumer,share",
		"controlled.shutdown.retry.backoff.ms":     "200", // all stop at once, so the last cannot move leadership
	}
	maps.Copy(configs, q.chosenConfigs(id))
	return configs
}

// chosenConfigs returns the configs that follow from the flags.
func (q quickstart) chosenConfigs(id int) map[string]string {
	configs := map[string]string{}
	if id == 1 && q.consolePort != 0 {
		configs["barnabas.console.listener"] = loopback(q.consolePort)
		configs["barnabas.console.cluster.name"] = "quickstart"
	}
	if q.tiered {
		configs["remote.log.storage.system.enable"] = "true"
		configs["rsm.config.storage.root"] = q.remoteStore()
		configs["rlmm.config.remote.log.metadata.topic.replication.factor"] = strconv.Itoa(min(q.brokers, 3))
		configs["rlmm.config.remote.log.metadata.topic.num.partitions"] = "5"
		// With Kafka's intervals, a first try would show no effect for five minutes.
		configs["remote.log.manager.task.interval.ms"] = "1000"
		configs["log.retention.check.interval.ms"] = "5000"
	}
	maps.Copy(configs, q.overrides)
	return configs
}
