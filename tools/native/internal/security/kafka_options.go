package security

import "barnabas/tools/native/internal/command"

var kafkaACLs = command.KafkaTool{
	Name: "kafka-acls",
	Hints: []command.Hint{
		{Options: "list", Redirects: true, Text: "run 'barnabas acl list'"},
		{Options: "add", Redirects: true, Text: "run 'barnabas acl add PRINCIPAL RESOURCE...'"},
		{Options: "remove", Redirects: true, Text: "run 'barnabas acl remove PRINCIPAL RESOURCE...'"},
		{Options: "topic", Text: "give topic:NAME as an argument"},
		{Options: "group", Text: "give group:NAME as an argument"},
		{Options: "cluster", Text: "give cluster as an argument"},
		{Options: "transactional-id", Text: "give transactional-id:ID as an argument"},
		{Options: "delegation-token", Text: "give delegation-token:ID as an argument"},
		{Options: "user-principal", Text: "give user:TYPE:NAME as an argument"},
		{Options: "allow-principal deny-principal", In: "list export", Text: "use --principal TYPE:NAME, with --permission allow or deny"},
		{Options: "allow-principal deny-principal", In: "remove",
			Text: command.AsArgument("the principal") + "; both its allow and its deny ACLs are removed unless you give --permission"},
		{Options: "deny-principal", In: "acl add", Redirects: true, Text: "run 'barnabas acl add PRINCIPAL RESOURCE... --deny'"},
		{Options: "allow-principal principal", In: "add remove check", Text: command.AsArgument("the principal")},
		{Options: "allow-principal", In: "acl", Text: "give the principal after the subcommand, as in 'barnabas acl add PRINCIPAL RESOURCE...'"},
		{Options: "allow-host deny-host", In: "remove", Text: "use --host ADDRESS; without it, the ACLs of every host are removed, and not only those for *"},
		{Options: "allow-host", Text: "use --host ADDRESS"},
		{Options: "deny-host", Text: "use --host ADDRESS; 'barnabas acl add' denies with --deny"},
		{Options: "operation", In: "check", Text: command.AsArgument("the operation")},
		{Options: "operation", In: "remove", Text: "use --op OPERATION; without it, the ACLs of every operation are removed, and not only those for All"},
		{Options: "operation", Text: "use --op OPERATION"},
		{Options: "resource-pattern-type", In: "list export", Text: "leave it out; literal, prefixed and wildcard ACLs all match unless you give --exact"},
		{Options: "resource-pattern-type", In: "acl add remove", Text: "use --prefixed; without it, a name is literal"},
		{Options: "producer consumer idempotent", In: "remove", Text: "name the operations with --op OPERATION"},
		{Options: "force", Text: "use --yes"},
		{Options: "authorizer authorizer-properties zk-tls-config-file", Text: command.ViaBrokers.Text},
	},
}

var kafkaConfigsForQuotas = command.KafkaTool{
	Name: "kafka-configs",
	Hints: []command.Hint{
		{Options: "describe", Redirects: true, Text: "run 'barnabas quota list'"},
		{Options: "alter", Redirects: true, Text: "run 'barnabas quota set' or 'barnabas quota unset'"},
		{Options: "add-config", Redirects: true, Text: "run 'barnabas quota set QUOTA=VALUE...', with spaces between the quotas"},
		{Options: "delete-config", Redirects: true, Text: "run 'barnabas quota unset QUOTA...', with spaces between the quotas"},
		{Options: "entity-type entity-name", Text: "use --user NAME, --client ID or --ip ADDRESS"},
		{Options: "entity-default user-defaults client-defaults ip-defaults", Text: "use --user-default, --client-default or --ip-default"},
		command.ViaBrokers,
	},
}

var kafkaConfigsForUsers = command.KafkaTool{
	Name: "kafka-configs",
	Hints: []command.Hint{
		{Options: "describe", Redirects: true, Text: "run 'barnabas user list'"},
		{Options: "alter", Redirects: true, Text: "run 'barnabas user add USER' or 'barnabas user remove USER'"},
		{Options: "add-config", Redirects: true, Text: "run 'barnabas user add USER --mechanism NAME', which reads the password from standard input"},
		{Options: "delete-config", Redirects: true, Text: "run 'barnabas user remove USER --mechanism NAME'"},
		{Options: "entity-type entity-name user", Text: "give only the user's name, as in 'barnabas user list USER'"},
		command.ViaBrokers,
	},
}
