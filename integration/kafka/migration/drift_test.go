package migration

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/workflow/migrate"
)

// swap is a cluster of Kafka 3.9.1 and one broker that was replaced already, with SASL between them
// and an authorizer.
type swap struct {
	*cluster.Cluster
	kafka  *cluster.Broker
	client *kgo.Client
	file   string // the text of Kafka's server.properties
	jaas   string // the path of its JAAS file
	store  string // and of its key store
}

const harmlessEdits = "barnabas.scrub.enable=false\nnum.network.threads=9\nlog.retention.hours=168\n"

func startSwap(t *testing.T) *swap {
	s := &swap{jaas: pki.Write(t, "jaas.conf", []byte("KafkaServer { "+plainLogin+" };\n"))}
	s.store = pki.Root(t, "broker").KeyStore(t)
	options := []string{"-Djava.security.auth.login.config=" + s.jaas, "-Dzookeeper.sasl.client=false"}
	t.Setenv("KAFKA_OPTS", strings.Join(options, " "))
	t.Setenv("LOG_DIR", t.TempDir())
	s.Cluster = cluster.Prepare(t, zooKeeper(t), 2, map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:broker;User:admin", "allow.everyone.if.no.acl.found": "true",
		"password.encoder.secret": "sesame", "log.cleaner.enable": "false", "zookeeper.session.timeout.ms": "40000", ibpKey: "2.4-IV0",
		"ssl.engine.factory.class": "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
		"ssl.keystore.location":    s.store, "ssl.truststore.location": "/unused/trust.jks",
	}, func(int) map[string]string { return saslBetweenBrokers(t) })
	s.kafka = s.Brokers[0]
	s.kafka.Become(func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Kafka("3.9.1")(t, properties)
		cmd.Args = slices.Insert(cmd.Args, 1, options...)
		return cmd
	})
	cluster.StartAll(t, s.Brokers...)
	s.WaitTogether(t)
	s.client = newClient(t, s.Cluster, kgo.DisableIdempotentWrite())
	cluster.CreateTopic(t, s.client, "orders", 2, 2)
	s.WaitWhole(t, "orders", 2, 2)
	require.NoError(t, s.write(t))
	awaitHealthy(t, s.Cluster)
	text, err := os.ReadFile(configFile(s.kafka))
	require.NoError(t, err)
	s.file = string(text)
	return s
}

func (s *swap) write(t *testing.T) error {
	return s.client.ProduceSync(lane.Patience(t), &kgo.Record{Topic: "orders", Value: []byte("order")}).FirstErr()
}

// check runs migrate check on a file with this text.
func (s *swap) check(t *testing.T, text string, more ...string) (migrate.Report, int) {
	return runMigrateCheck(t, s.Bootstrap(), append([]string{"--config", pki.Write(t, "server.properties", []byte(text))}, more...)...)
}

func (s *swap) requireBlocked(t *testing.T, text string, planted ...obstacle) {
	t.Helper()
	report, code := s.check(t, text)
	assert.Equal(t, 5, code)
	requireFindings(t, report, planted...)
}

// One Kafka serves all cases, since its start takes longer than they do.
func TestGoMeansThatTheSwapWorksAndChangesNothing(t *testing.T) {
	s := startSwap(t)
	report, code := s.check(t, s.file+harmlessEdits)
	require.Zero(t, code, "harmless edits: %+v", report.Findings)
	for _, part := range []func(*swap, *testing.T){
		(*swap).eachEditedKeyBlocks, (*swap).whatTheStartNeedsIsTried, (*swap).aDynamicReferenceBlocks, (*swap).rangesAreRefusedBesideKafka,
		(*swap).editsSinceTheStartAreUnknown, (*swap).aFailedStartEndsTheStepsAndTheRollbackStartsKafka, (*swap).rangesAreEnforcedWithoutKafka,
	} {
		part(s, t)
	}
}

// mayDiffer is the manual's list of configs whose edit is no blocker.
var mayDiffer = regexp.MustCompile(`^(barnabas\.|num\.network\.threads|background\.threads|queued\.max\.requests|(kafka\.)?metrics?\.)|\.purgatory\.`)

// These configs can also be set for a listener, or for one of its SASL mechanisms.
var (
	perListener  = regexp.MustCompile(`^(ssl\.|sasl\.|max\.connection|connections\.|principal\.builder)`)
	perMechanism = regexp.MustCompile(`^(sasl\.(jaas|login|server|client|oauthbearer)\.|connections\.max\.reauth)`)
)

// otherValue returns a value of the key that is valid, if it finds one, and not the current one.
func otherValue(k *config.Key, current string) string {
	n, _ := strconv.ParseInt(current, 10, 64)
	for _, value := range []string{
		map[config.Type]string{config.Boolean: strconv.FormatBool(current != "true"), config.Double: "0.25"}[k.Type],
		fmt.Sprint(n - 1), fmt.Sprint(n + 1), "2048", "2.8", "compact", "required", "gzip", "LogAppendTime", "SSL",
	} {
		if value != "" && value != current && k.Check(value) == nil {
			return value
		}
	}
	return "other"
}

func (s *swap) eachEditedKeyBlocks(t *testing.T) {
	set, err := config.ReadProperties(configFile(s.kafka))
	require.NoError(t, err)
	v, err := config.New(set)
	require.NoError(t, err)
	blocks := func(name, text string) {
		report, code := s.check(t, text)
		assert.Equal(t, 5, code, "%s: %+v", name, report.Findings)
		// With another id, the file is not compared with this broker.
		if name != "broker.id" && name != "node.id" {
			assert.True(t, slices.ContainsFunc(report.Findings, func(f migrate.Entry) bool {
				return f.Rule == "config_file_differs" && f.Severity == finding.Blocker && slices.Equal(f.Subjects, []string{name})
			}), "%s: %+v", name, report.Findings)
		}
	}
	edits := map[string]string{
		"listener.security.protocol.map":                       "PLAINTEXT:PLAINTEXT,INNER:PLAINTEXT",
		"listener.name.inner.plain.sasl.jaas.config":           strings.Replace(plainLogin, ";", ` user_guest="guest";`, 1),
		"listener.name.inner.ssl.client.auth":                  "none",
		"allow.everyone.if.no.acl.found":                       "false",
		"super.users":                                          "User:broker;User:ANONYMOUS",
		"authorizer.zookeeper.url":                             "127.0.0.1:1",
		"rsm.config.storage.root":                              "other",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "7",
		"zookeeper.connect":                                    s.ZooKeeper + "/other",
		"log.dirs":                                             s.kafka.Dir + "," + t.TempDir(),
	}
	var names []string
	for _, k := range slices.Concat(config.Broker.Keys(), config.Own.Keys()) {
		names = append(names, k.Name)
		if perListener.MatchString(k.Name) {
			names = append(names, "listener.name.inner."+k.Name)
		}
		if perMechanism.MatchString(k.Name) {
			names = append(names, "listener.name.inner.plain."+k.Name)
		}
	}
	described, err := kadm.NewClient(s.client).DescribeBrokerConfigs(lane.Patience(t), int32(s.kafka.ID))
	require.NoError(t, err)
	require.Greater(t, len(described[0].Configs), 200)
	for _, c := range described[0].Configs {
		assert.True(t, slices.Contains(names, c.Key) || edits[c.Key] != "", "Kafka's %s is not edited", c.Key)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return edits[name] != "" || mayDiffer.MatchString(name) })
	for _, name := range lane.Sample(t, names, 40) {
		k := config.LookupBroker(name)
		edits[name] = otherValue(k, v.String(k.Name))
	}
	for name, value := range edits {
		blocks(name, s.file+name+"="+value+"\n")
	}
	removals := 0
	for line := range strings.Lines(s.file) {
		// meta.properties has the id too.
		if name, _, _ := strings.Cut(line, "="); name != "broker.id" {
			blocks(name, strings.Replace("\n"+s.file, "\n"+line, "\n", 1))
			removals++
		}
	}
	t.Logf("%d edits and %d removals are NO-GO", len(edits), removals)
}

func (s *swap) whatTheStartNeedsIsTried(t *testing.T) {
	s.requireBlocked(t, strings.Replace(s.file, `password="secret"`, `password="wrong"`, 1),
		obstacle{finding.Blocker, "inter_broker_login", "broker 1"}, obstacle{finding.Blocker, "inter_broker_login", "broker 2"})

	backup := filepath.Join(s.kafka.Dir, "backup")
	require.NoError(t, os.Mkdir(backup, 0o700))
	s.requireBlocked(t, s.file, obstacle{finding.Blocker, "rollback_fails", backup})
	require.NoError(t, os.Remove(backup))

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	s.requireBlocked(t, s.file+fmt.Sprintf("barnabas.metrics.listener=%s\nbarnabas.console.listener=%s\nbarnabas.console.data.dir=%s/console\n",
		taken.Addr(), s.kafka.Addr, s.jaas),
		obstacle{finding.Blocker, "address_not_available", "barnabas.metrics.listener"},
		obstacle{finding.Blocker, "address_not_available", "listener PLAINTEXT has port"},
		obstacle{finding.Blocker, "config_problem", "barnabas.console.data.dir"})

	report, _ := s.check(t, s.file, "--env-file", pki.Write(t, "kafka.env", []byte("LOG_DIR="+s.jaas+"/logs\n")))
	requireFindings(t, report, obstacle{finding.Blocker, "log_files", s.jaas},
		obstacle{finding.Blocker, "java_options_differ", "-Djava.security.auth.login.config"})
}

// Barnabas would take the reference for the password.
func (s *swap) aDynamicReferenceBlocks(t *testing.T) {
	const name = "listener.name.inner.ssl.key.password"
	alter := func(op kadm.IncrementalOp, want int) {
		altered, err := kadm.NewClient(s.client).AlterBrokerConfigs(lane.Patience(t),
			[]kadm.AlterConfig{{Op: op, Name: name, Value: new("${file:/etc/secrets:key}")}}, int32(s.kafka.ID))
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
		cluster.Eventually(t, patience, func() bool {
			described, err := kadm.NewClient(s.client).DescribeBrokerConfigs(lane.Patience(t), int32(s.kafka.ID))
			has := err == nil && slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == name })
			_, code := s.check(t, s.file)
			return err == nil && has == (op == kadm.SetConfig) && code == want
		})
	}
	alter(kadm.SetConfig, 5)
	s.requireBlocked(t, s.file, obstacle{finding.Blocker, "dynamic_config_reference", name})
	alter(kadm.DeleteConfig, 0)
}

func (s *swap) denyLoopback(t *testing.T, via *cluster.Broker) (code int16) {
	req := kmsg.NewPtrCreateACLsRequest()
	req.Creations = []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "orders", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:ANONYMOUS", Host: "127.0.0.0/8", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}
	resp, err := s.client.Broker(via.ID).RetriableRequest(lane.Patience(t), req)
	require.NoError(t, err)
	return resp.(*kmsg.CreateACLsResponse).Results[0].ErrorCode
}

func (s *swap) acl(t *testing.T, args ...string) (out string, code int) {
	return run(t, slices.Concat([]string{"acl"}, args, []string{"--yes", "--bootstrap-server", s.Bootstrap()})...)
}

func (s *swap) rangesAreRefusedBesideKafka(t *testing.T) {
	out, code := s.acl(t, "add", "User:*", "topic:orders", "--op", "all")
	require.Zero(t, code, out)
	assert.Equal(t, kerr.UnsupportedVersion.Code, s.denyLoopback(t, s.Brokers[1]))
	out, code = s.acl(t, "add", "User:ANONYMOUS", "topic:orders", "--op", "write", "--deny", "--host", "127.0.0.0/8")
	assert.NotZero(t, code)
	assert.Contains(t, out, "brokers [1] would ignore this ACL")

	require.Zero(t, s.denyLoopback(t, s.kafka), "Kafka 3.9 stores any host")
	cluster.Eventually(t, patience, func() bool {
		return strings.Contains(s.Brokers[1].LogTail(1<<20), "Brokers [1] ignore the ACLs for the CIDR ranges 127.0.0.0/8")
	})
	s.requireBlocked(t, s.file, obstacle{finding.Blocker, "acl_ranges", "127.0.0.0/8"})
	_, err := kadm.NewClient(s.client).DeleteACLs(lane.Patience(t),
		kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Deny().DenyHosts().Operations())
	require.NoError(t, err)
	cluster.Eventually(t, patience, func() bool { _, code := s.check(t, s.file); return code == 0 })
}

func (s *swap) editsSinceTheStartAreUnknown(t *testing.T) {
	require.NoError(t, os.WriteFile(s.jaas, []byte("KafkaServer { "+plainLogin+" };\n\n"), 0o600))
	require.NoError(t, os.WriteFile(configFile(s.kafka), []byte(s.file+"super.users=User:broker;User:ANONYMOUS\n"), 0o600))
	require.NoError(t, os.Rename(pki.Root(t, "another principal").KeyStore(t), s.store))
	report, code := runMigrateCheck(t, s.Bootstrap(), "--config", configFile(s.kafka))
	assert.Equal(t, 6, code)
	requireFindings(t, report, obstacle{finding.Unknown, "config_not_compared", s.store})
	requireFindings(t, report, obstacle{finding.Unknown, "config_not_compared", "super.users"}, obstacle{finding.Unknown, "config_not_compared", s.jaas})
	require.NoError(t, os.WriteFile(configFile(s.kafka), []byte(s.file+harmlessEdits), 0o600))
}

// aFailedStartEndsTheStepsAndTheRollbackStartsKafka breaks the file after the step's check. The
// rollback's Kafka script is a stand-in that starts Barnabas with the value corrected: that saves a JVM,
// and is the swap that the GO has promised.
func (s *swap) aFailedStartEndsTheStepsAndTheRollbackStartsKafka(t *testing.T) {
	report, code := runMigrateCheck(t, s.Bootstrap(), "--config", configFile(s.kafka), "--assume-unchanged")
	require.Zero(t, code, "%+v", report.Findings)
	step := report.Steps[slices.IndexFunc(report.Steps, func(step migrate.Step) bool { return step.Broker != nil })]
	shell, home := newShell(t), t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(home, "bin"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(home, "bin", "kafka-server-start.sh"),
		[]byte("#!/bin/sh\nrm \"$LOG_DIR/kafkaServer.pid\"\nexec barnabas kafka-server-start -wait 3m \"$@\" --override num.partitions=1\n"), 0o700))
	commands := slices.Insert(step.Commands, slices.Index(step.Commands, `kill "$KAFKA_PID"`), `echo num.partitions=0 >>"$CONFIG"`)
	out, err := shell.script(t, s.kafka, fmt.Sprintf("KAFKA_HOME=%s\n%s && exit 9\n%s", home, strings.Join(commands, " &&\n"), strings.Join(step.Rollback, " &&\n")))
	require.NoError(t, err, out)
	assert.Regexp(t, `(?s)the broker did not start \(exit status 1\).*Invalid value 0 for configuration num.partitions.*/bin/kafka-server-start.sh -daemon`, out)
	assert.False(t, s.kafka.Running())
	s.WaitWhole(t, "orders", 2, 2)
	require.NoError(t, s.write(t))
}

func (s *swap) rangesAreEnforcedWithoutKafka(t *testing.T) {
	out, code := s.acl(t, "add", "User:ANONYMOUS", "topic:orders", "--op", "write", "--deny", "--host", "127.0.0.0/8")
	require.Zero(t, code, out)
	cluster.Eventually(t, patience, func() bool { return errors.Is(s.write(t), kerr.TopicAuthorizationFailed) })
}
