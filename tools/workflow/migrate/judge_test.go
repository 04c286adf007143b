package migrate

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/config"
	"barnabas/integration/lane"
	"barnabas/internal/base/preflight"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/plan"
	"barnabas/zkstate"
)

func protocol(release, version string) cluster.Protocol {
	parsed, _ := config.ParseProtocolVersion(version)
	p := cluster.Protocol{Version: &parsed, APIs: apis.MaxVersions{}}
	kversion.FromString(release).EachMaxKeyVersion(func(key, version int16) { p.APIs[kmsg.Key(key)] = version })
	return p
}

// clean is three brokers of Kafka 2.8 with one replicated topic. Broker 1 is the controller.
func clean() *Facts {
	s := &cluster.Snapshot{ClusterID: "c", Controller: 1, Views: map[int32]cluster.View{}, Protocols: map[int32]cluster.Protocol{}, Moves: cluster.Moves{},
		Dirs: map[int32][]cluster.Dir{}, Topics: []cluster.Topic{{Name: "orders", ReplicationFactor: 3, MinISR: 2, Partitions: []cluster.Partition{
			{Leader: 1, LeaderAlive: true, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}},
		}}}}
	f := &Facts{Snapshot: s, Configs: map[int32]Configs{}, Znodes: &Znodes{ClusterID: "c"}}
	for id := int32(1); id <= 3; id++ {
		s.Brokers = append(s.Brokers, cluster.Broker{ID: id, Host: "kafka", Port: 9090 + id})
		s.Views[id], s.Protocols[id], f.Configs[id] = cluster.View{}, protocol("2.8", "2.8"), layersOf(nil)
		f.Configs[id].Static[apis.IBPKey] = "2.8"
		f.Configs[id].Static["default.replication.factor"] = "3"
	}
	return f
}

func withHost(f *Facts, file map[string]string, problems ...preflight.Problem) {
	file["default.replication.factor"] = "3"
	f.Host = &Host{File: file, Report: &preflight.Report{BrokerID: 2, Problems: problems}}
}

// These are the cases that integration/kafka/migration cannot plant in a running cluster.
func TestDecisions(t *testing.T) {
	single := func(f *Facts) {
		f.Snapshot.Topics[0].MinISR, f.Snapshot.Topics[0].ReplicationFactor = 1, 1
		f.Snapshot.Topics[0].Partitions[0].Replicas, f.Snapshot.Topics[0].Partitions[0].ISR = []int32{1}, []int32{1}
	}
	tiered := func(class, hidden string) func(*Facts) {
		return func(f *Facts) {
			f.Snapshot.Topics[0].Settings = map[string]string{"remote.storage.enable": "true"}
			f.Snapshot.Topics[0].Overrides = []cluster.Setting{{Name: "remote.storage.enable", Value: "true"}, {Name: "local.retention.ms", Value: "9000000000"}}
			for _, c := range f.Configs {
				c.Static[tieringKey], c.Static["remote.log.storage.manager.class.name"] = "true", class
				for _, name := range []string{hidden, "rlmm.config.remote.log.metadata.topic.replication.factor"} {
					c.Static[name], c.Hidden[name] = "", true
				}
			}
		}
	}
	withProcess := func(p Process, jmx bool) func(*Facts) {
		return func(f *Facts) {
			withHost(f, map[string]string{apis.IBPKey: "2.8"})
			f.Host.Kafka, f.Host.Report.JMX = &p, jmx
		}
	}
	const aiven = "io.aiven.kafka.tieredstorage.RemoteStorageManager"
	for want, change := range map[string]func(*Facts){
		"go [warning tiered_storage_not_checked]":                           tiered(aiven, "rsm.config.storage.s3.bucket.name"),
		"no_go [blocker tiered_storage]":                                    tiered(aiven, "rsm.config.storage.gcs.bucket.name"),
		"no_go [blocker tiered_storage warning tiered_storage_not_checked]": tiered("com.example.Store", "rsm.config.dir"),
		"no_go [blocker tiered_topics]": func(f *Facts) {
			f.Snapshot.Topics[0].Settings = map[string]string{"remote.storage.enable": "true"}
		},

		"go []":                                func(*Facts) {},
		"no_go [blocker kafka_too_old]":        func(f *Facts) { f.Snapshot.Protocols[3] = cluster.Protocol{APIs: protocol("2.3", "2.3").APIs} },
		"no_go [blocker kraft_migration]":      func(f *Facts) { f.Znodes.KRaft = zkstate.ErrKRaftController },
		"no_go [blocker reassignments]":        func(f *Facts) { f.Snapshot.Moves[plan.Partition{Topic: "orders"}] = cluster.Move{} },
		"no_go [blocker offline_during_swap]":  single,
		"unknown [unknown zookeeper_not_read]": func(f *Facts) { f.Znodes, f.ZnodesErr = nil, zkstate.ErrNoAuth },
		"go [warning offline_during_swap note defaults_change]": func(f *Facts) {
			single(f)
			f.Snapshot.Brokers = f.Snapshot.Brokers[:1]
		},
		"go [warning log_cleaner_off]": func(f *Facts) {
			for _, c := range f.Configs {
				c.Static["log.cleaner.enable"] = "False"
			}
		},
		"go [warning share_groups_used]": func(f *Facts) { f.Snapshot.Topics[0].Name = "__share_group_state" },
		"no_go [blocker mirrored_topics]": func(f *Facts) {
			f.Snapshot.Mirrors = []mirrorstate.Status{{Copies: []mirrorstate.TopicStatus{{Topic: "orders", State: mirrorstate.Following}}}}
		},
		"no_go [blocker kraft_cluster]": func(f *Facts) {
			for _, p := range f.Snapshot.Protocols {
				delete(p.APIs, kmsg.LeaderAndISR)
			}
		},
		"no_go [blocker protocol_version_too_old]": func(f *Facts) {
			for id := range f.Configs {
				f.Snapshot.Protocols[id], f.Configs[id].Static[apis.IBPKey] = protocol("2.8", "2.3"), "2.3"
			}
		},
		"no_go [blocker protocol_version_mismatch blocker config_file_differs]": func(f *Facts) { withHost(f, map[string]string{apis.IBPKey: "3.9"}) },
		"no_go [blocker config_file_differs]": func(f *Facts) {
			f.Configs[2].Static["log.retention.ms"] = "-1" // by --override
			withHost(f, map[string]string{apis.IBPKey: "2.8"})
		},
		"go [warning config_file_differs note config_without_effect]": func(f *Facts) {
			f.Configs[2].Static["num.partitions"], f.Configs[2].Static["log.cleanup.policy"], f.Configs[2].Defaults["log.retention.hours"] = "1", "compact, delete", "168"
			withHost(f, map[string]string{apis.IBPKey: "2.8", "num.network.threads": "9", "log.retention.hours": "168", "log.cleanup.policy": "compact,delete"})
		},
		"unknown [unknown config_not_compared]": func(f *Facts) {
			f.Configs[2].Static["super.users"], f.Configs[2].Hidden["super.users"] = "", true
			withHost(f, map[string]string{apis.IBPKey: "2.8", "super.users": "User:admin"})
		},
		"no_go [blocker config_file_differs warning protocol_version_not_set]": func(f *Facts) { withHost(f, map[string]string{}) },
		"no_go [blocker dynamic_config_reference]":                             func(f *Facts) { f.Configs[1].ClusterWide["log.retention.ms"] = "${file:/etc/limits:retention}" },
		"unknown [unknown other_user]":                                         withProcess(Process{UID: os.Geteuid() + 1}, false),
		"go [warning monitoring]":                                              withProcess(Process{UID: os.Geteuid(), Agents: []string{"jolokia.jar"}}, false),
		"no_go [blocker java_options_differ]": withProcess(Process{UID: os.Geteuid(), Java: map[string]string{
			"com.sun.management.jmxremote.host": "127.0.0.1"}}, true),
		"no_go [blocker log_dirs]": func(f *Facts) {
			withHost(f, map[string]string{apis.IBPKey: "2.8"}, preflight.Problem{Area: preflight.LogDirs, Level: preflight.Warning, Text: "one of two is offline"})
		},
		"no_go [blocker java_plugin_refused]": func(f *Facts) { f.Configs[1].PerBroker["listener.name.x.ssl.engine.factory.class"] = "a.B" },
		"go [warning dynamic_config_ignored]": func(f *Facts) { f.Configs[1].ClusterWide["log.retention.ms"] = "long" },
		"unknown [unknown topics_hidden]": func(f *Facts) {
			f.Configs[1].Static["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
			f.Snapshot.Dirs[1] = []cluster.Dir{{Usable: -1, Replicas: []cluster.DirReplica{{Partition: plan.Partition{Topic: "payroll"}}}}}
		},
	} {
		f := clean()
		change(f)
		r := Judge(f, Options{})
		var found []any
		for _, one := range r.Findings {
			found = append(found, one.Severity, one.Rule)
			assert.NotEmpty(t, one.Remedy, want)
		}
		assert.Equal(t, want, fmt.Sprint(r.Decision, " ", found))
	}
}

func TestThrottlesAndHiddenPasswordsAreNoFindings(t *testing.T) {
	f := clean()
	c := f.Configs[1]
	for _, name := range []string{cluster.LeaderThrottleRate, cluster.LogDirThrottleRate, "listener.name.x.ssl.key.password"} {
		c.PerBroker[name], c.Hidden[name] = "", true
	}
	for _, name := range []string{"allow.everyone.if.no.acl.found", "authorizer.zookeeper.url", "config.providers"} {
		c.Static[name], c.Hidden[name] = "", true
	}
	r := Judge(f, Options{})
	assert.Empty(t, r.Findings)
	assert.Contains(t, r.NotChecked[0], "hidden config values")
}

func TestStepsSkipReplacedBrokersAndRepeatTheOptions(t *testing.T) {
	f := clean()
	f.Snapshot.Protocols[3] = protocol("3.9", "2.8")
	delete(f.Snapshot.Protocols[3].APIs, kmsg.Envelope)
	withHost(f, map[string]string{apis.IBPKey: "2.8"})
	f.Host.Overrides = []string{"broker.rack=a b"}
	steps := Judge(f, Options{health.Connection{Bootstrap: "kafka:9091", CommandConfig: "/etc/my admin"}, true, true}).Steps
	require.Len(t, steps, 3)
	assert.Equal(t, []int32{2, 1}, []int32{*steps[0].Broker, *steps[1].Broker})
	assert.Equal(t, `barnabas migrate check --bootstrap-server kafka:9091 --command-config '/etc/my admin' --allow-downtime --assume-unchanged`+
		` --config "$CONFIG" --override 'broker.rack=a b'`, steps[0].Commands[1])
	assert.Contains(t, steps[0].Commands, `BARNABAS_PID=$(barnabas kafka-server-start -daemon -wait 15m "$CONFIG" --override 'broker.rack=a b')`)
	assert.Contains(t, steps[0].Rollback, `"$KAFKA_HOME/bin/kafka-server-start.sh" -daemon "$CONFIG" --override 'broker.rack=a b'`)
	assert.NotContains(t, steps[1].Commands[1], "--assume-unchanged", "it was given for the other broker's file")
}

func TestAWaitInTheStepsEndsAtItsLimit(t *testing.T) {
	lane.Long(t) // the quick tests need no programs but Go and sh
	out, err := exec.Command("sh", "-c", until("true", 0, "never")+" && "+until("false", time.Second, "it's down")+" && echo next").CombinedOutput()
	assert.Error(t, err)
	assert.Equal(t, "it's down after 0 minutes\n", string(out))
}

func TestKafkasArgumentsAreFoundBehindThoseOfTheJVM(t *testing.T) {
	file, overrides := kafkaArguments([]string{"java", "-cp", "libs/*", "kafka.Kafka", "my server.properties", "--override", "a=1", "--override=a=2"})
	assert.Equal(t, "my server.properties", file)
	assert.Equal(t, []string{"a=1", "a=2"}, overrides)
	assert.Equal(t, map[string]string{"a": "tool", "b": "argument", "c": "last"}, jvmProperties([]string{"java", "-Db=argument", "-Dc=argument"},
		[]string{"JAVA_TOOL_OPTIONS=-Da=tool -Db=tool", "_JAVA_OPTIONS=-Dc=last", "KAFKA_OPTS=-Dd=unused"}))
}
