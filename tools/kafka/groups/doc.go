// Package groups is kafka-consumer-groups, kafka-share-groups and kafka-streams-application-reset.
package groups
