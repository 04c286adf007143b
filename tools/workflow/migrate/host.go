package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/preflight"
	"barnabas/internal/storage/commitlog"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
	"barnabas/zkstate"
)

// Preflight runs the validations of a broker's start, and calls inspect with a read-only ZooKeeper
// session that has the broker's login.
type Preflight func(ctx context.Context, v *config.Values, inspect func(*zkstate.Client)) *preflight.Report

// Host is one broker's config file, checked with the files and the environment that it needs.
type Host struct {
	File      map[string]string // with overrides, and with references resolved
	Overrides []string
	Refused   bool // File has errors, which Judge reports
	Report    *preflight.Report
	Stored    map[plan.Partition]bool // the replicas in its log directories
	Foreign   []string                // the directories in them that belong to no replica
	Java      map[string]string       // the system properties of the environment
	Agents    []string                // the jars of its Java agents

	Kafka    *Process // nil if it could not be read
	KafkaErr error    // why

	AccessFiles  []string         // the JAAS file and the stores, which say who can connect
	ChangedFiles []string         // those of them that may not be what Kafka has read
	Unbound      map[string]error // by config, why an address of Barnabas's own could not be bound
}

// CheckHost sets Host, and Znodes if ZooKeeper is reached. It fails if the file cannot be read.
func (f *Facts) CheckHost(ctx context.Context, path string, overrides []string, check Preflight) error {
	set, unresolved := config.Read(path, overrides)
	if set == nil && !errors.As(unresolved, new(*config.InvalidError)) {
		return unresolved
	}
	mistakes := config.PrepareStart(set)
	v, refused := config.Examine(set)
	f.Host = &Host{File: set, Overrides: overrides, Refused: len(refused) > 0, Stored: map[plan.Partition]bool{}}
	f.Host.Report = check(ctx, v, func(zk *zkstate.Client) { f.ReadZnodes(ctx, zk) })
	for _, err := range append(mistakes, unresolved) {
		f.Host.Report.Refuse(preflight.Config, err)
	}
	for _, dir := range v.LogDirs() {
		entries, _ := os.ReadDir(dir) // its replicas are then reported as missing
		for _, e := range entries {
			switch tp, _, ok := commitlog.PartitionOfDir(e.Name()); {
			case ok:
				f.Host.Stored[plan.Partition{Topic: tp.Topic, ID: tp.Partition}] = true
			case tp.Topic == "" && e.IsDir() && e.Name() != "remote-log-index-cache":
				f.Host.Foreign = append(f.Host.Foreign, filepath.Join(dir, e.Name()))
			}
		}
	}
	f.Host.compareWithProcess(v, f.Configs[f.Host.Report.BrokerID])
	f.Host.bindOwnListeners(v)
	if _, err := preflight.WritableDir(logging.DaemonDir(), "kafkaServer.out", "kafkaServer.pid"); err != nil {
		f.Host.Report.Refuse(preflight.LogFiles, fmt.Errorf("kafka-server-start -daemon writes to %s: %w", logging.DaemonDir(), err))
	}
	return nil
}

func (h *Host) compareWithProcess(v *config.Values, running Configs) {
	java, _ := config.ReadJava(config.ServerJavaOptions()) // the Report has the error
	h.Java, h.Agents = java.System, agentJars([]string{config.ServerJavaOptions()})
	h.AccessFiles = accessFiles(h.Java, h.File, running.ClusterWide, running.PerBroker)
	if h.Kafka, h.KafkaErr = findProcess(v.LogDirs()); h.Kafka != nil {
		h.ChangedFiles = slices.DeleteFunc(slices.Clone(h.AccessFiles), h.Kafka.hasRead)
		h.Foreign = slices.DeleteFunc(h.Foreign, h.Kafka.hasRead) // a vendor's Kafka has started with it
	}
}

// bindOwnListeners tries the addresses that Barnabas would bind besides Kafka's listeners. A port
// of Kafka's process, such as that of its JMX exporter, is free after the swap.
func (h *Host) bindOwnListeners(v *config.Values) {
	h.Unbound = map[string]error{}
	users := map[int]string{}
	listeners, _ := v.Listeners() // Judge reports the error
	for _, l := range listeners {
		users[int(l.Port)] = "listener " + l.Name
	}
	for _, name := range []string{"barnabas.console.listener", "barnabas.metrics.listener", "barnabas.pprof.listener"} {
		_, number, _ := net.SplitHostPort(v.String(name)) // it is valid or empty
		port, _ := strconv.Atoi(number)
		if port == 0 {
			continue
		}
		l, err := net.Listen("tcp", v.String(name))
		switch {
		case err == nil:
			defer l.Close() // open until the end, so that two configs cannot have one address
		case errors.Is(err, syscall.EADDRINUSE) && users[port] != "":
			h.Unbound[name] = fmt.Errorf("%s has port %d too", users[port], port)
		case !errors.Is(err, syscall.EADDRINUSE) || h.Kafka == nil || !h.Kafka.listensOn(port):
			h.Unbound[name] = err
		}
		users[port] = name
	}
}

// hostRules are the rule and the remedy for the problems of each area.
var hostRules = map[preflight.Area]struct{ rule, remedy string }{
	preflight.Config: {"config_problem", "correct the config, or the file or variable that it names"},
	preflight.Security: {"security_setup",
		"correct the key store, the JAAS entry or the Java option; the user that runs the broker must be able to read the files"},
	preflight.ZooKeeper: {"zookeeper_access", "run the check on the broker's host, with Kafka's zookeeper.* configs and KAFKA_OPTS"},
	preflight.LogDirs:   {"log_dirs", "correct log.dirs, broker.id or the permissions; run the check on the broker's host as the user that runs Kafka"},
	preflight.LogFiles:  {"log_files", "set LOG_DIR to a directory that the broker's user can write, such as that of Kafka's server.log"},
	preflight.Peers: {"inter_broker_login",
		"correct the broker's login or its key and trust stores; run the check on the broker's host, with Kafka's KAFKA_OPTS"},
	preflight.Monitoring: {"monitoring", "see docs/monitoring.md, and point what reads these metrics at /metrics, JMX or Jolokia"},
}

func (j *judge) host() {
	others := j.kafkaBrokers()
	if j.Host != nil {
		others = slices.DeleteFunc(others, func(id int32) bool { return id == j.Host.Report.BrokerID })
		j.hostProblems()
	}
	if len(others) > 0 {
		j.notChecked("key stores, JAAS files, Java options and agents, hidden config values and log directories of broker %s: "+
			"pass --config on each broker's host, as the steps do", strings.Trim(strings.ReplaceAll(fmt.Sprint(others), " ", ","), "[]"))
	}
}

func (j *judge) hostProblems() {
	id := j.Host.Report.BrokerID
	var brokers []int32
	if id >= 0 {
		brokers = []int32{id}
	}
	for _, p := range j.Host.Report.Problems {
		f := finding.Finding{Rule: hostRules[p.Area].rule, Severity: finding.Warning, About: finding.Brokers(brokers...), Summary: p.Text, Advice: hostRules[p.Area].remedy}
		switch {
		case p.Level == preflight.Refused:
			f.Severity, f.Summary = finding.Blocker, "Barnabas would not start: "+p.Text
		case p.Area == preflight.Config && j.Host.Refused:
			continue // dynamic configs cannot be applied to such a file
		case p.Level == preflight.Unknown:
			f.Severity = finding.Unknown
		case p.Area == preflight.LogDirs && p.Level == preflight.Warning, p.PasswordLost:
			f.Severity = finding.Blocker // the broker would run without some replicas, or without a password
		case p.Area == preflight.Peers:
			f.Severity = finding.Blocker // the broker would run, but not replicate
		case p.Level == preflight.Info:
			f.Severity, f.Advice = finding.Note, "nothing"
		}
		j.add(f)
	}
	if _, responds := j.Snapshot.Views[id]; !responds {
		j.add(finding.Finding{Rule: "config_of_other_broker", Severity: finding.Blocker, Subjects: []string{"broker.id"},
			Summary: fmt.Sprintf("the config file is for broker.id %d, which is not a live broker of this cluster", id),
			Advice:  "pass the file, and any --override, that a broker of this cluster was started with"})
		return
	}
	if !j.isBarnabas(id) {
		j.missingReplicas(id)
		j.drift(id)
		j.dynamicReferences(id, j.Host.Report.DynamicReferences...)
		j.unbound(id)
		if len(j.Host.Foreign) > 0 {
			j.add(finding.Finding{Rule: "rollback_fails", Severity: finding.Blocker, About: finding.Brokers(id), Subjects: j.Host.Foreign,
				Summary: "Kafka does not start with these in its log directories, so it could not be brought back",
				Advice:  "move them out of the log directories"})
		}
	}
}

func (j *judge) unbound(id int32) {
	for _, name := range slices.Sorted(maps.Keys(j.Host.Unbound)) {
		f := finding.Finding{Rule: "address_not_available", Severity: finding.Blocker, About: finding.Brokers(id), Subjects: []string{name},
			Summary: fmt.Sprintf("Barnabas would not start: %s: %v", name, j.Host.Unbound[name]), Advice: "choose a free port and an address of this host"}
		if j.Host.Kafka == nil && errors.Is(j.Host.Unbound[name], syscall.EADDRINUSE) {
			f.Severity, f.Summary = finding.Unknown, fmt.Sprintf("the address of %s is in use, perhaps by Kafka", name)
			f.Advice += ", or run the check as Kafka's user"
		}
		j.add(f)
	}
}

// missingReplicas finds log.dirs that are not the running broker's: Barnabas would start empty.
func (j *judge) missingReplicas(id int32) {
	var missing []string
	for _, dir := range j.Snapshot.Dirs[id] {
		for _, r := range dir.Replicas {
			if !j.Host.Stored[r.Partition] {
				missing = append(missing, r.Partition.String())
			}
		}
	}
	if len(missing) > 0 {
		j.add(finding.Finding{Rule: "replicas_not_in_log_dirs", Severity: finding.Blocker, About: finding.Brokers(id), Subjects: missing,
			Summary: "the broker has these replicas, but the log directories of the config file do not; Barnabas would start without them",
			Advice:  hostRules[preflight.LogDirs].remedy})
	}
}
