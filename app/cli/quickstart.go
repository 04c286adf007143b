package cli

import (
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/sirupsen/logrus"

	"barnabas/app/localcluster"
	"barnabas/internal/host/ports"
	"barnabas/tools/input/quickstartfile"
)

// The quickstart keeps ZooKeeper's data and the log directories under one directory, so that they
// are moved and deleted together.
//
//	DATA/quickstart.json     the brokers, ports and overrides for the next run
//	DATA/running             the control address and the brokers, while it runs
//	DATA/demo-topic-id       the topic that --demo has created
//	DATA/zookeeper/          the embedded ZooKeeper
//	DATA/broker-N/           the log directory of broker N
//	DATA/broker-N.log        its output
//	DATA/console-users       the console's user, if the brokers need a login
//	DATA/broker-1-console/   the console's history and plans
//	DATA/remote/             the remote store of all brokers, with --tiered-storage
//
// Ports, directories and configs are checked before anything is written.

const remoteDir = "remote"

type quickstart struct {
	data, version             string
	layout                    layout            // with the flags applied
	storedOverrides           map[string]string // those of the previous run
	brokers                   int               // how many the layout has at the start
	countGiven                bool              // --brokers is given, and decides which brokers without data start
	unasked                   []int             // the brokers beyond --brokers, which start because they have data
	tiered, temporary, faults bool
	demo                      bool
	topics                    []localcluster.Topic

	log           *logrus.Entry
	notifySystemd func()
	readyLine     io.Writer       // nil without --output json
	stdinClosed   <-chan struct{} // nil without --stop-with-stdin

	// These are set during the start.
	reserved        *ports.Reservations // the ports that were 0, for the whole run
	addrs           map[int]string      // of the brokers, by id
	zkAddr, control string
	secured         bool // an override has given the brokers' listener TLS or SASL
	consoleLogin    consoleLogin
}

func (q quickstart) run() error {
	if _, running := quickstartfile.In(q.data); running && !q.temporary {
		return fmt.Errorf("a quickstart is already running in %s; for a second cluster, choose another --data and other ports", q.data)
	}
	q.reserved = new(ports.Reservations)
	defer q.reserved.Release()
	if err := q.choosePorts(); err != nil {
		return err
	}
	if err := q.checkConfigs(); err != nil {
		return err
	}
	if err := q.checkDemo(); err != nil {
		return err
	}
	if q.temporary {
		return q.runTemporary()
	}
	if err := q.checkData(); err != nil {
		return err
	}
	zk, err := startLocalZooKeeper(q.zooKeeperDir(), q.zkAddr, q.log)
	if err != nil {
		return fmt.Errorf("cannot start the embedded ZooKeeper: %w", err)
	}
	defer zk.Close()
	if !q.countGiven {
		if err := q.forgetRemovedBrokers(); err != nil {
			q.log.Warnf("Cannot tell whether the brokers without a log directory were drained, so they start: %v", err)
		}
	}
	if err := q.makeRemoteStore(); err != nil {
		return err
	}
	if err := q.addConsoleUser(); err != nil {
		return err
	}
	return q.supervise(zk)
}

// addresses returns the addresses of the brokers, in the order of their ids.
func (q quickstart) addresses() (addresses []string) {
	for _, id := range slices.Sorted(maps.Keys(q.addrs)) {
		addresses = append(addresses, q.addrs[id])
	}
	return addresses
}

func (q quickstart) remoteStore() string {
	dir, _ := filepath.Abs(filepath.Join(q.data, remoteDir)) // makeRemoteStore fails for ""
	return dir
}

func (q quickstart) makeRemoteStore() error {
	if !q.tiered {
		return nil
	}
	if err := os.MkdirAll(q.remoteStore(), 0o750); err != nil {
		return fmt.Errorf("cannot create the remote store: %w", err)
	}
	return nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func brokerDir(data string, id int) string { return filepath.Join(data, fmt.Sprint("broker-", id)) }
func brokerLog(data string, id int) string { return brokerDir(data, id) + ".log" }

func (q quickstart) zooKeeperDir() string { return filepath.Join(q.data, "zookeeper") }

// isNew reports whether no earlier run has left a cluster.
func (q quickstart) isNew() bool {
	_, err := os.Stat(q.zooKeeperDir())
	return q.temporary || err != nil
}

// replicationFactor is the default of new topics, which need that many running brokers.
func (q quickstart) replicationFactor() int { return min(q.layout.ReplicationFactor, q.brokers) }

// brokerConfig returns the config of one broker. Replication factors and min.insync.replicas fit
// the number of brokers, so that clients work with their defaults.
func (q quickstart) brokerConfig(id int) map[string]string {
	factor := q.replicationFactor()
	minISR := 1
	if factor >= 3 {
		minISR = 2
	}
	configs := map[string]string{
		"broker.id":                                strconv.Itoa(id),
		"listeners":                                "PLAINTEXT://" + q.addrs[id],
		"log.dirs":                                 brokerDir(q.data, id),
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
	if q.brokers == 1 {
		configs["barnabas.flush.policy"] = "kafka" // a lone broker would sync each acks=all write
	}
	maps.Copy(configs, q.chosenConfigs(id))
	return configs
}

// chosenConfigs returns the configs that follow from the flags.
func (q quickstart) chosenConfigs(id int) map[string]string {
	configs := map[string]string{}
	if q.tiered {
		configs["remote.log.storage.system.enable"] = "true"
		configs["rsm.config.storage.root"] = q.remoteStore()
		configs["rlmm.config.remote.log.metadata.topic.replication.factor"] = strconv.Itoa(q.replicationFactor())
		configs["rlmm.config.remote.log.metadata.topic.num.partitions"] = "5"
		// With Kafka's intervals, a first try would show no effect for five minutes.
		configs["remote.log.manager.task.interval.ms"] = "1000"
		configs["log.retention.check.interval.ms"] = "5000"
	}
	maps.Copy(configs, q.layout.Overrides)
	if id == 1 && q.secured { // only a broker has the credentials that the console then needs
		maps.Copy(configs, q.consoleConfigs())
	} else {
		delete(configs, consoleListener)
	}
	return configs
}
