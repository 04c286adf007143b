package config

import "barnabas/tools/native/internal/command"

var kafkaConfigs = command.KafkaTool{
	Name: "kafka-configs",
	Hints: []command.Hint{
		{Options: "describe", Redirects: true, Text: "run 'barnabas config get KIND NAME'"},
		{Options: "alter", Redirects: true, Text: "run 'barnabas config set' or 'barnabas config unset'"},
		{Options: "add-config", Redirects: true, Text: "run 'barnabas config set KIND NAME CONFIG=VALUE...', with spaces between the configs, and no brackets around a list"},
		{Options: "delete-config", Redirects: true, Text: "run 'barnabas config unset KIND NAME CONFIG...', with spaces between the configs"},
		{Options: "entity-type entity-name", Text: "give the kind, in the singular, and the name as arguments, as in 'barnabas config get topic orders'"},
		{Options: "topic broker user client", Text: "give the kind and the name as arguments, as in 'barnabas config get topic orders'"},
		{Options: "entity-default broker-defaults user-defaults client-defaults", Text: "give default as the name, as in 'barnabas config get broker default'"},
		{Options: "ip", Redirects: true, Text: "run 'barnabas quota list --ip ADDRESS', or quota set"},
		{Options: "ip-defaults", Redirects: true, Text: "run 'barnabas quota list --ip-default', or quota set"},
		{Options: "force", Text: "use --yes"},
		command.ViaBrokers,
	},
	Only: "add-config-file broker-logger",
}
