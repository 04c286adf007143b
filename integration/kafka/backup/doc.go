// Package backup tests "barnabas backup" with processes: a drill from Kafka and from Barnabas, and kills
// of the backup and of the restore behind a faulty store.
package backup
