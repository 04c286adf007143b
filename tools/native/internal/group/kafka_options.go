package group

import "barnabas/tools/native/internal/command"

var kafkaConsumerGroups = command.KafkaTool{
	Name: "kafka-consumer-groups",
	Hints: []command.Hint{
		{Options: "group", In: "group list", Text: "give the group after the subcommand, as in 'barnabas group describe GROUP'"},
		{Options: "group", In: "describe reset delete delete-offsets dead-letters redrive", Text: command.AsArgument("the group")},
		{Options: "list", Redirects: true, Text: "run 'barnabas group list'"},
		{Options: "describe", Redirects: true, Text: "run 'barnabas group describe GROUP'"},
		{Options: "delete", Redirects: true, Text: "run 'barnabas group delete GROUP', which asks for confirmation or needs --yes"},
		{Options: "delete-offsets", Redirects: true, Text: "run 'barnabas group delete-offsets GROUP --topic TOPIC', which asks for confirmation or needs --yes"},
		{Options: "reset-offsets", Redirects: true, Text: "run 'barnabas group reset GROUP'; unlike Kafka's tool, it changes the offsets unless you give --dry-run"},
		{Options: "execute", Text: "leave it out; unlike Kafka's tool, 'barnabas group reset' changes the offsets unless you give --dry-run"},
		{Options: "all-groups", In: "list", Text: "leave it out; all groups are listed"},
		{Options: "all-groups", In: "group describe", Redirects: true, Text: "run 'barnabas group list', which shows the lag of each group, but not its partitions"},
		{Options: "all-groups", In: "delete", Text: "use --match '.*', which selects only the groups without members"},
		{Options: "members offsets verbose", Text: "leave it out; 'barnabas group describe GROUP' shows the state, the members and the offsets"},
		{Options: "state", In: "describe", Text: "leave it out; the state is always shown"},
		{Options: "all-topics by-duration from-file shift-by to-datetime to-earliest to-latest to-offset", Text: "it belongs to 'barnabas group reset'"},
		{Options: "topic", Text: "it belongs to 'barnabas group reset' and 'barnabas group delete-offsets'"},
		command.TimeoutInMillis,
	},
	Only: "all-groups export to-current type",
}
