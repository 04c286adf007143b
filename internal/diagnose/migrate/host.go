package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"barnabas/admin/plan"
	"barnabas/broker/commitlog"
	"barnabas/config"
	"barnabas/internal/base/ibp"
	"barnabas/internal/base/preflight"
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
}

// CheckHost sets Host, and Znodes if ZooKeeper is reached. It fails if the file cannot be read.
func (f *Facts) CheckHost(ctx context.Context, path string, overrides []string, check Preflight) error {
	set, unresolved := config.Read(path, overrides)
	if set == nil && !errors.As(unresolved, new(*config.InvalidError)) {
		return unresolved
	}
	v, refused := config.Examine(set)
	f.Host = &Host{File: set, Overrides: overrides, Refused: len(refused) > 0, Stored: map[plan.Partition]bool{}}
	f.Host.Report = check(ctx, v, func(zk *zkstate.Client) { f.ReadZnodes(ctx, zk) })
	f.Host.Report.Refuse(preflight.Config, unresolved)
	for _, dir := range v.LogDirs() {
		entries, _ := os.ReadDir(dir) // its replicas are then reported as missing
		for _, e := range entries {
			if tp, _, ok := commitlog.PartitionOfDir(e.Name()); ok {
				f.Host.Stored[plan.Partition{Topic: tp.Topic, ID: tp.Partition}] = true
			}
		}
	}
	return nil
}

// hostRules are the rule and the remedy for the problems of each area.
var hostRules = map[preflight.Area]struct{ rule, remedy string }{
	preflight.Config: {"config_problem", "correct the config, or the file or variable that it names"},
	preflight.Security: {"security_setup",
		"correct the key store, the JAAS entry or the Java option; the user that runs the broker must be able to read the files"},
	preflight.ZooKeeper:  {"zookeeper_access", "run the check on the broker's host, with Kafka's zookeeper.* configs and KAFKA_OPTS"},
	preflight.LogDirs:    {"log_dirs", "correct log.dirs, broker.id or the permissions; run the check on the broker's host as the user that runs Kafka"},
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
		f := Finding{Rule: hostRules[p.Area].rule, Severity: Warning, Brokers: brokers, Cause: p.Text, Remedy: hostRules[p.Area].remedy}
		switch {
		case p.Level == preflight.Refused:
			f.Severity, f.Cause = Blocker, "Barnabas would not start: "+p.Text
		case p.Area == preflight.Config && j.Host.Refused:
			continue // dynamic configs cannot be applied to such a file
		case p.Level == preflight.Unknown:
			f.Severity = Unknown
		case p.Area == preflight.LogDirs && p.Level == preflight.Warning, p.Area == preflight.Config && strings.Contains(p.Text, "cannot be decrypted"):
			f.Severity = Blocker // the broker would run without some replicas, or without a password
		case p.Level == preflight.Info:
			f.Severity, f.Remedy = Note, "nothing"
		}
		j.add(f)
	}
	if _, responds := j.Snapshot.Views[id]; !responds {
		j.add(Finding{Rule: "config_of_other_broker", Severity: Blocker, Subjects: []string{"broker.id"},
			Cause:  fmt.Sprintf("the config file is for broker.id %d, which is not a live broker of this cluster", id),
			Remedy: "pass the file, and any --override, that a broker of this cluster was started with"})
		return
	}
	if !j.isBarnabas(id) {
		j.missingReplicas(id)
		j.drift(id)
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
		j.add(Finding{Rule: "replicas_not_in_log_dirs", Severity: Blocker, Brokers: []int32{id}, Subjects: missing,
			Cause:  "the broker has these replicas, but the log directories of the config file do not; Barnabas would start without them",
			Remedy: hostRules[preflight.LogDirs].remedy})
	}
}

// drift finds what the swap would change besides the software: edits since Kafka's start, and its
// overrides.
func (j *judge) drift(id int32) {
	running, read := j.Configs[id]
	if !read {
		return
	}
	var changed []string
	for _, name := range union(sortedKeys(running.Static), sortedKeys(j.Host.File)) {
		was, wasSet := running.Static[name]
		is, isSet := j.Host.File[name]
		switch {
		case name == "node.id", name == "broker.id", strings.HasPrefix(name, "config.providers"), strings.HasPrefix(name, "barnabas."):
		case name == ibp.Key && j.Snapshot.Protocols[id].Version != nil:
			if version, err := config.ParseProtocolVersion(is); err == nil && version != *j.Snapshot.Protocols[id].Version {
				changed = append(changed, name)
			}
		case wasSet != isSet, !running.Hidden[name] && config.Trim(was) != is:
			changed = append(changed, name)
		}
	}
	for _, name := range changed {
		f := Finding{Rule: "config_file_differs", Severity: Warning, Brokers: []int32{id}, Subjects: []string{name},
			Cause:  "these configs differ between the file and the running broker, so the swap would also change them",
			Remedy: "if Kafka was started with --override, put those values into the file; if the edits are meant, restart Kafka with them first"}
		if riskyChange.MatchString(name) {
			f.Severity = Blocker
		}
		j.add(f)
	}
}

// riskyChange matches the configs whose change can delete records, admit clients or cut them off.
var riskyChange = regexp.MustCompile(`^(listeners|advertised\.|authorizer\.class|allow\.everyone|log\.retention\.(ms|min|hours|bytes)|log\.cleanup)`)
