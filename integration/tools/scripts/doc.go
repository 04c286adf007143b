// Package scripts runs shell scripts with Barnabas's kafka-* tools, and compares the results with those
// that were recorded with Apache Kafka 3.9.1's tools. The brokers are Barnabas's both times.
//
// A script is testdata/NAME.sh. It runs in bash with the functions of testdata/functions.bash, on a
// cluster of its own. Its result is its standard output and exit code, and then the cluster's topics,
// records, configs, ACLs and committed offsets. Standard error is shown only if the test fails.
//
// Comments at the start of a line configure the run:
//
//	# brokers: 3            the number of brokers; 1 by default
//	# config: KEY=VALUE     a config of each broker
//	# start: none           the brokers have never run, and the script starts all of them
//	# acls: on              an authorizer, and a listener $SASL for the file user.properties
//	# tls: on               with acls, also the listeners $TLS and $SASL_TLS, with SCRAM-SHA-512 too; the
//	                        files trusted.properties and untrusted.properties name a trust store
//	# distant: on           a listener $DISTANT of the only broker, whose round trips take 50 ms
//	# target: on            a second cluster $TARGET with one broker, for the mirror maker
//	# state: no records     leaves the records and offsets out of the result, if their number varies
//	# differs: SENTENCE     Barnabas's result differs on purpose, and is in NAME.barnabas; the sentence
//	                        must be in docs/kafka-tools.md
//
// -record runs Kafka's tools and writes NAME.kafka. -update writes NAME.barnabas. The scripts in
// testdata/own have no result of Kafka's.
package scripts
