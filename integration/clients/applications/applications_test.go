package applications

import (
	"context"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
	"barnabas/tools/diagnose/finding"
)

func TestProducers(t *testing.T) {
	t.Parallel()
	s := newScene(t, 1)
	s.must("barnabas topic create images --config max.message.bytes=10000 && barnabas topic create profiles --config cleanup.policy=compact")
	s.stage(incident{name: "1. MESSAGE_TOO_LARGE", fails: "too large",
		attempt: func() error {
			return s.saramaSend("uploader", &sarama.ProducerMessage{Topic: "images", Value: make(sarama.ByteEncoder, 20_000)})
		},
		rule: "client_records_too_large", says: `uploader .* 200\d\d bytes to topic images`, advice: "raise the topic's limit",
		remedy: func(f finding.Finding) {
			require.Contains(t, s.must("barnabas client describe uploader -o json"), `"writes": []`, "refused records are not written")
			require.Equal(t, 1, strings.Count(s.Brokers[0].LogTail(1<<20), "Refused the records of client uploader"))
			s.runCommands(f)
		}})
	s.stage(incident{name: "2. INVALID_RECORD", fails: "failed to validate record",
		attempt: func() error { return s.kcat("export", s.server, either(s, "-t profiles", "-t profiles -K :")) },
		rule:    "client_records_refused", says: "export .* without a key to the compacted topic profiles", advice: "give every record a key"})
	s.stage(incident{name: "3. UNKNOWN_TOPIC_OR_PARTITION", fails: "timed out|Unknown topic",
		attempt: func() error { return s.kcat("shop", s.server, either(s, "-t ordres", "-t orders")) },
		rule:    "client_unknown_topic", says: "shop .* topic ordres, .* Topic orders has a similar name", advice: "correct the name"})
	s.stage(incident{name: "4. INVALID_REPLICATION_FACTOR", fails: "INVALID_REPLICATION_FACTOR",
		attempt: func() error {
			return s.franz("setup", func(ctx context.Context, client *kgo.Client) error {
				admin := kadm.NewClient(client)
				if topics, err := admin.ListTopics(ctx); err != nil || topics.Has("changelog") {
					return err
				}
				_, err := admin.CreateTopic(ctx, 1, either[int16](s, 3, 1), nil, "changelog")
				return err
			})
		},
		rule: "client_cannot_create_topic", says: "setup .* changelog: its replication factor 3", advice: "fewer replicas"})
	s.stage(incident{name: "timestamps far ahead",
		attempt: func() error {
			return s.franz("sensor", sending(kgo.Record{Topic: "orders", Timestamp: time.Now().AddDate(100, 0, 0)}))
		},
		rule: "client_timestamps_wrong", says: "sensor .* ahead to topic orders", advice: "let the broker set", remedy: s.runCommands})
	s.must("barnabas quota set producer_byte_rate=10000 --client backfill")
	s.stage(incident{name: "5. records expire in the producer", fails: "timed out",
		attempt: func() error {
			return s.program(strings.Repeat(strings.Repeat("x", 100_000)+"\n", 4), lane.Program(t, "kcat"), "-P", "-b", s.server, "-t", "orders",
				"-X", "client.id=backfill", "-X", "message.timeout.ms=3000", "-X", "batch.num.messages=1", "-X", "max.in.flight=1")
		},
		rule: "client_throttled", says: "backfill .*producer_byte_rate", advice: "raise the quota", lingers: true,
		remedy: func(finding.Finding) { s.must("barnabas quota set producer_byte_rate=1GB --client backfill") }})
}

func TestCoordinators(t *testing.T) {
	t.Parallel()
	python := os.Getenv("BARNABAS_PYTHON")
	lane.Need(t, python != "", "a Python environment with confluent-kafka in BARNABAS_PYTHON")
	s := newScene(t, 1, "offsets.topic.replication.factor=3", "group.min.session.timeout.ms=1000")
	s.leaveTransactionOpen("forgotten", "ledger") // its minute passes during the other incidents
	s.stage(incident{name: "6. COORDINATOR_NOT_AVAILABLE", fails: "(?i)coordinator is not available|not yet been created",
		attempt: func() error { return s.saramaJoin(s.server, "first", saramaConfig("first")) },
		rule:    "coordinator_cannot_start", says: "offsets.topic.replication.factor=3 and 1 broker", advice: "lower that config", unhealthy: true,
		remedy: func(finding.Finding) { s.restart(s.Brokers[0], "offsets.topic.replication.factor", "1") }})

	transact := func(ctx context.Context, client *kgo.Client, meanwhile func() error) error {
		return errors.Join(client.BeginTransaction(), sending(kgo.Record{Topic: "orders"})(ctx, client), meanwhile(), client.EndTransaction(ctx, kgo.TryCommit))
	}
	twin := func() error {
		return s.franz("payer-2", func(ctx context.Context, client *kgo.Client) error {
			return transact(ctx, client, func() error { return nil })
		}, kgo.TransactionalID(either(s, "pay", "pay-2")))
	}
	s.stage(incident{name: "7. PRODUCER_FENCED", fails: "PRODUCER_FENCED",
		attempt: func() error {
			return s.franz("payer-1", func(ctx context.Context, client *kgo.Client) error { return transact(ctx, client, twin) }, kgo.TransactionalID("pay"))
		},
		rule: "client_transactions_fail", says: "payer-1 .* transactional id pay ", advice: "its own transactional.id"})

	// franz-go's default assignor is cooperative-sticky, and sarama's is range.
	other, err := kgo.NewClient(kgo.SeedBrokers(s.server), kgo.ConsumerGroup("shared"), kgo.ConsumeTopics("empty"))
	require.NoError(t, err)
	defer other.Close()
	cluster.Eventually(t, patience, func() bool { _, generation := other.GroupMetadata(); return generation > 0 })
	s.stage(incident{name: "8. INCONSISTENT_GROUP_PROTOCOL", fails: "protocol.* incompatible",
		attempt: func() error { return s.saramaJoin(s.server, either(s, "shared", "own"), saramaConfig("mailer")) },
		rule:    "client_cannot_join_group", says: `mailer .* group shared, .*\[range\]`, advice: "its own group.id"})

	s.stage(incident{name: "9. a commit fails after max.poll.interval.ms", fails: "maximum poll interval",
		attempt: func() error {
			return s.program("", filepath.Join(python, "bin", "python"), "testdata/slow_consumer.py", s.server, either(s, "1000", "20000"))
		},
		rule: "client_removed_from_group", says: "slow .* group reports", advice: "raise max.poll.interval.ms"})

	s.awaitNote("transaction_open_long", `"forgotten" on ledger-0 (transaction.timeout.ms=900000)`)
}

func TestConsumers(t *testing.T) {
	t.Parallel()
	s := newScene(t, 1)
	s.must(`printf 'old\ngood\nbad\ngood\n' | barnabas produce orders && barnabas topic delete-records orders:0 --before-offset 1 --yes`)

	// Meanwhile, one client checks whether a topic exists, and another outlives its topic.
	s.must("barnabas topic create retired")
	bystander, err := kgo.NewClient(kgo.SeedBrokers(s.server), kgo.ConsumeTopics("retired"), kgo.MetadataMinAge(time.Second))
	require.NoError(t, err)
	defer bystander.Close()
	cluster.Produce(t, bystander, &kgo.Record{Topic: "retired"})
	s.must("barnabas topic delete retired --yes")
	checker, err := sarama.NewClient([]string{s.server}, saramaConfig("checker"))
	require.NoError(t, err)
	defer checker.Close()
	require.ErrorIs(t, checker.RefreshMetadata("optional"), sarama.ErrUnknownTopicOrPartition)

	s.stage(incident{name: "10. OFFSET_OUT_OF_RANGE", fails: "Offset out of range",
		attempt: func() error {
			return s.program("", lane.Program(t, "kcat"), "-C", "-b", s.server, "-t", "orders", "-p", "0", "-c", "1", "-o", either(s, "0", "1"),
				"-X", "client.id=loader", "-X", "auto.offset.reset=error")
		},
		rule: "client_offset_out_of_range", says: "loader .* partition 0 of topic orders", advice: "reset the offset"})

	finished := false
	s.stage(incident{name: "11. a record cannot be deserialized", fails: "cannot decode",
		attempt: func() error {
			if finished {
				return nil
			}
			return s.franz("billing", func(ctx context.Context, client *kgo.Client) error {
				fetches := client.PollFetches(ctx)
				for _, r := range fetches.Records() {
					if string(r.Value) == "bad" {
						return errors.New("cannot decode a record")
					}
					if err := client.CommitRecords(ctx, r); err != nil {
						return err
					}
					finished = r.Offset == 3
				}
				return fetches.Err()
			}, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		},
		rule: "group_stuck_at_offset", says: "billing is stuck at offset 2 of orders-0", advice: "stop the group's consumers and skip it",
		remedy: func(f finding.Finding) {
			require.Contains(t, s.must(f.Inspect[0]), `"value":"bad"`)
			s.await("the reset", func() (bool, any) { out, err := s.shell(s.advisedCommand(f)); return err == nil, out })
		}})
	for _, f := range s.doctor() {
		// On an idle machine, billing has restarted often enough for this finding to be right.
		if f.Rule != "client_connection_churn" || !strings.HasPrefix(f.Summary, "client billing ") {
			require.NotContains(t, f.Rule, "client_", f.Summary)
		}
	}
}

func TestSecurity(t *testing.T) {
	t.Parallel()
	ca, sasl, ssl := pki.Root(t, "ca"), cluster.FreeAddr(t), cluster.FreeAddr(t)
	const login = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	metrics := cluster.FreeAddr(t)
	s := newScene(t, 1, "barnabas.metrics.listener="+metrics, "listeners=PLAINTEXT://${addr},SASL_PLAINTEXT://"+sasl+",SSL://"+ssl, "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+login+`user_app="secret";`,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+ca.Issue(t, "broker", pki.Loopback, pki.Expired).KeyStore(t))
	trusting := func(root pki.Identity) string {
		return "-t orders -X security.protocol=ssl -X ssl.endpoint.identification.algorithm=none -X ssl.ca.location=" +
			pki.Write(t, "ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Chain[0].Raw}))
	}
	right, wrong := trusting(ca), trusting(pki.Root(t, "other"))
	s.stage(incident{name: "an expired certificate", fails: "certificate verify failed",
		attempt: func() error { return s.kcat("web", ssl, right) },
		rule:    "certificate_expired", says: "listener SSL of broker 1 has expired", advice: "a new certificate", unhealthy: true,
		remedy: func(f finding.Finding) {
			resp, err := http.Get("http://" + metrics + "/metrics")
			require.NoError(t, err)
			defer resp.Body.Close()
			scrape, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			require.Contains(t, string(scrape), `barnabas_certificate_expiring{listener="SSL"} 1`)
			require.Contains(t, string(scrape), `barnabas_certificate_expiry_timestamp_seconds{listener="SSL"} `)
			s.must(strings.Replace(s.advisedCommand(f), "FILE", ca.Issue(t, "broker", pki.Loopback).KeyStore(t), 1))
		}})
	s.stage(incident{name: "12. the SSL handshake fails", fails: "certificate verify failed",
		attempt: func() error { return s.kcat("mobile", ssl, either(s, wrong, right)) },
		rule:    "client_failed_logins", says: "SSL handshake failed", advice: "add the broker's CA"})

	const asApp = "-t orders -X security.protocol=sasl_plaintext -X sasl.mechanism=PLAIN -X sasl.username=app -X sasl.password="
	s.must("barnabas acl add User:app topic:orders cluster --op describe && barnabas acl add User:app topic:empty --op read && " +
		"barnabas acl add User:app group:audit --op describe")
	s.stage(incident{name: "13. TOPIC_AUTHORIZATION_FAILED", fails: "Topic authorization failed",
		attempt: func() error { return s.kcat("writer", sasl, asApp+"secret") },
		rule:    "client_denied", says: "writer .* Write on Topic orders", advice: "add the ACL", remedy: s.runAdvice})
	s.stage(incident{name: "14. SASL_AUTHENTICATION_FAILED", fails: "Invalid username or password",
		attempt: func() error { return s.kcat("nightly", sasl, asApp+either(s, "old", "secret")) },
		rule:    "client_failed_logins", says: "nightly .* user app", advice: "correct the client's credentials"})
	s.stage(incident{name: "15. the bootstrap broker disconnects", fails: "Disconnected|down|timed out",
		attempt: func() error { return s.kcat("plain", sasl, either(s, "-t orders", asApp+"secret")) },
		rule:    "client_failed_logins", says: "plain .* expected a SASL handshake", advice: "set the client's security.protocol"})
	s.stage(incident{name: "16. GROUP_AUTHORIZATION_FAILED", fails: "not authorized to access this group",
		attempt: func() error {
			config := saramaConfig("auditor")
			config.Net.SASL.Enable, config.Net.SASL.User, config.Net.SASL.Password = true, "app", "secret"
			return s.saramaJoin(sasl, "audit", config)
		},
		rule: "client_denied", says: "auditor .* Read on Group audit", advice: "add the ACL", remedy: s.runAdvice})

	s.must("barnabas topic create salaries --config cleanup.policy=compact")
	require.Error(t, s.saramaSend("payroll", &sarama.ProducerMessage{Topic: "salaries"}))
	properties := pki.Write(t, "app", []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+login+`username="app" password="secret";`))
	seen := s.must("barnabas client describe payroll -o json --bootstrap-server " + sasl + " --command-config " + properties)
	require.Contains(t, seen, "compacted topic (hidden by ACLs)")
	require.NotContains(t, seen, "salaries")
}

func TestBrokers(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2)
	second := s.Brokers[1]
	cluster.CreateTopicOn(t, s, "strict", [][]int32{{1, 2}}, "min.insync.replicas=2")
	cluster.CreateTopicOn(t, s, "single", [][]int32{{2}}, "min.insync.replicas=2")
	sendTo := func(topic string) func() error {
		return func() error { return s.saramaSend("shop", &sarama.ProducerMessage{Topic: topic}) }
	}
	for _, in := range []incident{
		{name: "17. LEADER_NOT_AVAILABLE", fails: "no leader", attempt: sendTo("single")},
		{name: "18. NOT_ENOUGH_REPLICAS", fails: "fewer in-sync replicas", attempt: sendTo("strict")},
	} {
		s.must("barnabas health --wait") // although min.insync.replicas of single is above its replication factor
		second.Stop(t)
		in.rule, in.says, in.advice, in.unhealthy = "broker_missing", "broker 2 is down", "start the broker", true
		in.remedy = func(finding.Finding) { second.Start(t) }
		s.stage(in)
	}

	// The brokers keep a working listener of their own.
	for _, b := range s.Brokers {
		b.Stop(t)
	}
	internal := map[*cluster.Broker]string{}
	for _, b := range s.Brokers {
		internal[b] = ",INTERNAL://" + cluster.FreeAddr(t)
		b.Set("listeners", "PLAINTEXT://"+b.Addr+internal[b])
		b.Set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT")
		b.Set("inter.broker.listener.name", "INTERNAL")
		b.Launch(t)
	}
	s.must("barnabas health --wait")
	advertise := func(address string) {
		s.restart(second, "advertised.listeners", "PLAINTEXT://"+address+internal[second])
	}
	correct := func(finding.Finding) { advertise(second.Addr) }
	advertise(strings.Replace(s.server, "127.0.0.1", "localhost", 1))
	s.stage(incident{name: "19. NOT_LEADER_OR_FOLLOWER does not end", fails: "not the leader", attempt: sendTo("single"),
		rule: "advertised_address_wrong", says: "broker 2 advertises localhost.* broker 1 responds there", advice: "advertised.listeners", unhealthy: true, remedy: correct})
	s.server = second.Addr
	advertise(cluster.FreeAddr(t))
	s.stage(incident{name: "20. no connection after the bootstrap", fails: "connection refused", attempt: sendTo("single"),
		rule: "advertised_address_wrong", says: "broker 2 advertises .* it responds at " + second.Addr, advice: "advertised.listeners", unhealthy: true, remedy: correct})
}

// stageDroppedTopicID rewrites a topic's znode as a tool from before Kafka 2.8 does. The remedy runs
// while the only broker is stopped.
func (s *scene) stageDroppedTopicID(topic, advice string, remedy func(finding.Finding)) {
	b := s.Brokers[0]
	send := func() error { return s.saramaSend("shop", &sarama.ProducerMessage{Topic: topic}) }
	cluster.Eventually(s.T, patience, send)
	b.Stop(s.T)
	s.must("barnabas zookeeper-shell " + s.ZooKeeper + " set /brokers/topics/" + topic + ` '{"version":1,"partitions":{"0":[1]}}'`)
	b.Start(s.T)
	s.stage(incident{name: "a dropped topic id", fails: "not the leader", attempt: send,
		rule: "topic_id_mismatch", says: "topic " + topic + " has id", advice: advice, unhealthy: true,
		remedy: func(f finding.Finding) {
			b.Stop(s.T)
			remedy(f)
			b.Start(s.T)
		}})
	require.NotContains(s, b.LogTail(1<<20), "earlier topic of the same name (topic id")
}

func TestATieredTopicGetsItsIDBack(t *testing.T) {
	t.Parallel()
	s := newScene(t, 1, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
		"rlmm.config.remote.log.metadata.topic.num.partitions=1", "rlmm.config.remote.log.metadata.topic.replication.factor=1")
	s.must("barnabas topic create archive --partitions 1 --config remote.storage.enable=true")
	s.stageDroppedTopicID("archive", "to the id in the logs with 'barnabas zookeeper-shell'", func(f finding.Finding) {
		inLogs := regexp.MustCompile(`but (\S+)`).FindStringSubmatch(f.Summary)[1]
		s.must("barnabas zookeeper-shell " + s.ZooKeeper + ` set /brokers/topics/archive '{"version":3,"partitions":{"0":[1]},"topic_id":"` + inLogs + `"}'`)
	})
}

func TestASingleBroker(t *testing.T) {
	t.Parallel()
	s := newScene(t, 1)
	b := s.Brokers[0]
	s.stageDroppedTopicID("orders", "remove partition.metadata", func(finding.Finding) {
		require.NoError(t, os.Remove(filepath.Join(b.Dir, "orders-0", "partition.metadata")))
	})
	s.restart(b, "advertised.listeners", "PLAINTEXT://"+cluster.FreeAddr(t))
	s.stage(incident{name: "a wrong advertised port", fails: "timed out|down", attempt: func() error { return s.kcat("shop", s.server, "-t orders") },
		rule: "advertised_address_wrong", says: "it responds at " + b.Addr, advice: "advertised.listeners", unhealthy: true,
		remedy: func(finding.Finding) { s.restart(b, "advertised.listeners", "PLAINTEXT://"+b.Addr) }})
}
