// Package security is kafka-acls, kafka-delegation-tokens and zookeeper-security-migration.
package security
