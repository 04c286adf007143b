package environment

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/config/textfile"
)

func pairs(text string) map[string]string {
	m := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		m[name] = value
	}
	return m
}

// host is the compatible image with the variables and files, each given as NAME=VALUE words.
// In a file, | ends a line.
func host(vars, files string) Host {
	texts := pairs(files)
	for path, text := range texts {
		texts[path] = strings.ReplaceAll(text, "|", "\n") + "\n"
	}
	return hostOf(pairs(vars), texts)
}

// mount adds named volumes beside the image's anonymous one.
func mount(h Host, paths ...string) Host {
	h.Mounts = "2 0 0:1 / / rw\n"
	if !slices.Contains(paths, confluentData) {
		h.Mounts += "1 0 8:1 /volumes/" + strings.Repeat("a", 64) + "/_data /var/lib/kafka/data rw\n"
	}
	for _, path := range paths {
		h.Mounts += "3 0 8:1 /volumes/data/_data " + path + " rw\n"
	}
	return h
}

func hostOf(vars, files map[string]string) Host {
	root := fstest.MapFS{}
	for _, dir := range []string{"var/lib/kafka/data", "var/lib/zookeeper/data", "bitnami/kafka", "kafka"} {
		root[dir] = &fstest.MapFile{Mode: fs.ModeDir}
	}
	for path, text := range files {
		root[path[1:]] = &fstest.MapFile{Data: []byte(text)}
	}
	text := func(path string) ([]byte, error) { return root.ReadFile(path[1:]) }
	return Host{
		Vars: vars, Name: "new", Files: root, Text: text,
		Properties: func(path string) (map[string]string, error) {
			b, err := text(path)
			set, _ := textfile.ParseProperties(string(b))
			return set, err
		},
		Run: func(command string) (string, error) {
			if command == "false" {
				return "", errors.New("exit status 1")
			}
			return strings.TrimPrefix(command, "echo ") + "\n", nil
		},
	}
}

const (
	zk     = "KAFKA_ZOOKEEPER_CONNECT=z:2181 "
	chart  = "/opt/bitnami/kafka/config/server.properties"
	stores = "/bitnami/kafka/config/certs/kafka.keystore.jks= /bitnami/kafka/config/certs/kafka.truststore.jks="
)

func TestVariablesBecomeConfigs(t *testing.T) {
	for name, c := range map[string]struct{ vars, files, want string }{
		"cp-kafka": {zk + "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://[::1]:1,SSL://k:2 KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEY_CREDENTIALS=p",
			"/etc/kafka/secrets/p=s", "listeners=PLAINTEXT://0.0.0.0:1,SSL://0.0.0.0:2 ssl.keystore.location=/etc/kafka/secrets/k.jks ssl.key.password=s " +
				"offsets.topic.replication.factor=3 log.dirs=/var/lib/kafka/data"},
		"spelling":   {zk + "KAFKA_LISTENER_NAME_A__B_SSL_KEY_PASSWORD=x KAFKA_HEAP_OPTS=-Xmx1g KAFKA_LOG4J_LOGGERS=a=b", "", "listener.name.a_b.ssl.key.password=x"},
		"Kubernetes": {zk + "KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_0_SERVICE_HOST=h KAFKA_SERVICE_PORT_CLIENT=1 KAFKA_PORT_9092_TCP_PORT=9092", "", "port=9092"},
		"aliases":    {zk + "KAFKA_BROKER_ID=1 KAFKA_CFG_BROKER_ID=2 KAFKA_BROKER_RACK=a KAFKA_CFG_BROKER_RACK=b", "", "broker.id=1 broker.rack=b log.dirs=/bitnami/kafka/data barnabas.internal.topics.auto.replication=true"},
		"NAME_FILE":  {"KAFKA_CFG_ZOOKEEPER_CONNECT_FILE=/s", "/s=z:1", "zookeeper.connect=z:1"},
		"mounted file": {"KAFKA_CFG_NUM_PARTITIONS=2", "/bitnami/kafka/config/server.properties=num.partitions=5|zookeeper.connect=z:1",
			"num.partitions=5 offsets.topic.replication.factor=3 log.dirs=/bitnami/kafka/data"},
		"own configs beside a file": {"KAFKA_CFG_INTER_BROKER_PROTOCOL_VERSION=2.8 KAFKA_BARNABAS_METRICS_LISTENER=:1", chart + "=zookeeper.connect=z:1",
			"inter.broker.protocol.version=2.8 barnabas.metrics.listener=:1"},
		"Bitnami 2.8 edits the file": {"BARNABAS_IMAGE_STYLE=bitnami-2.8 KAFKA_CFG_NUM_PARTITIONS=2", chart + "=num.partitions=5|num.io.threads=2", "num.partitions=2 num.io.threads=2"},
		"Bitnami 2.8 with TLS":       {zk + "BARNABAS_IMAGE_STYLE=bitnami-2.8 KAFKA_CFG_LISTENERS=PLAINTEXT://:1,SSL://:2", stores, "ssl.client.auth=none"},
		"the copy of a mounted file": {zk + "KAFKA_CFG_SSL_KEYSTORE_LOCATION=/opt/bitnami/kafka/config/k", "/bitnami/kafka/config/k=", "ssl.keystore.location=/bitnami/kafka/config/k"},
		"empty variables":            {zk + "KAFKA_CFG_NUM_PARTITIONS= KAFKA_CFG_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=", "", "num.partitions=1 ssl.endpoint.identification.algorithm="},
		"extra flags":                {zk + "KAFKA_CFG_NUM_PARTITIONS=2 KAFKA_EXTRA_FLAGS=--override=num.partitions=3", "", "num.partitions=3"},
		"a literal secret":           {zk + "KAFKA_SSL_KEY_PASSWORD_FILE=/s", `/s=a\b`, `ssl.key.password=a\b`},
		"Ubuntu":                     {"ZOOKEEPER_HOST=z", "/var/lib/kafka/meta.properties=broker.id=0", "zookeeper.connect=z:2181 broker.id=0 log.dirs=/var/lib/kafka barnabas.internal.topics.auto.replication=true"},
		"Ubuntu's file":              {"ZOOKEEPER_HOST=z ZOOKEEPER_PORT=1", "/etc/kafka/server.properties=log.dirs=/d", "zookeeper.connect=z:1 log.dirs=/d offsets.topic.replication.factor=3"},
		"data in log.dir":            {zk + "KAFKA_LOG_DIR=/d", "/d/meta.properties=", "log.dirs=/d"},
		"Kafka's default":            {"", chart + "=zookeeper.connect=z:1 /tmp/kafka-logs/meta.properties=", "log.dirs=/tmp/kafka-logs"},
		"another broker's data":      {"", chart + "=zookeeper.connect=z:1|log.dir=/d|broker.id=1 /var/lib/kafka/data/meta.properties=broker.id=2", "log.dir=/d"},
		"appended file":              {zk + "KAFKA_NUM_PARTITIONS=2", "/etc/kafka/kafka.properties=num.partitions=5", "num.partitions=5"},
		"commands":                   {zk + "HOSTNAME_COMMAND=h BROKER_ID_COMMAND=7 RACK_COMMAND=r", "", "advertised.host.name=h broker.id=7 broker.rack=r log.dirs=/kafka/kafka-logs-new"},
		"placeholders":               {zk + "HOSTNAME_COMMAND=h PORT_COMMAND=5 KAFKA_LISTENERS=PLAINTEXT://_{HOSTNAME_COMMAND}:_{PORT_COMMAND}", "", "listeners=PLAINTEXT://h:5"},
		"undecided":                  {zk + "KAFKA_DEFAULT_REPLICATION_FACTOR=3", "", "offsets.topic.replication.factor=3 transaction.state.log.min.isr=2"},
		"undecided with one replica": {zk + "KAFKA_DEFAULT_REPLICATION_FACTOR=1", "", "offsets.topic.replication.factor=3 barnabas.internal.topics.auto.replication=true"},
		"one transaction replica":    {zk + "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1", "", "transaction.state.log.min.isr=1"},
		"old host name":              {zk, "/kafka/kafka-logs-old/meta.properties=broker.id=1001", "log.dirs=/kafka/kafka-logs-old"},
		"shared volume":              {zk + "KAFKA_BROKER_ID=2", "/kafka/kafka-logs-a/meta.properties=broker.id=1 /kafka/kafka-logs-b/meta.properties=broker.id=2", "log.dirs=/kafka/kafka-logs-b"},
		"other style":                {zk + "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:1", "/bitnami/kafka/data/t-0/0.log=", "log.dirs=/bitnami/kafka/data"},
		"Bitnami TLS": {zk + "KAFKA_CFG_LISTENERS=INTERNAL://:1 KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SSL KAFKA_INTER_BROKER_LISTENER_NAME=INTERNAL KAFKA_CERTIFICATE_PASSWORD=s",
			"/bitnami/kafka/config/certs/kafka.keystore.jks= /opt/bitnami/kafka/config/certs/kafka.truststore.jks=",
			"ssl.client.auth=required ssl.keystore.password=s ssl.truststore.location=/opt/bitnami/kafka/config/certs/kafka.truststore.jks"},
	} {
		b, err := ReadBroker(host(c.vars, c.files))
		require.NoError(t, err, name)
		values, err := config.New(b.Configs)
		require.NoError(t, err, name)
		assert.Empty(t, values.Unknown(), name)
		for key, want := range pairs(c.want) {
			assert.Equal(t, want, values.String(key), "%s: %s", name, key)
		}
	}
}

func TestOnlySecretsOfTheRemoteStoreAreReadFromFiles(t *testing.T) {
	for _, prefix := range []string{"KAFKA_RSM_CONFIG_", "KAFKA_CFG_RSM_CONFIG_"} {
		b, err := ReadBroker(host(zk+strings.ReplaceAll("*STORAGE_S3_BUCKET_NAME=b *STORAGE_AWS_SECRET_ACCESS_KEY_FILE=/s "+
			"*STORAGE_AWS_CREDENTIALS_FILE=/c *ENCRYPTION_KEY_PAIRS_K1_PUBLIC_KEY_FILE=/u *ENCRYPTION_KEY_PAIRS_K1_PRIVATE_KEY_FILE=/p", "*", prefix), "/s=secret"))
		require.NoError(t, err)
		for key, want := range pairs("storage.s3.bucket.name=b storage.aws.secret.access.key=secret storage.aws.credentials.file=/c " +
			"encryption.key.pairs.k1.public.key.file=/u encryption.key.pairs.k1.private.key.file=/p") {
			assert.Equal(t, want, b.Configs["rsm.config."+key], key)
		}
	}
	_, err := ReadBroker(host("KAFKA_CFG_ZOOKEEPER_CONNECT=z:1 KAFKA_RSM_CONFIG_ENCRYPTION_ENABLED=true", ""))
	assert.ErrorContains(t, err, "ignores KAFKA_RSM_CONFIG_ENCRYPTION_ENABLED")
}

func TestWhatCannotBeHonouredIsRefusedByName(t *testing.T) {
	const sasl = zk + "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 "
	for want, c := range map[string]struct{ vars, files string }{
		"KAFKA_ZOOKEEPER_CONNECT is not set":            {},
		"KAFKA_ENABLE_KRAFT":                            {vars: "KAFKA_ENABLE_KRAFT=yes"},
		"KAFKA_SSL_KEY_CREDENTIALS: open":               {vars: zk + "KAFKA_SSL_KEY_CREDENTIALS=missing"},
		"KAFKA_CLIENT_PASSWORDS_FILE: open":             {vars: sasl + "KAFKA_CLIENT_PASSWORDS_FILE=/missing"},
		"has 2 users, but 1 password is given":          {vars: sasl + "KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=hidden"},
		"ALLOW_PLAINTEXT_LISTENER":                      {vars: "ALLOW_PLAINTEXT_LISTENER=no"},
		"kafka.keystore.jks":                            {vars: "KAFKA_CFG_LISTENERS=SSL://:1"},
		`KAFKA_CREATE_TOPICS has the entry "a:1"`:       {vars: zk + "KAFKA_CREATE_TOPICS=b:1:1,a:1"},
		`BARNABAS_EXIT_DELAY_SECONDS is "5s"`:           {vars: zk + "BARNABAS_EXIT_DELAY_SECONDS=5s"},
		"BROKER_ID_COMMAND failed":                      {vars: zk + "BROKER_ID_COMMAND=false"},
		"CUSTOM_INIT_SCRIPT cannot":                     {vars: zk + "CUSTOM_INIT_SCRIPT=edit<server.properties"},
		"/p is empty":                                   {sasl + "KAFKA_CLIENT_PASSWORDS_FILE=/p", "/p="},
		"KAFKA_NUM_PARTITIONS: Invalid value":           {vars: zk + "KAFKA_NUM_PARTITIONS=x"},
		"KAFKA_SSL_KEY_PASSWORD, line 1: Malformed":     {vars: zk + `KAFKA_SSL_KEY_PASSWORD=hidden\u`},
		"CLUSTER_ID":                                    {vars: "ZOOKEEPER_CONNECT=z:1 CLUSTER_ID=a"},
		"rename it to KAFKA_CFG_LOG_RETENTION_MS":       {vars: zk + "KAFKA_CFG_BROKER_ID=1 KAFKA_LOG_RETENTION_MS=-1"},
		"ignores KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND":  {vars: zk + "KAFKA_CFG_BROKER_ID=1 KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=true"},
		"set KAFKA_TLS_CLIENT_AUTH":                     {zk + "KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_CFG_SSL_CLIENT_AUTH=none", stores},
		"KAFKA_CFG_AUTHORIZER_CLASS_NAME has no effect": {"KAFKA_CFG_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer", chart + "=zookeeper.connect=z:1"},
		"KAFKA_CFG_LISTENERS has no effect":             {sasl, chart + "=zookeeper.connect=z:2181"},
		"KAFKA_CFG_LOG_RETENTION_HOURS has no effect":   {"KAFKA_CFG_LOG_RETENTION_HOURS=999", chart + "=zookeeper.connect=z:1"},
		"KAFKA_CFG_NUM_PARTITIONS differs":              {"ALLOW_PLAINTEXT_LISTENER=yes KAFKA_CFG_NUM_PARTITIONS=2", chart + "=zookeeper.connect=z:1"},
		"zookeeper.connect is not set in " + chart:      {zk, chart + "=num.partitions=2"},
		"a.sh cannot change":                            {zk + "KAFKA_CFG_BROKER_ID=1", "/docker-entrypoint-initdb.d/a.sh=echo>>server.properties"},
		"several directories":                           {zk, "/kafka/kafka-logs-a/meta.properties= /kafka/kafka-logs-b/meta.properties="},
		"is not of broker 2":                            {zk + "KAFKA_BROKER_ID=2", "/kafka/kafka-logs-a/meta.properties=broker.id=1"},
	} {
		b, err := ReadBroker(host(c.vars, c.files))
		if err == nil {
			_, err = b.Values()
		}
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "hidden")
	}
	_, err := ReadBroker(hostOf(map[string]string{"KAFKA_ZOOKEEPER_CONNECT": "z:1", "KAFKA_SUPER_USERS": "User:a;\nUser:b"}, nil))
	assert.ErrorContains(t, err, "KAFKA_SUPER_USERS has several lines")
}

// Release 519b997 stored data in these places. The broker must use them, or refuse to start.
func TestDataIsNotLeftBehind(t *testing.T) {
	const file, stored = chart + "=zookeeper.connect=z:1|broker.id=1|", " /var/lib/kafka/data/meta.properties=broker.id=1"
	for name, c := range map[string]struct{ vars, files, mounts, want string }{
		"log.dir was overridden":     {"", file + "log.dir=/d" + stored, "", "is /d, but /var/lib/kafka/data has data"},
		"both directories have data": {"", file + "log.dir=/d /d/meta.properties=broker.id=1" + stored, "", "is /d, but /var/lib/kafka/data has data"},
		"a variable beat the file":   {"KAFKA_CFG_LOG_DIRS=/v", file + "log.dirs=/d /v/t-0/0.log=", "", "is /d, but /v has data"},
		"a variable beside the file": {"KAFKA_CFG_LOG_DIRS=/v", file + " /v/t-0/0.log=", "", "but /v has data"},
		"the original's directory":   {zk, "/opt/kafka/config/server.properties=log.dirs=/d /kafka/kafka-logs-old/t-0/0.log=", "", "but /kafka/kafka-logs-old has data"},
		"Debezium's variables":       {zk + "ZOOKEEPER_CONNECT=z:1", "/kafka/data/1/meta.properties=broker.id=1" + stored, "", "is /kafka/data/1, but"},
		"Ubuntu's file":              {"", "/etc/kafka/server.properties=zookeeper.connect=z:1|log.dirs=/d" + stored, "", "is /d, but"},
		"log.dir on the only volume": {zk + "KAFKA_LOG_DIR=/d", "", "/d", "KAFKA_LOG_DIR names /d"},
		"another image's file":       {zk + "KAFKA_CFG_BROKER_ID=1", "/opt/kafka/config/server.properties=log.dirs=/d", "", "is not read by the rules of bitnami"},
		"a hidden volume":            {zk + "KAFKA_CFG_LOG_DIRS=/var/lib/kafka/data", "", "/var/lib/kafka", "mount it at /var/lib/kafka/data too"},
	} {
		_, err := ReadBroker(mount(host(c.vars, c.files), strings.Fields(c.mounts)...))
		assert.ErrorContains(t, err, c.want, name)
	}
	// The remedy that the error gives.
	b, err := ReadBroker(host("", file+"log.dir=/d|log.dirs=/var/lib/kafka/data /d/meta.properties=broker.id=1"+stored))
	require.NoError(t, err)
	assert.Equal(t, confluentData, b.Configs["log.dirs"])
}

func TestRoleOfAContainer(t *testing.T) {
	for _, c := range []struct {
		vars, files, mount string
		isZooKeeper        bool
	}{
		{vars: "ZOOKEEPER_CONNECT=z:2181"},
		{vars: "ZOOKEEPER_HOST=z ZOOKEEPER_PORT=2181"},
		{vars: "ZOOKEEPER_NAME=/k/zookeeper ZOOKEEPER_PORT=tcp://z:2181 ZOOKEEPER_PORT_2181_TCP=tcp://z:2181 ZOOKEEPER_ENV_A=b"},
		{vars: "ZOOKEEPER_URL=z", files: chart + "="},
		{mount: "/var/lib"},
		{vars: "ZOOKEEPER_HOST=z ZOOKEEPER_CLIENT_PORT=2181", isZooKeeper: true},
		{vars: "SERVER_ID=1 SERVER_COUNT=3", isZooKeeper: true},
		{mount: "/zookeeper/data", isZooKeeper: true},
		{files: "/conf/zoo.cfg=", isZooKeeper: true},
	} {
		assert.Equal(t, c.isZooKeeper, IsZooKeeper(mount(host(c.vars, c.files), strings.Fields(c.mount)...)), "%+v", c)
	}
}

func TestANewBrokerWritesToTheMountedVolume(t *testing.T) {
	for path, want := range map[string]string{"/bitnami": bitnamiData, "/kafka": "/kafka/kafka-logs-new", "/var/lib/barnabas": ownData, "/other": confluentData} {
		b, err := ReadBroker(mount(host(zk, ""), path))
		require.NoError(t, err)
		assert.Equal(t, want, b.Configs["log.dirs"], path)
	}
}

func TestPasswordsSurviveQuoting(t *testing.T) {
	b, err := ReadBroker(host(`KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 KAFKA_CLIENT_USERS=a@b KAFKA_CLIENT_PASSWORDS=x"\y`, ""))
	require.NoError(t, err)
	module, err := config.ParseJAASConfig(b.Configs["listener.name.sasl_plaintext.plain.sasl.jaas.config"])
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"user_a@b": `x"\y`}, module.Options)
	assert.Equal(t, []User{{"a@b", `x"\y`}}, b.ScramUsers)
}

func TestZooKeeperVariables(t *testing.T) {
	for _, vars := range []string{
		"ZOOKEEPER_SERVER_ID=2 ZOOKEEPER_SERVERS=a:1:2;b:1:2 ZOOKEEPER_TICK_TIME=5 ZOOKEEPER_PORT=tcp://10.0.0.1:1",
		"ZOO_MY_ID=2 ZOO_SERVERS=server.1=a:1:2,server.2=b:1:2 ZOO_CFG_EXTRA=tickTime=5",
		"ZOO_SERVER_ID=2 ZOO_SERVERS=b:1:2::2,a:1:2::1 ZOO_TICK_TIME=5",
		"ZOO_SERVER_ID=2 ZOO_SERVERS=a:1:2;b:1:2 ZOO_CFG_tickTime=5",
	} {
		require.True(t, IsZooKeeper(host(vars, "")))
		z, warnings, err := ReadZooKeeper(host(vars, "/data/version-2/log.1="))
		require.NoError(t, err)
		assert.Empty(t, warnings)
		assert.Equal(t, ZooKeeper{ID: "2", Keys: pairs("server.1=a:1:2 server.2=b:1:2 tickTime=5 clientPort=2181 dataDir=/data")}, z, vars)
	}
	assert.False(t, IsZooKeeper(host(zk+"ZOOKEEPER_CLIENT_PORT=1", "")))
	_, _, err := ReadZooKeeper(host("ZOO_TLS_QUORUM_ENABLE=true", ""))
	assert.ErrorContains(t, err, "ZOO_TLS_QUORUM_ENABLE is not supported")
}

func TestZooKeeperImages(t *testing.T) {
	for _, c := range []struct{ vars, files, want string }{
		{"ZOOKEEPER_CLIENT_PORT=1", "/var/lib/zookeeper/data/version-2/snapshot.0= /var/lib/zookeeper/log/version-2/log.1=",
			"dataDir=/var/lib/zookeeper/data dataLogDir=/var/lib/zookeeper/log tickTime="},
		{"ZOO_MY_ID=1", "/datalog/version-2/log.1=", "dataDir=/data dataLogDir=/datalog tickTime=2000"},
		{"ZOO_DATA_LOG_DIR=/l", "/bitnami/zookeeper/data/version-2/snapshot.0=", "dataDir=/bitnami/zookeeper/data dataLogDir=/l"},
		{"SERVER_ID=2 SERVER_COUNT=2", "/zookeeper/txns/version-2/log.1=",
			"dataDir=/zookeeper/data dataLogDir=/zookeeper/txns server.1=zookeeper-1:2888:3888 server.2=0.0.0.0:2888:3888"},
		{"ZOO_TLS_CLIENT_ENABLE=true ZOO_TLS_CLIENT_AUTH=need ZOO_TLS_CLIENT_KEYSTORE_FILE=/k", "",
			"clientPort=2181 secureClientPort=3181 ssl.clientAuth=need ssl.keyStore.location=/k"},
	} {
		z, _, err := ReadZooKeeper(host(c.vars, c.files))
		require.NoError(t, err, c.vars)
		for key, want := range pairs(c.want) {
			assert.Equal(t, want, z.Keys[key], "%s: %s", c.vars, key)
		}
	}
	_, _, err := ReadZooKeeper(host("ZOO_MY_ID=1", "/zookeeper/conf/zoo.cfg=dataDir=/zookeeper/data /data/embedded-zookeeper.db="))
	assert.ErrorContains(t, err, "/data has ZooKeeper's data")

	const auth = "ZOO_ENABLE_AUTH=yes ZOO_SERVER_USERS=a ZOO_SERVER_PASSWORDS=b"
	for files, want := range map[string][]User{"": {{"a", "b"}}, "/data/embedded-zookeeper.db=": nil, "/data/version-2/log.1=": nil} {
		z, _, err := ReadZooKeeper(host(auth, files))
		require.NoError(t, err)
		assert.Equal(t, want, z.Owners, "only a new tree gets an ACL")
	}
}

func TestConfluentsJMXVariablesBecomeJavaOptions(t *testing.T) {
	b, err := ReadBroker(host(zk+"KAFKA_JMX_PORT=9101 KAFKA_JMX_HOSTNAME=k KAFKA_OPTS=-Da=b", ""))
	require.NoError(t, err)
	require.Equal(t, "-Dcom.sun.management.jmxremote.port=9101 -Djava.rmi.server.hostname=k -Da=b", b.JavaOptions)
}

func TestThePublishedPasswordIsRefusedBesideAnOwnOne(t *testing.T) {
	const clients = zk + "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1,PLAINTEXT://:2 "
	const both = clients + "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 "
	const app, broker = "KAFKA_CLIENT_USERS=app KAFKA_CLIENT_PASSWORDS=own ", "KAFKA_INTER_BROKER_USER=broker KAFKA_INTER_BROKER_PASSWORD=own "
	for vars, missing := range map[string]string{
		both + app: "KAFKA_INTER_BROKER_PASSWORD", both + broker: "KAFKA_CLIENT_PASSWORDS",
		both: "", clients + app: "", both + app + broker: "", both + app + "KAFKA_INTER_BROKER_PASSWORD=bitnami": "",
	} {
		_, err := ReadBroker(host(vars, ""))
		if missing == "" {
			assert.NoError(t, err, vars)
		} else {
			assert.ErrorContains(t, err, missing+" is not set, so anyone could log in", vars)
		}
	}
}
