package records

import "barnabas/tools/native/internal/command"

var kafkaConsoleConsumer = command.KafkaTool{
	Name: "kafka-console-consumer",
	Hints: []command.Hint{
		{Options: "topic", Text: command.AsArgument("the topic")},
		{Options: "from-beginning", Text: "leave it out, since --from oldest is the default; unlike Kafka's tool, consume stops at the end of the log unless you give --follow"},
		{Options: "max-messages", Text: "use --max N; unlike Kafka's tool, consume waits for more records only with --follow"},
		{Options: "offset", Text: "use --from oldest, --from OFFSET, or --from newest --follow"},
		{Options: "isolation-level", Text: "consume reads committed records; --read-committed=false reads uncommitted records too"},
		{Options: "timeout-ms", Text: "leave it out, since consume stops at the end of the log; --timeout 10s limits the whole command, and not the wait for a record"},
		{Options: "consumer.config", Text: "use --command-config FILE for the configs of the connection"},
		{Options: "consumer-property", Text: "use --group GROUP for group.id, and --command-config FILE for the configs of the connection"},
		{Options: "property formatter formatter-config", Text: `use --format, as in --format '%k\t%v\n', or -o json`},
		{Options: "key-deserializer", Text: "use --key-as TYPE, which takes a type such as integer, and not a Java class"},
		{Options: "value-deserializer", Text: "use --value-as TYPE, which takes a type such as integer, and not a Java class"},
		{Options: "skip-message-on-error", Text: "leave it out; a record that cannot be decoded is printed as it is, and the exit code is 1"},
	},
	Only: "enable-systest-events include whitelist",
}

var kafkaConsoleProducer = command.KafkaTool{
	Name: "kafka-console-producer",
	Hints: []command.Hint{
		{Options: "topic", Text: command.AsArgument("the topic") + "; unlike Kafka's tool, produce needs a topic that exists"},
		{Options: "broker-list", Text: "use --bootstrap-server HOST:PORT"},
		{Options: "producer.config producer-property", Text: "use --command-config FILE for the configs of the connection"},
		{Options: "property reader-config line-reader", Text: "use --key-separator SEPARATOR for keys, --header NAME=VALUE for the headers of all records, or --input json-rows"},
		{Options: "request-required-acks", Text: "leave it out; produce always uses acks=all"},
		{Options: "timeout", Text: "it is the time that a batch waits; here it needs a unit, as in --timeout 5s, and limits the whole command"},
	},
	Only: "batch-size compression-codec max-block-ms max-memory-bytes max-partition-memory-bytes message-send-max-retries " +
		"metadata-expiry-ms request-timeout-ms retry-backoff-ms socket-buffer-size sync",
}
