apiVersion: v2
name: barnabas
description: Kafka-compatible brokers in ZooKeeper mode, with a web console
type: application
version: 1.8.1
appVersion: "1.8.1"
# Servers take their ids from the label apps.kubernetes.io/pod-index, which 1.28 added.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, zookeeper]
