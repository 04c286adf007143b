package reassign

import "barnabas/tools/native/internal/command"

var kafkaReassignPartitions = command.KafkaTool{
	Name: "kafka-reassign-partitions",
	Hints: []command.Hint{
		{Options: "reassignment-json-file", In: "run verify cancel show", Text: command.AsArgument("the file")},
		{Options: "reassignment-json-file", Text: "give the file after the subcommand, as in 'barnabas reassign run FILE'"},
		{Options: "execute", Redirects: true, Text: "run 'barnabas reassign run FILE', which asks for confirmation or needs --yes; with --throttle it also waits, and then removes the throttle"},
		{Options: "verify", Redirects: true, Text: "run 'barnabas reassign verify FILE'; unlike Kafka's tool, it exits with 1 until all is complete, and removes only a throttle that a native command has set"},
		{Options: "cancel", Redirects: true, Text: "run 'barnabas reassign cancel FILE'"},
		{Options: "list", Redirects: true, Text: "run 'barnabas reassign list'"},
		{Options: "generate", Redirects: true, Text: "run 'barnabas plan' with a goal, as in 'barnabas plan spread --save FILE'; it moves only the replicas that the goal needs"},
		{Options: "topics-to-move-json-file", Text: "name the topics with --topic or --match, as in 'barnabas plan spread --topic TOPIC'"},
		{Options: "broker-list", Text: "name the brokers that change, as in 'barnabas plan drain BROKER --to IDS' or 'barnabas plan fill BROKER'"},
		{Options: "preserve-throttles", In: "reassign verify watch", Text: "use --keep-throttles"},
		command.TimeoutInMillis,
		command.ViaBrokers,
	},
	Only: "disable-rack-aware preserve-throttles replica-alter-log-dirs-throttle",
}
