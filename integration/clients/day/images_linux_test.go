package day

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/internal/released"
	"barnabas/integration/lane"
)

const (
	thisTree     = "tree"
	apacheKafka  = "kafka"
	kafkaVersion = "3.9.1"
)

// image returns the command of a container that is about to start.
type image func(*container) []string

// registry finds the brokers' images by the names that the flags take.
type registry struct{ last released.Release }

func newRegistry(t *testing.T) registry {
	last, err := released.Last("../../..", t.TempDir())
	require.NoError(t, err)
	return registry{last}
}

// hasQueues reports whether an image is known to serve share groups. Those images also have mirrors
// that go on after the purging of Kafka Streams.
func (r registry) hasQueues(name string) bool { return name == thisTree || name == r.last.Version }

func (r registry) pull(t *testing.T, name string) image {
	switch {
	case name == apacheKafka:
		return kafkaImage
	case name == thisTree:
		return barnabasImage(cluster.Binary(t))
	case filepath.IsAbs(name):
		require.FileExists(t, name)
		return barnabasImage(name)
	}
	require.Equal(t, r.last.Version, name, "the image is not tree, kafka, the last release's version or an absolute path")
	require.NoError(t, r.last.Build())
	return barnabasImage(r.last.Binary)
}

// barnabasImage has the variable and the command of the Dockerfile's minimal image.
func barnabasImage(binary string) image {
	return func(*container) []string {
		return []string{"env", "BARNABAS_PROBE_SOCKET=/dev/shm/barnabas-probe", binary, "container", "start"}
	}
}

// kafkaImage turns the variables into configs, as Kafka's images do.
func kafkaImage(c *container) []string {
	configs := ""
	for name, value := range c.env {
		if key, found := strings.CutPrefix(name, "KAFKA_"); found {
			configs += strings.ToLower(strings.ReplaceAll(key, "_", ".")) + "=" + value + "\n"
		}
	}
	return cluster.Kafka(kafkaVersion)(c.t, c.write("server.properties", configs)).Args
}

// zooKeeperImage is the Apache ZooKeeper 3.8 in Kafka's jars.
func zooKeeperImage(addr string) image {
	return func(c *container) []string {
		host, port, _ := net.SplitHostPort(addr)
		config := fmt.Sprintf("dataDir=%s/data\ndataLogDir=%[1]s/datalog\nclientPortAddress=%s\nclientPort=%s\n"+
			"tickTime=2000\nadmin.enableServer=false\n4lw.commands.whitelist=%s\n", volumePath, host, port, c.env["ZOO_4LW_COMMANDS_WHITELIST"])
		return java(c, lane.KafkaJars(c.t, kafkaVersion)+"/*", "org.apache.zookeeper.server.ZooKeeperServerMain", c.write("zoo.cfg", config))
	}
}

// java returns the command of a JVM that costs little CPU, and logs only warnings.
func java(c *container, classpath string, args ...string) []string {
	log4j := c.write("log4j.properties", "log4j.rootLogger=WARN, out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\n"+
		"log4j.appender.out.layout=org.apache.log4j.PatternLayout\nlog4j.appender.out.layout.ConversionPattern=[%d] %p %m%n\n")
	return append([]string{lane.Java(c.t), "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-Djava.io.tmpdir=" + c.scratch, "-Dlog4j.configuration=file:" + log4j, "-cp", classpath}, args...)
}
