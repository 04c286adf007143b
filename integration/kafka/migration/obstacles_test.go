package migration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/workflow/migrate"
	"barnabas/zkstate"
)

// obstacle is an expected finding of migrate check: its rule, its severity and a part of its text.
type obstacle struct {
	severity   finding.Severity
	rule, text string
}

func requireFindings(t *testing.T, r migrate.Report, planted ...obstacle) {
	t.Helper()
	for _, o := range planted {
		assert.True(t, slices.ContainsFunc(r.Findings, func(f migrate.Entry) bool {
			return f.Rule == o.rule && f.Severity == o.severity && f.Remedy != "" && strings.Contains(fmt.Sprint(f.Subjects, f.Cause), o.text)
		}), "%v is not among the findings", o)
	}
	if t.Failed() {
		t.Fatalf("%+v", r.Findings)
	}
	t.Logf("%d obstacles are named", len(planted))
}

// withPlugins returns a Kafka broker program with the plug-in classes in testdata and a JMX port.
func withPlugins(t *testing.T, version string) cluster.Program {
	classes := t.TempDir()
	out, err := exec.Command(lane.Program(t, "javac"), "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none",
		"-cp", lane.KafkaJars(t, version)+"/*", "-d", classes, "testdata/Plugins.java").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Kafka(version)(t, properties)
		cmd.Args[slices.Index(cmd.Args, "-cp")+1] += ":" + classes
		jmx := fmt.Sprintf("-D.host=127.0.0.1 -D.port=%d -D.rmi.port=%[1]d -D.authenticate=false -D.ssl=false", lane.Port(t))
		options := strings.Fields(strings.ReplaceAll(jmx, "-D.", "-Dcom.sun.management.jmxremote.") + " -Djava.rmi.server.hostname=127.0.0.1")
		cmd.Args = slices.Insert(cmd.Args, 1, options...)
		return cmd
	}
}

func TestMigrateCheckReportsEachObstacle(t *testing.T) {
	eachVersion(t, "2.4", "3.9.1", func(t *testing.T, version string) {
		c := cluster.StartProgram(t, withPlugins(t, version), zooKeeper(t), 2, map[string]string{
			"authorizer.class.name": "Plugins$Authorizer", "super.users": "User:ANONYMOUS;User:broker", "principal.builder.class": "Plugins$Principals",
			"create.topic.policy.class.name": "Plugins$Policy", "alter.config.policy.class.name": "Plugins$Policy",
			"client.quota.callback.class": "Plugins$Quotas", "replica.selector.class": "Plugins$Selector", "kafka.metrics.reporters": "Plugins$Yammer",
			"listener.name.inner.plain.sasl.server.callback.handler.class": "Plugins$Logins",
			"num.network.threads": "2", "log.retention.hour": "1", "log.cleaner.enable": "false", "zookeeper.session.timeout.ms": "40000",
		}, func(id int) map[string]string {
			own := saslBetweenBrokers(t)
			own["listener.name.inner.plain.sasl.jaas.config"] = strings.Replace(plainLogin, ";", ` user_guest="guest";`, 1)
			if id == 2 && version != "2.4.1" {
				own[ibpKey] = map[string]string{"2.8.2": "2.7", "3.9.1": "3.8"}[version]
			}
			return own
		})
		client, zk, ctx := newClient(t, c, kgo.DisableIdempotentWrite()), cluster.ConnectZooKeeper(t, c.ZooKeeper), lane.Patience(t)
		cluster.CreateTopic(t, client, "single", 2, 1)
		cluster.CreateTopic(t, client, "tight", 1, 2, "min.insync.replicas=2")
		cluster.CreateTopic(t, client, "rotten", 1, 2, "segment.bytes=1000")
		for range 5 {
			require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "rotten", Value: fmt.Appendf(nil, "%x", pki.Root(t, "noise").Chain[0].Raw)}).FirstErr())
		}
		for _, topic := range []string{"tiered", "vendor"} {
			cluster.CreateTopic(t, client, topic, 1, 2)
		}
		awaitHealthy(t, c)
		// Kafka accepts these topic configs only if they are written directly to ZooKeeper, or with
		// a storage plug-in.
		require.NoError(t, zk.SetEntityConfig(ctx, zkstate.TopicEntity, "vendor", zkstate.EntityConfig{"confluent.value.schema.validation": "true"}))
		require.NoError(t, zk.SetEntityConfig(ctx, zkstate.TopicEntity, "tiered", zkstate.EntityConfig{"remote.storage.enable": "true"}))
		require.NoError(t, zk.CreateRecursive(ctx, zkstate.MigrationPath, zkstate.Migration{}.Encode()))
		require.NoError(t, zk.SetEntityConfig(ctx, zkstate.BrokerEntity, zkstate.DefaultEntity, zkstate.EntityConfig{"metric.reporters": "Plugins$Reporter"}))
		require.Eventually(t, func() bool {
			out, _ := run(t, "config", "get", "broker", "1", "metric.reporters", "--bootstrap-server", c.Bootstrap())
			return strings.Contains(out, "Plugins$Reporter")
		}, patience, pace)

		tree := znodes(t, zk)
		report, code := runMigrateCheck(t, c.Bootstrap())
		assert.Equal(t, []any{5, migrate.NoGo}, []any{code, report.Decision})
		requireFindings(t, report, clusterObstacles(version)...)
		checkTheHost(t, c)
		checkWithoutACLs(t, c, report)
		assert.Equal(t, tree, znodes(t, zk), "the check writes nothing")

		_, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"single": {0: {1, 2}}})
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			moving, err := kadm.NewClient(client).ListPartitionReassignments(ctx, kadm.TopicsSet{"single": {0: {}}})
			return err == nil && len(moving["single"]) == 0
		}, patience, pace)
		c.Brokers[1].Stop(t)
		require.Eventually(t, func() bool {
			report, _ = runMigrateCheck(t, c.Brokers[0].Addr)
			return len(report.Brokers) == 1
		}, patience, pace)
		requireFindings(t, report, obstacle{finding.Blocker, "broker_missing", "broker 2"}, obstacle{finding.Blocker, "under_replicated_partitions", "rotten-0"})
	})
}

func clusterObstacles(version string) []obstacle {
	planted := []obstacle{
		{finding.Blocker, "java_plugin_refused", "authorizer.class.name"},
		{finding.Blocker, "java_plugin_refused", "principal.builder.class"},
		{finding.Blocker, "java_plugin_refused", "create.topic.policy.class.name"},
		{finding.Blocker, "java_plugin_refused", "alter.config.policy.class.name"},
		{finding.Blocker, "java_plugin_refused", "client.quota.callback.class"},
		{finding.Blocker, "java_plugin_refused", "listener.name.inner.plain.sasl.server.callback.handler.class"},
		{finding.Blocker, "tiered_topics", "[tiered]"},
		{finding.Blocker, "offline_during_swap", "single-1"},
		{finding.Blocker, "under_min_isr_during_swap", "tight-0"},
		{finding.Warning, "java_plugin_ignored", "Plugins$Selector"},
		{finding.Warning, "java_plugin_ignored", "Plugins$Yammer"},
		{finding.Warning, "java_plugin_ignored", "Plugins$Reporter"},
		{finding.Warning, "config_unknown", "log.retention.hour"},
		{finding.Warning, "topic_config_ignored", "confluent.value.schema.validation"},
		{finding.Warning, "jmx_in_use", "JMX port"},
		{finding.Warning, "kraft_migration_reverted", "/migration"},
		{finding.Note, "config_without_effect", "num.network.threads"},
	}
	if version != "3.9.1" {
		planted = append(planted, obstacle{finding.Warning, "protocol_version_not_set", "Kafka uses " + version[:3]})
	}
	if version == "2.4.1" {
		return append(planted, obstacle{finding.Note, "defaults_change", "replica.lag.time.max.ms (10000, then 30000)"})
	}
	return append(planted, obstacle{finding.Warning, "protocol_versions_differ", ibpKey})
}

// checkTheHost plants obstacles in a copy of broker 1's config, in its environment and in its logs.
func checkTheHost(t *testing.T, c *cluster.Cluster) {
	b, ca := c.Brokers[0], pki.Root(t, "ca")
	original, err := os.ReadFile(configFile(b))
	require.NoError(t, err)
	edited := func(lines ...string) string {
		return pki.Write(t, "server.properties", []byte(string(original)+strings.Join(lines, "\n")+"\n"))
	}
	file := edited(
		"listeners=PLAINTEXT://"+b.Addr+",INNER://127.0.0.1:1,LOST://127.0.0.1:2,LOCKED://127.0.0.1:3,LDAP://127.0.0.1:4",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INNER:SASL_PLAINTEXT,LOST:SSL,LOCKED:SSL,LDAP:SASL_PLAINTEXT",
		"listener.name.lost.ssl.keystore.location=/nonexistent/broker.jks", "listener.name.lost.ssl.keystore.password=secret",
		"listener.name.locked.ssl.keystore.type=PKCS12", "listener.name.locked.ssl.keystore.password=not-the-password",
		"listener.name.locked.ssl.keystore.location="+ca.Issue(t, "broker").Bundle(t),
		"log.dirs="+t.TempDir(), "zookeeper.metadata.migration.enable=true", "remote.log.storage.system.enable=true", "num.partitions=many",
		"remote.log.storage.manager.class.name=com.example.Store",
		"config.providers=vault", "config.providers.vault.class=com.example.Vault", "ssl.key.password=${vault:kafka:key}",
	)
	jaas := pki.Write(t, "jaas.conf", []byte("ldap.KafkaServer { com.example.LdapLoginModule required; };\n"))
	environment := pki.Write(t, "kafka.env", []byte(`KAFKA_OPTS="-Djava.security.auth.login.config=`+jaas+` \
 -javaagent:/opt/dd-java-agent.jar -javaagent:/opt/jolokia.jar=protocol=https"`+"\n"))
	segment, err := os.OpenFile(filepath.Join(b.Dir, "rotten-0", "00000000000000000000.log"), os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = segment.WriteAt([]byte("rot"), 100)
	require.NoError(t, err)
	require.NoError(t, segment.Close())

	args := []string{"--config", file, "--env-file", environment, "--log-dir", b.Dir}
	report, _ := runMigrateCheck(t, c.Bootstrap(), args...)
	text, _ := run(t, append([]string{"migrate", "check", "--bootstrap-server", c.Bootstrap()}, args...)...)
	t.Log(text)
	assert.NotContains(t, text, "not-the-password")
	requireFindings(t, report,
		obstacle{finding.Blocker, "security_setup", "/nonexistent/broker.jks"},
		obstacle{finding.Blocker, "security_setup", "listener LOCKED"},
		obstacle{finding.Blocker, "security_setup", "listener LDAP"},
		obstacle{finding.Blocker, "config_refused", "num.partitions"},
		obstacle{finding.Blocker, "config_problem", "com.example.Vault"},
		obstacle{finding.Blocker, "kraft_migration", "zookeeper.metadata.migration.enable"},
		obstacle{finding.Blocker, "tiered_storage", "com.example.Store"},
		obstacle{finding.Blocker, "replicas_not_in_log_dirs", "tight-0"},
		obstacle{finding.Blocker, "log_damaged", "rotten-0"},
		obstacle{finding.Blocker, "config_file_differs", "listeners"},
		obstacle{finding.Warning, "monitoring", "dd-java-agent.jar"},
		obstacle{finding.Warning, "monitoring", "Jolokia is not served"},
		obstacle{finding.Warning, "jmx_not_in_environment", "JMX_PORT"},
	)
	report, _ = runMigrateCheck(t, c.Bootstrap(), "--config", edited("broker.id=2", "zookeeper.connect="+c.ZooKeeper+"/other"))
	requireFindings(t, report, obstacle{finding.Blocker, "zookeeper_other_cluster", "zookeeper.connect"}, obstacle{finding.Blocker, "log_dirs", "belongs to broker 1"})
}

// checkWithoutACLs runs migrate check as a user that no ACL allows to see anything. The verdict
// must be "undecided".
func checkWithoutACLs(t *testing.T, c *cluster.Cluster, full migrate.Report) {
	live, err := cluster.ConnectZooKeeper(t, c.ZooKeeper).LiveBrokers(lane.Patience(t))
	require.NoError(t, err)
	client := pki.Write(t, "client.properties", []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="guest" password="guest";`+"\n"))
	report, code := runMigrateCheck(t, fmt.Sprint("127.0.0.1:", live[0].Endpoints[1].Port), "--command-config", client)
	assert.Equal(t, []any{6, migrate.Undecided, full.ClusterID}, []any{code, report.Decision, report.ClusterID})
	requireFindings(t, report, obstacle{finding.Unknown, "broker_configs_not_read", "uthoriz"})
}
