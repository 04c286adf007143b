// Package day tests that an ordinary day needs no operator and raises no alarm. The cluster of
// docker-compose.yml carries sarama, librdkafka and Kafka Streams with their default configs, while
// a seed orders the chores: restarts, kills, a new image, reassignments, snapshots and more. After
// each chore every ISR must become full, every client must catch up, no record may be lost, and
// `barnabas health` must return to 0, all without help.
//
// Two chores overlap the stops and starts of brokers with those of ZooKeeper. Records that were
// acknowledged with acks=1 and are lost are counted. Once the brokers serve share groups, franz-go
// and librdkafka also work on a queue.
//
// TestAnOrdinaryDay runs one day and asserts no duration. Its cluster has a standby and a backup,
// which must raise no lasting alarm either. The upgrade of both sites meets an open finding and a
// stopped mirror. At the end the applications move between these copies by the manual's commands,
// which are in testdata/runbook.sh.
//
// TestDaysBesideKafka is the campaign. Its days have no copies, and begin with an upgrade from
// Kafka or a release. It runs each on Kafka and on the last release too, and compares how long
// partitions were unavailable, and how many records were lost with acks=1. Both tests need Linux,
// root, a JDK, Kafka's jars and confluent-kafka; the first also needs promtool.
//
//	BARNABAS_LONG=1 go -C integration/clients test ./day -v -timeout 1h -seed 7
//	BARNABAS_LONG=1 go -C integration/clients test ./day -v -timeout 0 -duration 2h -rest 2m -pace 5s
//	BARNABAS_LONG=1 go -C integration/clients test ./day -v -from kafka -chores new-image,reboot -logs /tmp/day
//	BARNABAS_LONG=1 go -C integration/clients test ./day -v -timeout 0 -run TestDaysBesideKafka -days 20 -pace 200ms
//
// A new chore is a line in the table chores, and a new event at the standby is one in incidents.
// Clients that run all day are a workload, which is checked after each chore.
package day
