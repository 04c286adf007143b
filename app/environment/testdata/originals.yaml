# What the images' own entry scripts wrote for these variables and files, with a stub in place of
# Kafka: cp-kafka 7.9, wurstmeister of May 2022, Debezium 2.7, Bitnami 2.8 of July 2021, and Bitnami 3
# of late 2024. Values of Kafka's sample config that equal the defaults are left out. "refusal" means
# that the script failed; it is the text that Barnabas must name.
- name: 'cp-kafka: two listeners'
  env:
    KAFKA_BROKER_ID: '1'
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:29092,HOST://localhost:9092
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
    KAFKA_HEAP_OPTS: -Xmx1g
    KAFKA_LOG4J_LOGGERS: kafka=WARN
  configs:
    advertised.listeners: PLAINTEXT://k:29092,HOST://localhost:9092
    broker.id: '1'
    heap.opts: -Xmx1g
    listener.security.protocol.map: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
    listeners: PLAINTEXT://0.0.0.0:29092,HOST://0.0.0.0:9092
    log.dirs: /var/lib/kafka/data
    zookeeper.connect: z:2181
- name: 'cp-kafka: a JAAS config over several lines'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:1,A_B://k:2
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,A_B:SASL_PLAINTEXT
    KAFKA_SASL_ENABLED_MECHANISMS: PLAIN,SCRAM-SHA-256
    KAFKA_LISTENER_NAME_A__B_SCRAM___SHA___256_SASL_JAAS_CONFIG: org.apache.kafka.common.security.scram.ScramLoginModule required;
    KAFKA_LISTENER_NAME_A__B_PLAIN_SASL_JAAS_CONFIG: "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  user_a=\"x\" \\\n  user_b=\"y\";\n"
  configs:
    advertised.listeners: PLAINTEXT://k:1,A_B://k:2
    listener.name.a_b.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required user_a="x" user_b="y";
    listener.name.a_b.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
    listener.security.protocol.map: PLAINTEXT:PLAINTEXT,A_B:SASL_PLAINTEXT
    listeners: PLAINTEXT://0.0.0.0:1,A_B://0.0.0.0:2
    log.dirs: /var/lib/kafka/data
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256
    zookeeper.connect: z:2181
- name: 'cp-kafka: escapes'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:1
    KAFKA_SUPER_USERS: User:CN\=a\\, b;User:\u0063
    KAFKA_SSL_PRINCIPAL_MAPPING_RULES: RULE:^CN=(\\w+)\\..*$/$1/,DEFAULT
  configs:
    advertised.listeners: PLAINTEXT://k:1
    listeners: PLAINTEXT://0.0.0.0:1
    log.dirs: /var/lib/kafka/data
    ssl.principal.mapping.rules: RULE:^CN=(\w+)\..*$/$1/,DEFAULT
    super.users: User:CN=a\, b;User:c
    zookeeper.connect: z:2181
- name: 'cp-kafka: secrets'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: SSL://k:1
    KAFKA_SECURITY_INTER_BROKER_PROTOCOL: SSL
    KAFKA_SSL_KEYSTORE_FILENAME: k.jks
    KAFKA_SSL_KEYSTORE_LOCATION: /other
    KAFKA_SSL_KEY_CREDENTIALS: p
    KAFKA_SSL_KEYSTORE_CREDENTIALS: p
    KAFKA_SSL_CLIENT_AUTH: required
    KAFKA_SSL_TRUSTSTORE_FILENAME: t.jks
    KAFKA_SSL_TRUSTSTORE_CREDENTIALS: p
  files:
    /etc/kafka/secrets/p: 'se\\cret

      '
    /etc/kafka/secrets/k.jks: k
    /etc/kafka/secrets/t.jks: t
  configs:
    advertised.listeners: SSL://k:1
    listeners: SSL://0.0.0.0:1
    log.dirs: /var/lib/kafka/data
    security.inter.broker.protocol: SSL
    ssl.client.auth: required
    ssl.key.credentials: p
    ssl.key.password: se\cret
    ssl.keystore.credentials: p
    ssl.keystore.filename: k.jks
    ssl.keystore.location: /etc/kafka/secrets/k.jks
    ssl.keystore.password: se\cret
    ssl.truststore.credentials: p
    ssl.truststore.filename: t.jks
    ssl.truststore.location: /etc/kafka/secrets/t.jks
    ssl.truststore.password: se\cret
    zookeeper.connect: z:2181
- name: 'cp-kafka: client certificates without a trust store'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: SSL://k:1
    KAFKA_SECURITY_INTER_BROKER_PROTOCOL: SSL
    KAFKA_SSL_KEYSTORE_FILENAME: k.jks
    KAFKA_SSL_KEY_CREDENTIALS: p
    KAFKA_SSL_KEYSTORE_CREDENTIALS: p
    KAFKA_SSL_CLIENT_AUTH: required
  files:
    /etc/kafka/secrets/p: 'se\\cret

      '
    /etc/kafka/secrets/k.jks: k
    /etc/kafka/secrets/t.jks: t
  refusal: KAFKA_SSL_TRUSTSTORE_FILENAME
- name: 'cp-kafka: FILENAME beside a listener that is not named SSL'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:1,OUT://k:2
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,OUT:SSL
    KAFKA_SSL_KEYSTORE_FILENAME: k.jks
    KAFKA_SSL_KEYSTORE_LOCATION: /other
    KAFKA_SSL_KEYSTORE_CREDENTIALS: missing
    KAFKA_SSL_KEYSTORE_PASSWORD: s
  configs:
    advertised.listeners: PLAINTEXT://k:1,OUT://k:2
    listener.security.protocol.map: PLAINTEXT:PLAINTEXT,OUT:SSL
    listeners: PLAINTEXT://0.0.0.0:1,OUT://0.0.0.0:2
    log.dirs: /var/lib/kafka/data
    ssl.keystore.credentials: missing
    ssl.keystore.filename: k.jks
    ssl.keystore.location: /other
    ssl.keystore.password: s
    zookeeper.connect: z:2181
- name: 'cp-kafka: log.dir'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:1
    KAFKA_LOG_DIR: /var/log/kafka
  configs:
    advertised.listeners: PLAINTEXT://k:1
    listeners: PLAINTEXT://0.0.0.0:1
    log.dir: /var/log/kafka
    log.dirs: /var/lib/kafka/data
    zookeeper.connect: z:2181
- name: 'cp-kafka: cp-helm-charts'
  env:
    KAFKA_BROKER_ID: '0'
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:1,EXTERNAL://h:31090
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,EXTERNAL:PLAINTEXT
    KAFKA_LOG_DIRS: /opt/kafka/data-0,/opt/kafka/data-1
    KAFKA_METRIC_REPORTERS: io.confluent.metrics.reporter.ConfluentMetricsReporter
    KAFKA_JMX_PORT: '5555'
  configs:
    advertised.listeners: PLAINTEXT://k:1,EXTERNAL://h:31090
    broker.id: '0'
    jmx.port: '5555'
    listener.security.protocol.map: PLAINTEXT:PLAINTEXT,EXTERNAL:PLAINTEXT
    listeners: PLAINTEXT://0.0.0.0:1,EXTERNAL://0.0.0.0:31090
    log.dirs: /opt/kafka/data-0,/opt/kafka/data-1
    metric.reporters: io.confluent.metrics.reporter.ConfluentMetricsReporter
    zookeeper.connect: z:2181
- name: 'cp-kafka: no ZooKeeper'
  env:
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:1
  refusal: KAFKA_ZOOKEEPER_CONNECT
- name: 'wurstmeister: host name'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_HOST_NAME: k
    KAFKA_MESSAGE_MAX_BYTES: '2000000'
  configs:
    advertised.host.name: k
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    log.dirs: /kafka/kafka-logs-new
    message.max.bytes: '2000000'
    offsets.topic.replication.factor: '1'
    port: '9092'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'wurstmeister: commands'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    HOSTNAME_COMMAND: echo h
    PORT_COMMAND: echo 5
    BROKER_ID_COMMAND: echo 7
    RACK_COMMAND: echo r
    KAFKA_LISTENERS: PLAINTEXT://:9092
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://_{HOSTNAME_COMMAND}:_{PORT_COMMAND}
  configs:
    advertised.listeners: PLAINTEXT://h:5
    broker.id: '7'
    broker.rack: r
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://:9092
    log.dirs: /kafka/kafka-logs-new
    offsets.topic.replication.factor: '1'
    port: '9092'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'wurstmeister: advertised listeners with a port'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_HOST_NAME: k
    KAFKA_PORT: '9093'
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k:19093
  configs:
    advertised.host.name: k
    advertised.listeners: PLAINTEXT://k:19093
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    log.dirs: /kafka/kafka-logs-new
    offsets.topic.replication.factor: '1'
    port: '9093'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'wurstmeister: a mounted config directory'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_HOST_NAME: k
    KAFKA_NUM_PARTITIONS: '2'
  files:
    /opt/kafka/config/server.properties: 'num.partitions=5

      log.retention.hours=1

      '
  configs:
    advertised.host.name: k
    broker.id: '-1'
    log.dirs: /kafka/kafka-logs-new
    log.retention.hours: '1'
    num.partitions: '2'
    port: '9092'
    zookeeper.connect: z:2181
- name: 'wurstmeister: a volume'
  env:
    KAFKA_ZOOKEEPER_CONNECT: z:2181
    KAFKA_LISTENERS: PLAINTEXT://:9092
    KAFKA_LOG_DIR: /logs
  mounts:
  - /kafka
  configs:
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://:9092
    log.dir: /logs
    log.dirs: /kafka/kafka-logs-new
    offsets.topic.replication.factor: '1'
    port: '9092'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'debezium: defaults'
  env:
    ZOOKEEPER_CONNECT: z:2181
    HOST_NAME: 10.0.0.2
  configs:
    advertised.listeners: PLAINTEXT://10.0.0.2:9092
    broker.id: '1'
    data: /kafka/data
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://10.0.0.2:9092
    log.dirs: /kafka/data/1
    node.id: '1'
    offsets.topic.replication.factor: '1'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'debezium: ids and addresses'
  env:
    ZOOKEEPER_CONNECT: z:2181
    BROKER_ID: '3'
    HOST_NAME: 0.0.0.0
    ADVERTISED_HOST_NAME: k
    ADVERTISED_PORT: '19092'
    KAFKA_BROKER_ID: '9'
    KAFKA_LOG_DIRS: /other
    KAFKA_NUM_PARTITIONS: '2'
    HEAP_OPTS: -Xmx1g
  configs:
    advertised.listeners: PLAINTEXT://k:19092
    broker.id: '3'
    data: /kafka/data
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://0.0.0.0:9092
    log.dirs: /kafka/data/3
    node.id: '3'
    num.partitions: '2'
    offsets.topic.replication.factor: '1'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'debezium: listeners'
  env:
    ZOOKEEPER_CONNECT: z:2181
    NODE_ID: '2'
    HOST_NAME: k
    KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9092
  configs:
    advertised.listeners: PLAINTEXT://k:9092
    broker.id: '2'
    data: /kafka/data
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://0.0.0.0:9092
    log.dirs: /kafka/data/2
    node.id: '2'
    offsets.topic.replication.factor: '1'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'debezium: a Docker link'
  env:
    HOST_NAME: k
    ZOOKEEPER_NAME: /kafka/zookeeper
    ZOOKEEPER_PORT: tcp://10.0.0.3:2181
    ZOOKEEPER_PORT_2181_TCP: tcp://10.0.0.3:2181
    ZOOKEEPER_ENV_ZK_HOME: /zookeeper
  configs:
    advertised.listeners: PLAINTEXT://k:9092
    broker.id: '1'
    data: /kafka/data
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://k:9092
    log.dirs: /kafka/data/1
    node.id: '1'
    offsets.topic.replication.factor: '1'
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: 10.0.0.3:2181
- name: 'bitnami-2.8: plaintext'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_BROKER_ID: '1'
    KAFKA_CFG_BROKER_ID: '2'
    KAFKA_LOGS_DIRS: /a
    KAFKA_SEGMENT_BYTES: '2000000'
  configs:
    advertised.listeners: PLAINTEXT://:9092
    auto.create.topics.enable: 'true'
    broker.id: '1'
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://:9092
    log.dirs: /a
    log.segment.bytes: '2000000'
    max.partition.fetch.bytes: '1048576'
    max.request.size: '1048576'
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: ''
    tls.client.auth: required
    tls.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-2.8: plaintext is not allowed'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'no'
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
  refusal: ALLOW_PLAINTEXT_LISTENER
- name: 'bitnami-2.8: variables without CFG'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ADVERTISED_HOST_NAME: k
    KAFKA_COMPRESSION_TYPE: gzip
    KAFKA_LOG_DIR: /opt/bitnami/kafka/logs
    KAFKA_VOLUME_DIR: /bitnami/kafka
  configs:
    advertised.listeners: PLAINTEXT://:9092
    auto.create.topics.enable: 'true'
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    listeners: PLAINTEXT://:9092
    log.dirs: /bitnami/kafka/data
    max.partition.fetch.bytes: '1048576'
    max.request.size: '1048576'
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: ''
    tls.client.auth: required
    tls.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-2.8: a mounted file'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_CFG_NUM_PARTITIONS: '2'
    KAFKA_CFG_LOG_RETENTION_BYTES: '1073741824'
    KAFKA_CFG_BROKER_ID: '4'
  files:
    /bitnami/kafka/config/server.properties: 'zookeeper.connect=z:2181

      log.dirs=/bitnami/kafka/mine

      '
  configs:
    log.dirs: /bitnami/kafka/mine
    zookeeper.connect: z:2181
- name: 'bitnami-2.8: PLAIN in one JAAS file'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_OPTS: -Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://k:9093,CLIENT://k:9092
    KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
    KAFKA_CLIENT_USERS: a,b
    KAFKA_CLIENT_PASSWORDS: x,y
    KAFKA_INTER_BROKER_USER: admin
    KAFKA_INTER_BROKER_PASSWORD: z
  configs:
    advertised.listeners: INTERNAL://k:9093,CLIENT://k:9092
    auto.create.topics.enable: 'true'
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    inter.broker.listener.name: INTERNAL
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    max.partition.fetch.bytes: '1048576'
    max.request.size: '1048576'
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: PLAIN
    tls.client.auth: required
    tls.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
  jaas: KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="z" user_admin="z" user_a="x" user_b="y"; org.apache.kafka.common.security.scram.ScramLoginModule
    required; };
  scram:
    a: x
    b: y
- name: 'bitnami-2.8: SCRAM between brokers'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_OPTS: -Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://k:9093,CLIENT://k:9092
    KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-512
    KAFKA_CLIENT_USERS: a,b
    KAFKA_CLIENT_PASSWORDS: x,y
    KAFKA_INTER_BROKER_USER: admin
    KAFKA_INTER_BROKER_PASSWORD: z
  configs:
    advertised.listeners: INTERNAL://k:9093,CLIENT://k:9092
    auto.create.topics.enable: 'true'
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    inter.broker.listener.name: INTERNAL
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    max.partition.fetch.bytes: '1048576'
    max.request.size: '1048576'
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: SCRAM-SHA-512
    tls.client.auth: required
    tls.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
  jaas: KafkaServer { org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="z"; };
  scram:
    a: x
    b: y
    admin: z
- name: 'bitnami-2.8: SASL only between brokers'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_OPTS: -Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://k:9093,CLIENT://k:9092
    KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
    KAFKA_CLIENT_USERS: a,b
    KAFKA_CLIENT_PASSWORDS: x,y
    KAFKA_INTER_BROKER_USER: admin
    KAFKA_INTER_BROKER_PASSWORD: z
  configs:
    advertised.listeners: INTERNAL://k:9093,CLIENT://k:9092
    auto.create.topics.enable: 'true'
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    inter.broker.listener.name: INTERNAL
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT,CLIENT:PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    max.partition.fetch.bytes: '1048576'
    max.request.size: '1048576'
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: PLAIN
    tls.client.auth: required
    tls.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
  jaas: KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="z" user_admin="z"; org.apache.kafka.common.security.scram.ScramLoginModule required; };
  scram:
    a: x
    b: y
- name: 'bitnami-2.8: SASL only for clients'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_OPTS: -Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://k:9093,CLIENT://k:9092
    KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
    KAFKA_CLIENT_USERS: a,b
    KAFKA_CLIENT_PASSWORDS: x,y
    KAFKA_INTER_BROKER_USER: admin
    KAFKA_INTER_BROKER_PASSWORD: z
  configs:
    advertised.listeners: INTERNAL://k:9093,CLIENT://k:9092
    auto.create.topics.enable: 'true'
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    inter.broker.listener.name: INTERNAL
    listener.security.protocol.map: INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    max.partition.fetch.bytes: '1048576'
    max.request.size: '1048576'
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: PLAIN
    tls.client.auth: required
    tls.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
  jaas: KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_a="x" user_b="y"; org.apache.kafka.common.security.scram.ScramLoginModule required; };
  scram:
    a: x
    b: y
- name: 'bitnami-2.8: PEM'
  env:
    ALLOW_PLAINTEXT_LISTENER: 'yes'
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://k:9093,CLIENT://k:9092
    KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CLIENT:SSL
    KAFKA_CFG_TLS_TYPE: PEM
    KAFKA_CFG_TLS_CLIENT_AUTH: requested
    KAFKA_CFG_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: ''
  files:
    /bitnami/kafka/config/certs/kafka.keystore.key: 'key

      '
    /bitnami/kafka/config/certs/kafka.keystore.pem: 'chain

      '
    /bitnami/kafka/config/certs/kafka.truststore.pem: 'ca

      '
  configs:
    advertised.listeners: INTERNAL://k:9093,CLIENT://k:9092
    auto.create.topics.enable: 'true'
    broker.id: '-1'
    group.initial.rebalance.delay.ms: '0'
    inter.broker.listener.name: INTERNAL
    listener.security.protocol.map: INTERNAL:PLAINTEXT,CLIENT:SSL
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    max.partition.fetch.bytes: '1048576'
    max.request.size: '1048576'
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: ''
    ssl.client.auth: requested
    ssl.endpoint.identification.algorithm: ''
    ssl.keystore.certificate.chain: chain
    ssl.keystore.key: key
    ssl.keystore.type: PEM
    ssl.truststore.certificates: ca
    ssl.truststore.type: PEM
    tls.client.auth: requested
    tls.type: PEM
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-3: plaintext'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_BROKER_ID_COMMAND: echo 3
    KAFKA_CFG_BROKER_ID: '1'
    KAFKA_CFG_LOG_DIR: /other
  configs:
    broker.id: '3'
    log.dir: /other
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-3: the file of charts 26 and 29'
  env:
    KAFKA_HEAP_OPTS: -Xmx1g
  files:
    /opt/bitnami/kafka/config/server.properties: 'zookeeper.connect=z:2181

      log.dir=/mnt/kafka/data

      broker.id=100

      '
  mounts:
  - /mnt/kafka
  configs:
    broker.id: '100'
    log.dir: /mnt/kafka/data
    zookeeper.connect: z:2181
- name: 'bitnami-3: the chart''s file with SASL'
  env:
    KAFKA_ZOOKEEPER_BOOTSTRAP_SCRAM_USERS: 'true'
    KAFKA_CLIENT_USERS: a
    KAFKA_CLIENT_PASSWORDS: x
    KAFKA_INTER_BROKER_USER: admin
    KAFKA_INTER_BROKER_PASSWORD: z
    KAFKA_CFG_NUM_PARTITIONS: '9'
  files:
    /opt/bitnami/kafka/config/server.properties: 'zookeeper.connect=z:2181

      log.dir=/bitnami/kafka/data

      listeners=INTERNAL://:9094

      listener.security.protocol.map=INTERNAL:SASL_PLAINTEXT

      inter.broker.listener.name=INTERNAL

      sasl.enabled.mechanisms=SCRAM-SHA-256

      sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256

      listener.name.internal.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="z";

      '
  mounts:
  - /bitnami/kafka
  configs:
    inter.broker.listener.name: INTERNAL
    listener.name.internal.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="z";
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT
    listeners: INTERNAL://:9094
    log.dir: /bitnami/kafka/data
    sasl.enabled.mechanisms: SCRAM-SHA-256
    sasl.mechanism.inter.broker.protocol: SCRAM-SHA-256
    zookeeper.connect: z:2181
  scram:
    a: x
    admin: z
- name: 'bitnami-3: a mounted file with TLS'
  env:
    KAFKA_TLS_CLIENT_AUTH: none
  files:
    /bitnami/kafka/config/server.properties: 'zookeeper.connect=z:2181

      log.dir=/bitnami/kafka/data

      listeners=SSL://:1

      security.inter.broker.protocol=SSL

      ssl.client.auth=requested

      ssl.keystore.location=/opt/bitnami/kafka/config/certs/own.jks

      '
    /bitnami/kafka/config/certs/own.jks: own
  configs:
    listeners: SSL://:1
    log.dir: /bitnami/kafka/data
    security.inter.broker.protocol: SSL
    ssl.client.auth: requested
    ssl.keystore.location: /opt/bitnami/kafka/config/certs/own.jks
    zookeeper.connect: z:2181
- name: 'bitnami-3: another directory for the file'
  env:
    KAFKA_MOUNTED_CONF_DIR: /mnt/conf
  files:
    /mnt/conf/server.properties: 'zookeeper.connect=z:2181

      log.dirs=/bitnami/kafka/data

      '
  configs:
    log.dirs: /bitnami/kafka/data
    zookeeper.connect: z:2181
- name: 'bitnami-3: TLS on a listener of any name'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,SECURE://:9093
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,SECURE:SSL
    KAFKA_CERTIFICATE_PASSWORD: s
  files:
    /bitnami/kafka/config/certs/kafka.keystore.jks: keys
    /bitnami/kafka/config/certs/kafka.truststore.jks: trusted
  configs:
    listener.security.protocol.map: PLAINTEXT:PLAINTEXT,SECURE:SSL
    listeners: PLAINTEXT://:9092,SECURE://:9093
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    ssl.client.auth: required
    ssl.key.password: s
    ssl.keystore.location: /opt/bitnami/kafka/config/certs/kafka.keystore.jks
    ssl.keystore.password: s
    ssl.keystore.type: JKS
    ssl.truststore.location: /opt/bitnami/kafka/config/certs/kafka.truststore.jks
    ssl.truststore.password: s
    ssl.truststore.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-3: client certificates per listener'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,SECURE://:9093
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,SECURE:SSL
    KAFKA_CERTIFICATE_PASSWORD: s
    KAFKA_TLS_CLIENT_AUTH: none
    KAFKA_TLS_SECURE_CLIENT_AUTH: required
    KAFKA_CFG_SSL_KEYSTORE_LOCATION: /opt/bitnami/kafka/config/certs/kafka.keystore.jks
  files:
    /bitnami/kafka/config/certs/kafka.keystore.jks: keys
    /bitnami/kafka/config/certs/kafka.truststore.jks: trusted
  configs:
    listener.name.secure.ssl.client.auth: required
    listener.security.protocol.map: PLAINTEXT:PLAINTEXT,SECURE:SSL
    listeners: PLAINTEXT://:9092,SECURE://:9093
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    ssl.client.auth: none
    ssl.key.password: s
    ssl.keystore.location: /opt/bitnami/kafka/config/certs/kafka.keystore.jks
    ssl.keystore.password: s
    ssl.keystore.type: JKS
    ssl.truststore.location: /opt/bitnami/kafka/config/certs/kafka.truststore.jks
    ssl.truststore.password: s
    ssl.truststore.type: JKS
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-3: PEM'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,SECURE://:9093
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,SECURE:SSL
    KAFKA_CERTIFICATE_PASSWORD: s
    KAFKA_TLS_TYPE: PEM
  files:
    /bitnami/kafka/config/certs/kafka.keystore.key: 'key

      '
    /bitnami/kafka/config/certs/kafka.keystore.pem: 'chain

      '
    /bitnami/kafka/config/certs/kafka.truststore.pem: 'ca

      '
  configs:
    listener.security.protocol.map: PLAINTEXT:PLAINTEXT,SECURE:SSL
    listeners: PLAINTEXT://:9092,SECURE://:9093
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    ssl.client.auth: required
    ssl.key.password: s
    ssl.keystore.certificate.chain: chain
    ssl.keystore.key: key
    ssl.keystore.type: PEM
    ssl.truststore.certificates: ca
    ssl.truststore.type: PEM
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-3: an unknown client auth'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,SECURE://:9093
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,SECURE:SSL
    KAFKA_CERTIFICATE_PASSWORD: s
    KAFKA_TLS_CLIENT_AUTH: 'true'
  files:
    /bitnami/kafka/config/certs/kafka.keystore.jks: keys
    /bitnami/kafka/config/certs/kafka.truststore.jks: trusted
  refusal: KAFKA_TLS_CLIENT_AUTH
- name: 'bitnami-3: no key store'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,SECURE://:9093
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,SECURE:SSL
    KAFKA_CERTIFICATE_PASSWORD: s
  refusal: kafka.keystore.jks
- name: 'bitnami-3: the default inter-broker account'
  env:
    KAFKA_INTER_BROKER_PASSWORD: bitnami # the original's default, which has to be written out here
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
    KAFKA_CLIENT_USERS: a;b
    KAFKA_CLIENT_PASSWORDS: x;y
  configs:
    inter.broker.listener.name: INTERNAL
    listener.name.client.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required user_a="x" user_b="y";
    listener.name.client.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
    listener.name.client.scram-sha-512.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
    listener.name.internal.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required username="user" password="bitnami" user_a="x" user_b="y" user_user="bitnami";
    listener.name.internal.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required username="user" password="bitnami";
    listener.name.internal.scram-sha-512.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required username="user" password="bitnami";
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: PLAIN
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
  scram:
    a: x
    b: y
- name: 'bitnami-3: one name with two passwords'
  env:
    KAFKA_INTER_BROKER_PASSWORD: bitnami # the original's default, which has to be written out here
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
    KAFKA_CLIENT_USERS: a;b
    KAFKA_CLIENT_PASSWORDS: x;y
    KAFKA_BROKER_USER: user
    KAFKA_BROKER_PASSWORD: x
    KAFKA_CFG_SASL_ENABLED_MECHANISMS: PLAIN
  configs:
    inter.broker.listener.name: INTERNAL
    listener.name.client.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required user_user="x";
    listener.name.internal.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required username="user" password="bitnami" user_user="x" user_user="bitnami";
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN
    sasl.mechanism.inter.broker.protocol: PLAIN
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
- name: 'bitnami-3: SCRAM between brokers'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-256
    KAFKA_CLIENT_USERS: a;b
    KAFKA_CLIENT_PASSWORDS: x;y
    KAFKA_INTER_BROKER_USER: admin
    KAFKA_INTER_BROKER_PASSWORD_FILE: /mnt/password
  files:
    /mnt/password: 'z

      '
  configs:
    inter.broker.listener.name: INTERNAL
    listener.name.client.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required user_a="x" user_b="y";
    listener.name.client.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
    listener.name.client.scram-sha-512.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
    listener.name.internal.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="z" user_a="x" user_b="y" user_admin="z";
    listener.name.internal.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="z";
    listener.name.internal.scram-sha-512.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="z";
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: SCRAM-SHA-256
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
  scram:
    a: x
    b: y
    admin: z
- name: 'bitnami-3: a mounted JAAS file'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
    KAFKA_CLIENT_USERS: a;b
    KAFKA_CLIENT_PASSWORDS: x;y
  files:
    /bitnami/kafka/config/kafka_jaas.conf: KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required username="m" password="n" user_m="n"; };
  configs:
    inter.broker.listener.name: INTERNAL
    listener.security.protocol.map: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    listeners: INTERNAL://:9093,CLIENT://:9092
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol: PLAIN
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.connect: z:2181
  jaas: KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required username="m" password="n" user_m="n"; };
  scram:
    a: x
    b: y
- name: 'bitnami-3: no inter-broker mechanism'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: ''
    KAFKA_CLIENT_USERS: a;b
    KAFKA_CLIENT_PASSWORDS: x;y
  refusal: KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL
- name: 'bitnami-3: a password is missing'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_CFG_LISTENERS: INTERNAL://:9093,CLIENT://:9092
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
    KAFKA_CLIENT_USERS: a;b
    KAFKA_CLIENT_PASSWORDS: x
  refusal: KAFKA_CLIENT_USERS
- name: 'bitnami-3: TLS to ZooKeeper'
  env:
    KAFKA_CFG_ZOOKEEPER_CONNECT: z:2181
    KAFKA_ZOOKEEPER_PROTOCOL: SSL
    KAFKA_ZOOKEEPER_TLS_KEYSTORE_PASSWORD: s
    KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_PASSWORD: t
  files:
    /bitnami/kafka/config/certs/zookeeper.keystore.jks: keys
    /bitnami/kafka/config/certs/zookeeper.truststore.jks: trusted
  configs:
    log.dirs: /bitnami/kafka/data
    offsets.topic.replication.factor: '1'
    sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    transaction.state.log.min.isr: '1'
    transaction.state.log.replication.factor: '1'
    zookeeper.clientCnxnSocket: org.apache.zookeeper.ClientCnxnSocketNetty
    zookeeper.connect: z:2181
    zookeeper.ssl.client.enable: 'true'
    zookeeper.ssl.endpoint.identification.algorithm: HTTPS
    zookeeper.ssl.keystore.location: /opt/bitnami/kafka/config/certs/zookeeper.keystore.jks
    zookeeper.ssl.keystore.password: s
    zookeeper.ssl.truststore.location: /opt/bitnami/kafka/config/certs/zookeeper.truststore.jks
    zookeeper.ssl.truststore.password: t
