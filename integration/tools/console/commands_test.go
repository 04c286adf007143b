package console

import (
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/acl"
	admin "barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/zkstate/zktest"
)

const testPassword = "s3cret-Pa55"

var (
	shownCommand = regexp.MustCompile(`(?s)<pre class="command">(.*?)</pre>`)
	hiddenInput  = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)">`)
	confirmation = regexp.MustCompile(`To confirm, type <b>(.*?)</b>`)
	needsYes     = regexp.MustCompile(`^barnabas \w+ (delete|remove)\S*`)
)

// previewer previews console actions and carries them out in one of three ways: 0 runs the barnabas
// command shown, 1 runs the Kafka command shown, and 2 presses the button.
type previewer struct {
	*testing.T
	method        int
	url, bin, dir string
	admin         *admin.Cluster
}

func (p *previewer) request(path string, form url.Values) string {
	p.Helper()
	send := func() (*http.Response, error) { return http.PostForm(p.url+path, form) }
	if form == nil {
		send = func() (*http.Response, error) { return http.Get(p.url + path) }
	}
	resp, err := send()
	require.NoError(p, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(p, err)
	if form == nil && waitingPage.Match(body) { // the cluster was slow
		return p.request(path, nil)
	}
	assert.NotContains(p, string(body), testPassword)
	assert.NotContains(p, string(body), "<img")
	return string(body)
}

func hiddenInputs(page string) url.Values {
	form := url.Values{}
	for _, input := range hiddenInput.FindAllStringSubmatch(page, -1) {
		form.Set(input[1], html.UnescapeString(input[2]))
	}
	return form
}

// previewAndApply previews an action with pairs of field and value, and carries it out.
func (p *previewer) previewAndApply(path string, fields ...string) {
	p.Helper()
	form := hiddenInputs(p.request("/do/create-topic", nil))
	for pair := range slices.Chunk(fields, 2) {
		form.Set(pair[0], pair[1])
	}
	var page string
	cluster.Eventually(p.T, patience, func(t *assert.CollectT) { // the console may not have seen the previous step yet
		page = p.request(path, form)
		assert.Len(t, shownCommand.FindAllString(page, -1), 2, page)
	})
	form = hiddenInputs(page)
	if path == "/do/plan" {
		path = "/do/run-plan"
		form.Set("step", "do")
		form.Set("batch", "20")
		form.Set("throttle", "")
		file := p.request("/moves/preview?download=plan&draft="+form.Get("draft"), nil)
		require.NoError(p, os.WriteFile(filepath.Join(p.dir, "plan.json"), []byte(file), 0o600))
	}
	if p.method == 2 {
		if typed := confirmation.FindStringSubmatch(page); typed != nil {
			form.Set("typed", html.UnescapeString(typed[1]))
		}
		form.Set("secret", testPassword)
		form.Set("repeated", testPassword)
		require.NotContains(p, p.request(path, form), `data-testid="fault"`)
		return
	}
	line := html.UnescapeString(shownCommand.FindAllStringSubmatch(page, -1)[p.method][1])
	// Add --yes, because the command would otherwise ask for confirmation.
	line = needsYes.ReplaceAllString(line, "$0 --yes")
	cmd := exec.CommandContext(lane.Patience(p), "sh", "-c", line)
	cmd.Dir, cmd.Stdin = p.dir, strings.NewReader(testPassword+"\n")
	cmd.Env = append(os.Environ(), "PATH="+p.bin+":"+os.Getenv("PATH"), "BARNABAS="+cluster.Binary(p), "PASSWORD="+testPassword)
	out, err := cmd.CombinedOutput()
	require.NoError(p, err, "%s\n%s", line, out)
}

// awaitValue waits until read returns want.
func awaitValue[T any](p *previewer, want T, read func(ctx context.Context) (T, error)) {
	p.Helper()
	cluster.Eventually(p.T, patience, func(t *assert.CollectT) {
		got, err := read(context.Background())
		require.NoError(t, err)
		assert.Equal(t, want, got)
	})
}

// toolPath holds barnabas and the kafka-*.sh scripts. With BARNABAS_JAVA_TOOLS=1 the scripts run
// Apache Kafka's tools, one JVM per command.
func toolPath(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(dir, "barnabas")))
	if lane.Include(t, os.Getenv("BARNABAS_JAVA_TOOLS") == "1") {
		for name, class := range map[string]string{
			"topics": "org.apache.kafka.tools.TopicCommand", "configs": "kafka.admin.ConfigCommand", "acls": "kafka.admin.AclCommand",
			"leader-election": "org.apache.kafka.tools.LeaderElectionCommand", "consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand --timeout 60000",
			"reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand", "console-producer": "kafka.tools.ConsoleProducer",
		} {
			script := fmt.Sprintf("#!/bin/sh\nexec %s -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp '%s/*' %s \"$@\"\n", lane.Java(t), lane.KafkaJars(t, "3.9.1"), class)
			require.NoError(t, os.WriteFile(filepath.Join(dir, "kafka-"+name+".sh"), []byte(script), 0o700))
		}
	}
	scripts, err := filepath.Abs("../../../scripts")
	require.NoError(t, err)
	return dir + ":" + scripts
}

func TestEquivalentCommandsHaveThePreviewedEffect(t *testing.T) {
	sasl := map[int]string{1: fmt.Sprint("127.0.0.1:", lane.Port(t))}
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 2, map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS", "auto.leader.rebalance.enable": "false", sessionTimeout: longSession,
		"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1", "password.encoder.secret": "encoder", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
	}, func(int) map[string]string { return nil })
	sasl[2] = fmt.Sprint("127.0.0.1:", lane.Port(t))
	for _, b := range c.Brokers {
		listeners := "PLAINTEXT://" + b.Addr + ",SASL_PLAINTEXT://" + sasl[b.ID]
		b.Set("listeners", listeners)
		b.Set("advertised.listeners", listeners)
		b.Launch(t)
	}
	for _, b := range c.Brokers {
		b.WaitReady(t)
	}
	c.WaitTogether(t)
	client, _ := connect(t, c, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	console, bin := startConsole(t, c), toolPath(t)
	for method, name := range []string{"barnabas", "kafka", "button"} {
		t.Run(name, func(t *testing.T) {
			p := &previewer{t, method, console.URL, bin, t.TempDir(), admin.New(client)}
			// This name looks like a command-line option and a spreadsheet formula, and contains
			// HTML and a quote.
			odd := "-=1+1 <img src=x>'" + name
			checkTopicCommands(p, c, name)
			checkGroupCommands(p, client, name, odd)
			checkProduceCommands(p, c, name, odd)
			p.previewAndApply("/do/delete-topic", "topic", name)
			awaitValue(p, false, func(ctx context.Context) (bool, error) {
				names, err := p.admin.TopicNames(ctx)
				return slices.Contains(names, name), err
			})
			checkACLCommands(p, odd)
			checkQuotaCommands(p, odd)
			checkUserCommands(p, sasl[1], "<img src=x>'"+name)
			checkBrokerCommands(p, 2)
			if method == 2 {
				assert.Contains(t, p.request("/history", nil), "password of user")
			}
		})
	}
	log, err := os.ReadFile(console.logFile)
	require.NoError(t, err)
	assert.NotContains(t, string(log), testPassword)
}

// valueIn is a config's value if it has the given source, or else "".
func valueIn(settings []admin.DescribedSetting, name string, source kmsg.ConfigSource) string {
	for _, s := range settings {
		if s.Name == name && s.Source == source {
			if s.Value == nil {
				return "hidden"
			}
			return *s.Value
		}
	}
	return ""
}

func checkTopicCommands(p *previewer, c *cluster.Cluster, topic string) {
	policy := func(ctx context.Context) (string, error) {
		settings, err := p.admin.TopicConfig(ctx, topic)
		return valueIn(settings, "cleanup.policy", kmsg.ConfigSourceDynamicTopicConfig), err
	}
	p.previewAndApply("/do/create-topic", "topic", topic, "partitions", "1", "factor", "2", "settings", "cleanup.policy=compact,delete")
	c.WaitWhole(p, topic, 1, 2)
	awaitValue(p, "compact,delete", policy)
	p.previewAndApply("/do/topic-config", "topic", topic, "setting", "cleanup.policy", "value", "delete,compact")
	awaitValue(p, "delete,compact", policy)
	p.previewAndApply("/do/topic-config", "topic", topic, "setting", "cleanup.policy", "take", "remove")
	awaitValue(p, "", policy)
	p.previewAndApply("/do/add-partitions", "topic", topic, "count", "7")
	c.WaitWhole(p, topic, 7, 2)

	for _, scope := range []string{topic, ""} {
		swapped := replicasOf(p, p.admin, topic)
		for _, replicas := range swapped {
			slices.Reverse(replicas)
		}
		refusals, err := p.admin.Reassign(p.Context(), swapped.Partitions(), swapped)
		require.NoError(p, err)
		require.Empty(p, refusals)
		awaitValue(p, swapped, func(ctx context.Context) (plan.Assignment, error) { return p.admin.AwaitReplicas(ctx, swapped) })
		cluster.Eventually(p.T, patience, func(t *assert.CollectT) {
			form := hiddenInputs(p.request("/do/create-topic", nil))
			assert.Contains(t, p.request("/do/elect", form), "of 7 partitions")
		})
		p.previewAndApply("/do/elect", "topic", scope)
		awaitValue(p, true, func(ctx context.Context) (bool, error) {
			topics, err := p.admin.Topics(ctx, []string{topic})
			return err == nil && !slices.ContainsFunc(topics[0].Partitions, func(one admin.Partition) bool { return one.Leader != one.Preferred() }), err
		})
	}
	p.previewAndApply("/do/plan", "goal", "json", "json", fmt.Sprintf(`{"version":1,"partitions":[{"topic":%q,"partition":6,"replicas":[2]}]}`, topic))
	want := plan.Assignment{{Topic: topic, ID: 6}: {2}}
	awaitValue(p, want, func(ctx context.Context) (plan.Assignment, error) { return p.admin.AwaitReplicas(ctx, want) })
	// Remove the throttle, as kafka-reassign-partitions --verify would.
	require.NoError(p, p.admin.Unthrottle(p.Context(), []string{topic}))
}

func checkGroupCommands(p *previewer, client *kgo.Client, topic, group string) {
	at := plan.Partition{Topic: topic}
	for range 10 {
		require.NoError(p, client.ProduceSync(p.Context(), &kgo.Record{Topic: topic, Key: []byte("k")}).FirstErr())
	}
	cluster.Eventually(p.T, patience, func(t *assert.CollectT) {
		assert.NoError(t, p.admin.Commit(context.Background(), group, map[plan.Partition]int64{at: 5}))
	})
	require.NoError(p, os.WriteFile(filepath.Join(p.dir, "OFFSETS.csv"), []byte(topic+",0,8\n"), 0o600))
	for _, reset := range []struct {
		way, value string
		want       int64
	}{{"to-earliest", "", 0}, {"to-latest", "", 10}, {"shift-by", "-3", 7}, {"by-duration", "24h", 0}, {"to-offset", "4", 4}, {"to-datetime", "2020-01-31T09:00", 0}, {"from-file", "", 8}} {
		fields := []string{"value", reset.value, "topics", topic + ":0"}
		if reset.way == "from-file" {
			fields = []string{"given", topic + ",0,8"}
		}
		p.previewAndApply("/do/reset-offsets", append(fields, "group", group, "way", reset.way)...)
		awaitValue(p, map[plan.Partition]int64{at: reset.want}, func(ctx context.Context) (map[plan.Partition]int64, error) { return p.admin.Committed(ctx, group) })
	}
	p.previewAndApply("/do/delete-group", "group", group)
	awaitValue(p, 0, func(ctx context.Context) (int, error) {
		groups, err := p.admin.Groups(ctx)
		return len(groups), err
	})
}

func checkProduceCommands(p *previewer, c *cluster.Cluster, topic, odd string) {
	topic += "-records"
	require.NoError(p, p.admin.CreateTopic(p.Context(), admin.TopicSpec{Name: topic, Partitions: 5, ReplicationFactor: 1}, false))
	c.WaitWhole(p, topic, 5, 1)
	consumer, _ := connect(p.T, c, kgo.ConsumeTopics(topic))
	for _, one := range []struct {
		fields []string
		want   kgo.Record
	}{
		{[]string{"key", odd, "value", "a\tü %s\\n", "headers", "a:b=1,2=3\nempty="},
			kgo.Record{Key: []byte(odd), Value: []byte("a\tü %s\\n"), Headers: []kgo.RecordHeader{{Key: "a:b", Value: []byte("1,2=3")}, {Key: "empty", Value: []byte{}}}}},
		{[]string{"key", "NULL", "value_format", "null"}, kgo.Record{Key: []byte("NULL")}},
		{nil, kgo.Record{Value: []byte{}}},
	} {
		p.previewAndApply("/do/produce", append(one.fields, "topic", topic)...)
		fetches := consumer.PollFetches(lane.Patience(p))
		require.NoError(p, fetches.Err())
		require.Len(p, fetches.Records(), 1)
		got := fetches.Records()[0]
		assert.Equal(p, one.want.Key, got.Key)
		assert.Equal(p, one.want.Value, got.Value)
		assert.Equal(p, fmt.Sprintf("%q", one.want.Headers), fmt.Sprintf("%q", got.Headers))
		if got.Key != nil {
			assert.EqualValues(p, kgo.StickyKeyPartitioner(nil).ForTopic(topic).Partition(got, 5), got.Partition)
		}
	}
}

func checkACLCommands(p *previewer, name string) {
	listed := func(ctx context.Context) (string, error) {
		found, err := p.admin.ACLs(ctx, acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny})
		var lines []string
		for _, b := range found {
			lines = append(lines, fmt.Sprintf("%v %s %v %s %s %v %v", b.Resource, b.Name, b.Type, b.Principal, b.Host, b.Permission, b.Operation))
		}
		slices.Sort(lines)
		return strings.Join(lines, "\n"), err
	}
	topic := "TOPIC " + name + " PREFIXED User:" + name + " * ALLOW "
	for want, fields := range map[string][]string{
		topic + "DESCRIBE\n" + topic + "READ":                                         {"resource", "Topic", "name", name, "pattern", "prefixed", "operations", "consumer", "permission", "Allow"},
		"CLUSTER kafka-cluster LITERAL User:" + name + " 10.0.0.7 DENY ALTER_CONFIGS": {"resource", "Cluster", "operations", "AlterConfigs", "permission", "Deny", "host", "10.0.0.7"},
	} {
		p.previewAndApply("/do/add-acl", append(fields, "principal", "User:"+name)...)
		awaitValue(p, want, listed)
		p.request("/access", nil)
		p.previewAndApply("/do/remove-acl", append(fields, "principal", "User:"+name)...)
		awaitValue(p, "", listed)
	}
}

func checkQuotaCommands(p *previewer, name string) {
	listed := func(ctx context.Context) (string, error) {
		found, err := p.admin.Quotas(ctx, false)
		text := ""
		for _, of := range found {
			for _, v := range of.Values {
				for _, part := range of.Entity {
					if part.Name != nil {
						text += fmt.Sprintf("%s %s of %d: %s=%v", part.Type, *part.Name, len(of.Entity), v.Key, v.Value)
					}
				}
			}
		}
		return text, err
	}
	entity := []string{"user", name, "client-id", "<default>"}
	p.previewAndApply("/do/quota", append(entity, "producer_byte_rate", "500")...)
	awaitValue(p, "user "+name+" of 2: producer_byte_rate=500", listed)
	p.request("/access", nil)
	p.previewAndApply("/do/quota", append(entity, "existing", "1", "request_percentage", "12.5")...)
	awaitValue(p, "user "+name+" of 2: request_percentage=12.5", listed)
	p.previewAndApply("/do/quota", append(entity, "existing", "1")...)
	awaitValue(p, "", listed)
}

func checkUserCommands(p *previewer, listener, name string) {
	p.previewAndApply("/do/set-user", "user", name, "mechanism", "SCRAM-SHA-256", "iterations", "4096")
	awaitValue(p, true, func(ctx context.Context) (bool, error) {
		client, err := kgo.NewClient(kgo.SeedBrokers(listener), kgo.SASL(scram.Auth{User: name, Pass: testPassword}.AsSha256Mechanism()))
		if err != nil {
			return false, err
		}
		defer client.Close()
		return true, client.Ping(ctx)
	})
	p.request("/access", nil)
	p.previewAndApply("/do/delete-user", "user", name, "mechanism", "SCRAM-SHA-256")
	awaitValue(p, 0, func(ctx context.Context) (int, error) {
		users, err := p.admin.Users(ctx)
		return len(users), err
	})
}

func checkBrokerCommands(p *previewer, id int32) {
	for name, warned := range map[string]bool{"log.retention.ms": false, "log.retension.ms": true} {
		form := hiddenInputs(p.request("/do/create-topic", nil))
		form.Set("setting", name)
		form.Set("value", "-1")
		assert.Equal(p, warned, strings.Contains(p.request("/do/broker-config", form), "do not list the config"), name)
	}
	for _, change := range []struct {
		broker, name, value, want string
		source                    kmsg.ConfigSource
	}{
		{fmt.Sprint(id), "log.cleanup.policy", "delete,compact", "delete,compact", kmsg.ConfigSourceDynamicBrokerConfig},
		{"all brokers", "log.retention.ms", "86400000", "86400000", kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		{fmt.Sprint(id), "listener.name.plaintext.ssl.key.password", testPassword, "hidden", kmsg.ConfigSourceDynamicBrokerConfig},
	} {
		value := func(ctx context.Context) (string, error) {
			settings, err := p.admin.BrokerConfig(ctx, id)
			return valueIn(settings, change.name, change.source), err
		}
		p.previewAndApply("/do/broker-config", "broker", change.broker, "setting", change.name, "value", change.value)
		awaitValue(p, change.want, value)
		p.previewAndApply("/do/broker-config", "broker", change.broker, "setting", change.name, "take", "remove")
		awaitValue(p, "", value)
	}
}
