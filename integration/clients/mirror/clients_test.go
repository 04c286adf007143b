package mirror

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// library runs a command of testdata/Clients.java with one client library, and returns the result.
type library func(command, bootstrap string, args ...string) string

func jvm(t *testing.T, jars string, args ...string) []string {
	return append([]string{lane.Java(t), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx256m",
		"-Djava.io.tmpdir=" + t.TempDir(), "-cp", lane.KafkaJars(t, jars) + "/*"}, args...)
}

// run returns the standard output of a command that must succeed.
func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := try(t, command...)
	require.NoError(t, err)
	return out
}

func try(t *testing.T, command ...string) (string, error) {
	cmd := exec.CommandContext(lane.Patience(t), command[0], command[1:]...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	lane.Bind(cmd)
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s%s", command, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// startJava starts one JVM for all commands.
func startJava(t *testing.T) library {
	log4j := filepath.Join(t.TempDir(), "log4j.properties")
	require.NoError(t, os.WriteFile(log4j, []byte("log4j.rootLogger=WARN, err\nlog4j.appender.err=org.apache.log4j.ConsoleAppender\n"+
		"log4j.appender.err.target=System.err\nlog4j.appender.err.layout=org.apache.log4j.SimpleLayout\n"), 0o600))
	command := jvm(t, "ecosystem-3.9.1", "-Dlog4j.configuration=file:"+log4j, "testdata/Clients.java")
	cmd := exec.Command(command[0], command[1:]...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	kill := func() { _ = cmd.Process.Kill() }
	t.Cleanup(func() {
		kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("end of the Java clients' log:\n%s", stderr.Bytes()[max(0, stderr.Len()-4000):])
		}
	})
	results := bufio.NewReader(out)
	return func(command, bootstrap string, args ...string) string {
		defer time.AfterFunc(patience, kill).Stop()
		fmt.Fprintln(in, command, bootstrap, strings.Join(args, " "))
		result, err := results.ReadString('\n')
		require.NoError(t, err, "%s %v", command, args)
		return strings.TrimSpace(result)
	}
}

func python(t *testing.T, name string) library {
	home := os.Getenv("BARNABAS_PYTHON")
	lane.Need(t, home != "", "a Python environment with confluent-kafka and kafka-python in BARNABAS_PYTHON")
	return func(command, bootstrap string, args ...string) string {
		return run(t, append([]string{filepath.Join(home, "bin", "python"), "testdata/clients.py", name, command, bootstrap}, args...)...)
	}
}

func ibmSarama(t *testing.T) library {
	cfg := sarama.NewConfig()
	cfg.Version, cfg.Net.MaxOpenRequests, cfg.Metadata.Retry.Max = sarama.V2_4_0_0, 1, 1000
	cfg.Producer.Idempotent, cfg.Producer.RequiredAcks, cfg.Producer.Return.Successes, cfg.Producer.Retry.Max = true, sarama.WaitForAll, true, 1000
	cfg.Consumer.IsolationLevel, cfg.Consumer.Offsets.Initial, cfg.Consumer.Group.Session.Timeout = sarama.ReadCommitted, sarama.OffsetOldest, time.Minute
	cfg.Net.ReadTimeout, cfg.Producer.Timeout, cfg.Producer.Transaction.Retry.Max = patience, time.Minute, 1000
	cfg.Producer.Retry.BackoffFunc = func(retries, limit int) time.Duration {
		assert.Less(t, retries, limit, "sarama's retries")
		return 100 * time.Millisecond
	}
	return func(command, bootstrap string, args ...string) string {
		seeds := strings.Split(bootstrap, ",")
		if command == "produce" {
			producer, err := sarama.NewSyncProducer(seeds, cfg)
			require.NoError(t, err)
			defer producer.Close()
			if _, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: args[0], Value: sarama.StringEncoder(args[1])}); err != nil {
				return err.Error()
			}
			return "ok"
		}
		group, err := sarama.NewConsumerGroup(seeds, args[0], cfg)
		require.NoError(t, err)
		ctx, done := context.WithTimeout(t.Context(), patience)
		member := &saramaMember{last: args[1], done: done}
		for ctx.Err() == nil {
			if err := group.Consume(ctx, []string{"orders"}, member); err != nil {
				t.Log("sarama:", err)
				time.Sleep(100 * time.Millisecond) // retry backoff
			}
		}
		require.NoError(t, group.Close())
		return strings.Join(member.values, " ")
	}
}

type saramaMember struct {
	last   string
	done   func()
	values []string
}

func (*saramaMember) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaMember) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (m *saramaMember) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m.values = append(m.values, string(message.Value))
		session.MarkMessage(message, "")
		if string(message.Value) == m.last {
			m.done()
			break
		}
	}
	return nil
}
