package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
	"barnabas/internal/protocol/apis"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/zkstate"
)

func (j *judge) isKRaft() bool {
	for _, p := range j.Snapshot.Protocols {
		if !p.APIs.KRaft() {
			return false
		}
	}
	return len(j.Snapshot.Protocols) > 0 || j.Snapshot.ZooKeeper.State == cluster.ZooKeeperNotUsed
}

// isBarnabas recognizes a broker that was replaced already. Barnabas has the request versions of
// Kafka 3.9, but not its Envelope API.
func (j *judge) isBarnabas(id int32) bool {
	served := j.Snapshot.Protocols[id].APIs
	_, envelope := served[kmsg.Envelope]
	return served.Release() == "3.9" && !envelope
}

// kafkaBrokers are the registered brokers that remain to be replaced.
func (j *judge) kafkaBrokers() (ids []int32) {
	for _, b := range j.Snapshot.Brokers {
		if !j.isBarnabas(b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

func (j *judge) listBrokers() {
	for _, b := range j.Snapshot.Brokers {
		line := Broker{ID: b.ID, Address: b.Address(), Controller: b.ID == j.Snapshot.Controller && !j.isKRaft()}
		p, known := j.Snapshot.Protocols[b.ID]
		switch {
		case !known:
		case j.isBarnabas(b.ID):
			line.Software = new("barnabas")
		default:
			line.Software = new("kafka")
			// The default protocol version is that of the release, and distinguishes 2.5 from 2.4.
			if release, _, _ := strings.Cut(j.Configs[b.ID].Defaults[apis.IBPKey], "-"); release != "" {
				line.Release = &release
			}
		}
		if p.Version != nil && !p.APIs.KRaft() {
			line.Protocol = new(apis.ShortIBP(*p.Version))
		}
		j.report.Brokers = append(j.report.Brokers, line)
	}
}

// protocolToSet is the inter.broker.protocol.version that a broker's config file needs, or "".
// Kafka's default is its own release, and Barnabas's is 3.9.
func (j *judge) protocolToSet(id int32) string {
	version := j.Snapshot.Protocols[id].Version
	if _, set := j.static(id)[apis.IBPKey]; set || version == nil || *version == config.V3_9IV0 || *version < apis.OldestIBP {
		return ""
	}
	return apis.ShortIBP(*version)
}

func (j *judge) versions() {
	inUse := map[config.ProtocolVersion]bool{}
	for _, id := range slices.Sorted(maps.Keys(j.Snapshot.Protocols)) {
		p, brokers := j.Snapshot.Protocols[id], []int32{id}
		if p.Version != nil {
			inUse[*p.Version] = true
		}
		switch value := j.protocolToSet(id); {
		case p.APIs.KRaft():
			j.add(kraftMigration("the broker runs in KRaft mode", brokers))
		case p.APIs.Release() == "":
			j.add(finding.Finding{Rule: "kafka_too_old", Severity: finding.Blocker, About: finding.Brokers(brokers...),
				Summary: "the broker is older than Kafka 2.4, the oldest release that Barnabas can replicate with",
				Advice:  "upgrade Kafka to 2.4 or later and raise " + apis.IBPKey + "; or stop the whole cluster and start Barnabas on its log directories"})
		case p.Version != nil && *p.Version < apis.OldestIBP:
			j.add(finding.Finding{Rule: "protocol_version_too_old", Severity: finding.Blocker, About: finding.Brokers(brokers...), Subjects: []string{apis.IBPKey},
				Summary: fmt.Sprintf("%s is %s, and Barnabas supports 2.4 and later", apis.IBPKey, apis.ShortIBP(*p.Version)),
				Advice:  "set it to 2.4 or later, and restart the Kafka brokers one at a time"})
		case value != "":
			j.add(finding.Finding{Rule: "protocol_version_not_set", Severity: finding.Warning, About: finding.Brokers(brokers...), Subjects: []string{apis.IBPKey},
				Summary: fmt.Sprintf("%s is not set: Kafka uses %s, but Barnabas would use 3.9 and does not start beside older brokers", apis.IBPKey, value),
				Advice:  fmt.Sprintf("add %s=%s to server.properties, as the steps do; Kafka needs no restart for it", apis.IBPKey, value)})
		}
	}
	if len(inUse) > 1 {
		var names []string
		for _, v := range slices.Sorted(maps.Keys(inUse)) {
			names = append(names, apis.ShortIBP(v))
		}
		j.add(finding.Finding{Rule: "protocol_versions_differ", Severity: finding.Warning, Subjects: []string{apis.IBPKey},
			Summary: fmt.Sprintf("the brokers have different values of %s (%s), as during an upgrade", apis.IBPKey, strings.Join(names, ", ")),
			Advice:  "finish that upgrade first, so that all brokers have the same value"})
	}
	for _, id := range slices.Sorted(maps.Keys(j.Snapshot.Protocols)) {
		j.protocolTooNew(id)
	}
}

// protocolTooNew makes the comparison with which a broker refuses to start.
func (j *judge) protocolTooNew(id int32) {
	version := j.Snapshot.Protocols[id].Version
	if parsed, err := config.ParseProtocolVersion(config.Trim(j.static(id)[apis.IBPKey])); err == nil {
		version = &parsed
	}
	for _, other := range slices.Sorted(maps.Keys(j.Snapshot.Protocols)) {
		served := j.Snapshot.Protocols[other].APIs
		if version == nil || other == id || served.Release() == "" {
			continue
		}
		if err := served.Check(other, *version); err != nil {
			j.add(finding.Finding{Rule: "protocol_version_mismatch", Severity: finding.Blocker, About: finding.Brokers(id), Subjects: []string{apis.IBPKey},
				Summary: fmt.Sprintf("%s is %s, which is too high for other brokers", apis.IBPKey, apis.ShortIBP(*version)), Advice: err.Error()})
			return
		}
	}
}

func kraftMigration(cause string, brokers []int32, subjects ...string) finding.Finding {
	return finding.Finding{Rule: "kraft_migration", Severity: finding.Blocker, About: finding.Brokers(brokers...), Subjects: subjects, Summary: cause,
		Advice: "Barnabas cannot follow a KRaft controller: revert the migration and remove its configs (docs/migration.md#reverting-a-migration-to-kraft)"}
}

func (j *judge) znodes() {
	switch z := j.Znodes; {
	case z == nil && j.ZnodesErr != nil:
		j.add(finding.Finding{Rule: "zookeeper_not_read", Severity: finding.Unknown, Summary: "ZooKeeper could not be read: " + j.ZnodesErr.Error(),
			Advice: "correct --zookeeper, --zk-tls-config-file or the JAAS file in KAFKA_OPTS"})
	case z == nil:
		j.notChecked("ZooKeeper's znodes (JMX ports, a KRaft controller, what a reverted migration left): pass --zookeeper or --config")
	case z.ClusterID != j.Snapshot.ClusterID:
		j.add(finding.Finding{Rule: "zookeeper_other_cluster", Severity: finding.Blocker, Subjects: []string{"zookeeper.connect"},
			Summary: fmt.Sprintf("the brokers are cluster %s, but ZooKeeper has cluster id %q", j.Snapshot.ClusterID, z.ClusterID),
			Advice:  "correct zookeeper.connect or --zookeeper, with its chroot, or --bootstrap-server"})
	case z.KRaft != nil:
		j.add(kraftMigration(zkstate.ControllerPath+" in ZooKeeper names a KRaft controller", nil, zkstate.ControllerPath))
	case z.Migration:
		j.add(finding.Finding{Rule: "kraft_migration_reverted", Severity: finding.Warning, Subjects: []string{zkstate.MigrationPath},
			Summary: zkstate.MigrationPath + " in ZooKeeper is left from a migration to KRaft; another one would skip copying the metadata",
			Advice:  "if no KRaft controller runs, delete it with zookeeper-shell"})
	}
}

// jmx warns of what JMX clients lose. Which programs connect is not visible from outside.
func (j *judge) jmx() {
	if j.Znodes == nil {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(j.Znodes.JMXPorts)) {
		if !slices.Contains(j.kafkaBrokers(), id) {
			continue
		}
		j.add(finding.Finding{Rule: "jmx_in_use", Severity: finding.Warning, About: finding.Brokers(id),
			Summary: "the broker has a JMX port. Barnabas serves it read-only, without the JVM's GC, thread and memory pool MBeans and some of Kafka's",
			Advice: "keep JMX_PORT and KAFKA_JMX_OPTS, and compare the MBeans that your dashboards and alerts read with " +
				"docs/monitoring.md#what-is-missing: an alert on a missing one never fires"})
		if j.Host != nil && j.Host.Report.BrokerID == id && !j.Host.Report.JMX {
			j.add(finding.Finding{Rule: "jmx_not_in_environment", Severity: finding.Warning, About: finding.Brokers(id), Subjects: []string{"JMX_PORT"},
				Summary: fmt.Sprintf("Kafka serves JMX on port %d, but the environment that was checked names no JMX port", j.Znodes.JMXPorts[id]),
				Advice:  useKafkasEnvironment})
		}
	}
}
