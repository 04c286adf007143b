package topic

import "barnabas/tools/native/internal/command"

var kafkaTopics = command.KafkaTool{
	Name: "kafka-topics",
	Hints: []command.Hint{
		{Options: "topic", In: "list", Text: "use --match EXPRESSION"},
		{Options: "topic", In: "topic", Text: "give the topic after the subcommand, as in 'barnabas topic describe TOPIC'"},
		{Options: "topic", In: "describe alter delete", Text: command.AsArgument("the topic") + "; it is a name, and not a regular expression"},
		{Options: "topic", In: "create rf undelete purge delete-records", Text: command.AsArgument("the topic")},
		{Options: "list", Redirects: true, Text: "run 'barnabas topic list'"},
		{Options: "describe", Redirects: true, Text: "run 'barnabas topic describe TOPIC'; for all topics, run 'barnabas topic list'"},
		{Options: "create", Redirects: true, Text: "run 'barnabas topic create TOPIC'"},
		{Options: "alter", Redirects: true, Text: "run 'barnabas topic alter TOPIC'"},
		{Options: "delete", Redirects: true, Text: "run 'barnabas topic delete TOPIC', which asks for confirmation or needs --yes"},
		{Options: "force", Text: "use --yes"},
		{Options: "replication-factor", In: "rf", Text: command.AsArgument("the number")},
		{Options: "config partitions replication-factor", Text: "it belongs to 'barnabas topic create' and 'barnabas topic alter'"},
		{Options: "delete-config", Text: "it belongs to 'barnabas topic alter'"},
		{Options: "exclude-internal", In: "describe", Text: "leave it out; only the topics that you name are described"},
		{Options: "if-exists", In: "describe alter", Text: "leave it out; a topic that does not exist gives exit code 3"},
		{Options: "under-replicated-partitions under-min-isr-partitions unavailable-partitions",
			Redirects: true, Text: "run 'barnabas health', which reports such partitions of all topics, and then exits with 5"},
		command.ViaBrokers,
	},
	Only: "at-min-isr-partitions disable-rack-aware partition-size-limit-per-response replica-assignment topic-id topics-with-overrides",
}

var kafkaDeleteRecords = command.KafkaTool{
	Name: "kafka-delete-records",
	Hints: []command.Hint{
		{Options: "offset-json-file", Redirects: true, Text: "run 'barnabas topic delete-records TOPIC:PARTITION --before-offset OFFSET' for each entry; for the offset -1, use --all"},
	},
}
