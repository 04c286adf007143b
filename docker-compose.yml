# Three brokers on Apache ZooKeeper: localhost:9092 to 9094 from this machine, broker1:29092 and so on from containers.
# Each serves the read-only web console: http://localhost:8092/, 8093 and 8094.
# Nothing here asks for a password, so the ports are published on loopback only.
x-broker: &broker
  image: barnabas # broker1 builds it
  pull_policy: never
  depends_on: {zookeeper: {condition: service_healthy}}
  restart: unless-stopped
  stop_grace_period: 1m # moving many leaderships can take longer than the default 10 s
x-configs: &configs
  KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
  KAFKA_LISTENERS: OUTSIDE://:9092,INSIDE://:29092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_BARNABAS_CONSOLE_LISTENER: 0.0.0.0:8092

services:
  zookeeper:
    image: zookeeper:3.8
    restart: unless-stopped
    environment: {ZOO_4LW_COMMANDS_WHITELIST: "ruok,stat,srvr,mntr"}
    healthcheck: {test: "echo srvr | nc -w 2 localhost 2181 | grep Mode", interval: 2s, start_period: 2m}
    volumes: ["zookeeper-data:/data", "zookeeper-log:/datalog"]
  broker1:
    <<: *broker
    build: . # only here: builds of one tag at the same time fail on the containerd image store
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8092:8092"]
    volumes: ["broker1:/var/lib/barnabas"]
    environment: {<<: *configs, KAFKA_BROKER_ID: 1, KAFKA_BROKER_RACK: a, KAFKA_ADVERTISED_LISTENERS: "OUTSIDE://localhost:9092,INSIDE://broker1:29092"}
  broker2:
    <<: *broker
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:8093:8092"]
    volumes: ["broker2:/var/lib/barnabas"]
    environment: {<<: *configs, KAFKA_BROKER_ID: 2, KAFKA_BROKER_RACK: b, KAFKA_ADVERTISED_LISTENERS: "OUTSIDE://localhost:9093,INSIDE://broker2:29092"}
  broker3:
    <<: *broker
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:8094:8092"]
    volumes: ["broker3:/var/lib/barnabas"]
    environment: {<<: *configs, KAFKA_BROKER_ID: 3, KAFKA_BROKER_RACK: c, KAFKA_ADVERTISED_LISTENERS: "OUTSIDE://localhost:9094,INSIDE://broker3:29092"}

volumes: {zookeeper-data: {}, zookeeper-log: {}, broker1: {}, broker2: {}, broker3: {}}
