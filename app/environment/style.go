package environment

import (
	"slices"
	"strings"

	"barnabas/config"
)

// The styles are the images whose rules can apply.
const (
	confluent    = "cp-kafka"
	bitnami      = "bitnami"     // the scripts since mid 2023, as in 3.6
	oldBitnami   = "bitnami-2.8" // the scripts before, up to 3.4 and chart 22
	wurstmeister = "wurstmeister"
	debezium     = "debezium"
	ubuntu       = "ubuntu"
	undecided    = "cp-kafka or wurstmeister"
)

var styles = []string{confluent, bitnami, oldBitnami, wurstmeister, debezium, ubuntu}

// style tells the image by variables and paths that only one of them knows. It is not certain if
// it rests on a variable that is often left in the file of another image.
func (r *reader) style() (style string, certain bool) {
	given := r.take("BARNABAS_IMAGE_STYLE")
	if given != "" && !slices.Contains(styles, given) {
		r.fail("BARNABAS_IMAGE_STYLE is %.100q; expected one of %s", given, strings.Join(styles, ", "))
	} else if given != "" && given != bitnami {
		return given, true
	}
	connects := r.has("KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT")
	switch {
	case given == bitnami:
		return r.bitnamiVersion(), true
	case r.Vars["ZOOKEEPER_CONNECT"] != "" && (!connects || r.hasData(r.debeziumDir())) && r.bitnamiFile("server.properties") == "":
		return debezium, true
	case !connects && (r.Vars["ZOOKEEPER_HOST"] != "" || r.firstFile(ubuntuConfig) != "") && r.bitnamiFile("server.properties") == "":
		return ubuntu, true
	case r.has("KAFKA_CFG_"), r.mountDepth(bitnamiData) > 0, r.bitnamiFile("server.properties") != "":
		return r.bitnamiVersion(), true
	case r.has("ALLOW_PLAINTEXT_LISTENER", "KAFKA_ENABLE_KRAFT", "KAFKA_CLIENT_USERS", "KAFKA_ZOOKEEPER_PROTOCOL"):
		return r.bitnamiVersion(), false
	case !connects && (r.link != "" || r.firstFile(debeziumConfig) != ""):
		return debezium, true
	case r.Vars["KAFKA_ADVERTISED_HOST_NAME"] != "" && r.Vars["KAFKA_PORT"]+r.Vars["KAFKA_ADVERTISED_PORT"] != "": // cp-kafka refuses these
		return wurstmeister, true
	case r.Vars["KAFKA_ADVERTISED_LISTENERS"] != "" && r.Vars["KAFKA_LISTENERS"] == "",
		r.has("CONFLUENT_", "KAFKA_CONFLUENT_", "KAFKA_SSL_KEYSTORE_FILENAME"), r.mountDepth(confluentData) > 0:
		return confluent, true
	case r.has("KAFKA_CREATE_TOPICS", "KAFKA_ADVERTISED_HOST_NAME", "KAFKA_ADVERTISED_PORT", "KAFKA_PORT", "HOSTNAME_COMMAND", "BROKER_ID_COMMAND"),
		r.mountDepth(wurstmeisterData) > 0:
		return wurstmeister, true
	}
	return undecided, false
}

// bitnamiVersion chooses the older scripts only where the newer ones cannot work: they write no
// JAAS file, and do not know KAFKA_CFG_TLS_*.
func (r *reader) bitnamiVersion() string {
	if r.has("KAFKA_CFG_TLS_") || config.LoginFile(r.Vars["KAFKA_OPTS"]) == bitnamiJAAS && r.mountedJAAS() == "" {
		return oldBitnami
	}
	return bitnami
}

// IsZooKeeper tells whether the variables and mounts are those of a ZooKeeper container.
func IsZooKeeper(h Host) bool {
	r := newReader(h)
	if r.has("KAFKA_CFG_", "KAFKA_ZOOKEEPER_CONNECT", "KAFKA_LISTENERS", "KAFKA_ADVERTISED_") || r.bitnamiFile("server.properties") != "" {
		return false
	}
	if r.take("ZOOKEEPER_CONNECT")+r.take("ZOOKEEPER_HOST") != "" {
		// These name a broker's ZooKeeper, unless both containers share one list of variables.
		return r.has("ZOOKEEPER_CLIENT_PORT", "ZOOKEEPER_SERVER", "ZOO_", "ALLOW_ANONYMOUS_LOGIN")
	}
	if r.has("ZOOKEEPER_", "ZOO_", "ALLOW_ANONYMOUS_LOGIN", "SERVER_COUNT") {
		return true
	}
	isMounted := func(dir string) bool { return r.mountDepth(dir) > len("/var/lib") }
	return r.firstFile(slices.Concat(zooKeeperConfigs, newZooKeeperConfigs)...) != "" || r.mountDepth("/datalog") > 0 ||
		slices.ContainsFunc([]string{"/zookeeper/data", "/var/lib/zookeeper/data", "/opt/zookeeper-3.4.13/data"}, isMounted)
}
