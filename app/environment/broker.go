package environment

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"barnabas/config"
)

// Broker is what the variables say about a broker.
type Broker struct {
	Style         string // the image whose rules apply
	Configs       map[string]string
	JavaOptions   string            // the value for KAFKA_OPTS
	JAAS          string            // the text of a JAAS file that the broker needs, or ""
	ToolFiles     map[string]string // texts by path, for the tools in the container
	ScramUsers    []User            // to create before the start
	Topics        []Topic
	InitScript    string   // a command to run before the start
	SetupScripts  []string // files to run before the start, after which SetupDone is created
	ZooKeeperWait time.Duration
	TopicsWait    time.Duration
	ExitDelay     time.Duration // from the end of a shutdown to the end of the process
	Warnings      []string
	SingleNode    *SingleNode // nil unless the variables are KRaft's

	origins map[string]string
}

// User is a SASL account.
type User struct{ Name, Password string }

// Topic is an entry of KAFKA_CREATE_TOPICS.
type Topic struct {
	Name          string
	Partitions    int32
	Replicas      int16
	CleanupPolicy string
}

// ReadBroker returns a broker's configs, or all that is wrong with the variables.
func ReadBroker(h Host) (Broker, error) {
	r := newReader(h)
	r.readFileVariables("KAFKA_")
	style, certain := r.style()
	b := Broker{Style: style, JavaOptions: r.Vars["KAFKA_OPTS"], InitScript: r.initScript(), origins: r.origins}
	b.ZooKeeperWait, b.TopicsWait = r.seconds("KAFKA_CUB_ZK_TIMEOUT", 40), r.seconds("START_TIMEOUT", 600)
	b.ExitDelay = r.seconds("BARNABAS_EXIT_DELAY_SECONDS", 0)
	b.Topics = r.topics("KAFKA_CREATE_TOPICS")
	r.runCommands()
	r.confluentSecrets()
	var data logDirs
	switch style {
	case bitnami, oldBitnami:
		data = r.readBitnami(&b, certain)
	case debezium:
		data = r.readDebezium(&b)
	case ubuntu:
		data = r.readUbuntu(&b)
	default:
		data = r.readConfluentOrWurstmeister(&b)
	}
	if isYes(r.Vars["KAFKA_ENABLE_KRAFT"]) && b.Configs["process.roles"] == "" {
		r.fail("KAFKA_ENABLE_KRAFT: Barnabas runs in ZooKeeper mode only; remove this variable and set KAFKA_CFG_ZOOKEEPER_CONNECT")
	}
	// Release 519b997 read any image's file, which may name the data or restrict access.
	file := cmp.Or(r.ConfigFile, r.bitnamiFile("server.properties"), r.firstFile(wurstmeisterConfig, confluentConfig))
	if file != "" && !r.read[file] {
		r.fail("%s is not read by the rules of %s; remove it, or set BARNABAS_IMAGE_STYLE", file, style)
	}
	overrides := r.overrides()
	maps.Copy(b.Configs, overrides)
	if b.Configs["zookeeper.connect"] == "" && b.Configs["process.roles"] == "" {
		if data.file != "" {
			r.fail("zookeeper.connect is not set in %s; set it to the HOST:PORT of ZooKeeper", data.file)
		} else {
			r.fail("KAFKA_ZOOKEEPER_CONNECT is not set; set it to the HOST:PORT of ZooKeeper, or run `barnabas container zookeeper` for a ZooKeeper")
		}
	}
	if overrides["log.dirs"] == "" {
		r.chooseLogDirs(&b, data)
	}
	if b.Configs["process.roles"] != "" {
		b.SingleNode = r.singleNode(b.Configs)
	}
	if names := r.names("LOG4J_"); len(names) > 0 {
		r.warn("%s: no effect; set KAFKA_LOG4J_ROOT_LOGLEVEL or KAFKA_LOG4J_LOGGERS", strings.Join(names, ", "))
	}
	b.JavaOptions = withJMX(b.JavaOptions, r.Vars["KAFKA_JMX_PORT"], r.Vars["KAFKA_JMX_HOSTNAME"])
	b.Warnings = r.warnings
	return b, errors.Join(r.errs...)
}

// Values checks the configs. An error names the variable behind an invalid one.
func (b Broker) Values() (*config.Values, error) {
	values, err := config.NewWithProviders(b.Configs)
	if invalid := (*config.InvalidError)(nil); errors.As(err, &invalid) && b.origins[invalid.Name] != "" {
		err = fmt.Errorf("%s: %w", b.origins[invalid.Name], err)
	}
	return values, err
}

func (r *reader) overrides() map[string]string {
	set := map[string]string{}
	for _, override := range r.Overrides {
		key, value, ok := strings.Cut(override, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			r.fail("an --override is not of the form KEY=VALUE")
		}
		set[key] = strings.TrimSpace(value)
		delete(r.origins, key)
	}
	return set
}

// withJMX puts the options for an image's JMX variables before the given ones.
func withJMX(options, port, host string) string {
	if port == "" {
		return options
	}
	if host != "" {
		options = "-Djava.rmi.server.hostname=" + host + " " + options
	}
	return strings.TrimSpace("-Dcom.sun.management.jmxremote.port=" + port + " " + options)
}

// listenersOf returns the listeners, or none if they are invalid, which package config reports.
func listenersOf(set map[string]string) []config.Listener {
	const protocols = "listener.security.protocol.map"
	listeners, _ := config.ParseListeners("listeners", cmp.Or(set["listeners"], "PLAINTEXT://:9092"),
		cmp.Or(set[protocols], *config.LookupBroker(protocols).Default))
	return listeners
}
