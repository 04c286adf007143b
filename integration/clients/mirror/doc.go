// Package mirror tests mirrors of Apache Kafka and of Barnabas with real clients: the copy, its
// promotion, and Kafka on the promoted directories.
package mirror
