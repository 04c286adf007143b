package native

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

var program = commandtest.Program(func() []*cli.Command {
	return append(Commands(), CompleteCommand(), &cli.Command{Name: "broker", Subcommands: BrokerCommands()})
})

func TestMain(m *testing.M) { commandtest.Main(m) }

func TestOptionsMayFollowArguments(t *testing.T) {
	commands := append(Commands(), &cli.Command{Name: "kafka-topics", SkipFlagParsing: true}, &cli.Command{Name: "broker", Subcommands: BrokerCommands()})
	for given, want := range map[string]string{
		"topic describe orders -o json payments":        "topic describe -o=json -- orders payments",
		"group reset g --shift-by -5 --topic t:0":       "group reset --shift-by=-5 --topic=t:0 -- g",
		"topic create t --if-not-exists u":              "topic create --if-not-exists -- t u",
		"topic create --config=a=b t":                   "topic create --config=a=b -- t",
		"topic describe -- --odd":                       "topic describe -- --odd",
		"health --watch":                                "health --watch=2s",
		"health --watch 500ms -o yaml":                  "health --watch=500ms -o=yaml",
		"group describe --watch g":                      "group describe --watch=2s -- g",
		"topic":                                         "topic",
		"topic -o json list":                            "topic -o json list",
		"kafka-topics --describe --topic t":             "kafka-topics --describe --topic t",
		"broker server.properties --override a=b":       "broker server.properties --override a=b",
		"broker list -o json":                           "broker list -o=json",
		"topic list --bootstrap-server":                 "topic list --bootstrap-server",
		"nonsense --x y":                                "nonsense --x y",
		"topic delete t --dry-run --bootstrap-server h": "topic delete --dry-run --bootstrap-server=h -- t",
	} {
		arranged := command.Arrange(append([]string{"barnabas"}, strings.Fields(given)...), commands)
		assert.Equal(t, "barnabas "+want, strings.Join(arranged, " "), given)
	}
}

func TestUsageErrorsExitWithTwoAndSayWhy(t *testing.T) {
	for call, want := range map[string]string{
		"topic":                         "expected one of: list, describe, create, alter, rf, delete",
		"topic lst":                     `"lst" is not one of list, describe, create, alter, rf, delete, deleted, undelete, purge, delete-records, unused (did you mean list?)`,
		"topic list --frob":             "flag provided but not defined: -frob",
		"topic list extra":              "takes no arguments",
		"topic list -o xml":             "-o xml is not one of table, json, yaml",
		"topic list --match (":          "--match: error parsing regexp",
		"topic describe":                "takes the arguments TOPIC...",
		"topic create t --partitions 0": "--partitions 0 is not between 1 and 2147483647",
		"topic create t --replication-factor 40000":         "--replication-factor 40000 is not between 1 and 32767",
		"topic create t --config novalue":                   "novalue is not of the form NAME=VALUE",
		"topic alter t":                                     "one of --config, --delete-config, --partitions and --replication-factor is required",
		"topic alter t u --partitions 3":                    "takes the arguments TOPIC",
		"group list --sort age":                             "--sort age is neither name nor lag",
		"group reset g --topic t":                           "one of --to-earliest, --to-latest,",
		"group reset g --topic t --to-latest --to-earliest": "one of --to-earliest, --to-latest,",
		"group reset g --to-latest":                         "one of --topic, --all-topics and --from-file is required",
		"group reset g --to-latest --all-topics --topic t":  "one of --topic, --all-topics and --from-file is required",
		"group reset g --topic t --by-duration soon":        `--by-duration: "soon" is not a duration such as 1h`,
		"group reset g --topic t --to-datetime soon":        "--to-datetime: ",
		"disk --by colour":                                  "--by colour is not one of broker, dir, topic, partition",
		"disk --sort age":                                   "--sort age is neither size nor name",
		"health --watch=soon":                               "invalid value",
		"plan":                                              "expected one of: drain, replace, fill, rf, racks, spread, leaders, bytes",
		"plan drain":                                        "takes the arguments BROKER...",
		"plan replace 1":                                    "takes the arguments OLD NEW",
		"plan racks --match (":                              "--match: error parsing regexp",
		"topic rf t 0":                                      `the replication factor "0" is not a number from 1 to 32767`,
		"reassign cancel":                                   "either FILE or --all is required",
		"reassign cancel f --all":                           "either FILE or --all is required",
		"elect":                                             "either topics or partitions, or --all, is required",
		"topic delete t u":                                  "deleting t, u can be undone only while the cluster keeps the data: use --yes",
		"topic delete t u --purge":                          "deleting t, u cannot be undone: use --yes to confirm, or --dry-run to preview",
		"topic purge t":                                     "erasing the deleted topic t cannot be undone: use --yes",
		"topic undelete t --as=":                            "--as is empty",
		"topic purge t --id= --yes":                         "--id is empty",
		"topic undelete t --as __transaction_state":         "is an internal topic",
		"topic undelete t --as a/b":                         "is not a topic name",
		"topic undelete t --open-transactions maybe":        "abort or commit",
		"topic delete-records t --all":                      "deleting records of t cannot be undone: use --yes",
		"topic delete-records t --all=false --yes":          "give one of --before-offset, --before-time and --all",
		"topic delete-records t --before-offset -1 --yes":   "--before-offset is negative",
		"group delete-offsets g --yes":                      "give one --topic",
		"group delete --yes":                                "give a GROUP, --prefix or --match",
		"group delete g --prefix a --yes":                   "give only one of GROUP, --prefix and --match",
		"group delete --prefix= --yes":                      "--prefix is empty",
		"group delete --match ( --yes":                      "--match: error parsing regexp",
		"group delete --prefix a":                           "deleting the groups beginning with a cannot be undone: use --yes",
		"group delete g":                                    "deleting g cannot be undone: use --yes",
		"elect t --unclean":                                 "an unclean leader election, which may lose records, cannot be undone: use --yes",
		"config get topic":                                  "takes the arguments KIND NAME [CONFIG...]",
		"config get queue g":                                "queue is not one of topic NAME, broker ID",
		"config set topic t x":                              "x is not of the form NAME=VALUE",
		"consume t --tail 3 --from newest":                  "--tail cannot be combined with --from, --since or --follow",
		"consume t --grep-key (":                            "--grep-key: error parsing regexp",
		"consume t --group g --tail 1":                      "--tail cannot be combined with --group",
		"consume t:0 --group g":                             "needs --dry-run",
		"consume t --value-as xml":                          "the format must be one of auto,",
		"consume t --value-as schema":                       "needs --schema-registry",
		"consume t --schema-registry registry":              "expected a URL",
		"consume t --header x":                              "--header x is not of the form NAME=VALUE",
		"consume t -f %q":                                   "-f: %q is not one of",
		"consume t -o xml":                                  "-o xml is not one of table, json, json-rows, yaml",
		"produce t --input csv":                             "--input csv is neither lines nor json-rows",
		"produce t --partition 4294967296":                  "--partition must be 0 or more",
		"produce t --keep-partition":                        "--keep-partition requires --input json-rows",
		"produce t --header =v":                             "--header =v is not of the form NAME=VALUE",
		"acl add User:a":                                    "takes the arguments PRINCIPAL RESOURCE...",
		"acl add alice topic:t --op read":                   "the principal alice is not of the form TYPE:NAME",
		"acl add User:a topic:t":                            "either --op, or --producer and --consumer, is required",
		"acl add User:a topic:t --op read --producer":       "either --op, or --producer and --consumer, is required",
		"acl add User:a topic:t --consumer --deny":          "--deny requires --op",
		"acl add User:a topic:t --consumer --idempotent":    "--idempotent requires --producer",
		"acl add User:a group:g --producer":                 "need no ACL on a resource of type group",
		"acl add User:a group:g --op write":                 "resource type group does not support operation write; it supports all, read, describe, delete",
		"acl add User:a topic --op read":                    "resource topic needs a name, as in topic:NAME",
		"acl add User:a queue:q --op read":                  "queue:q is not one of topic:NAME, group:NAME, cluster",
		"acl list --permission maybe":                       "--permission maybe is neither allow nor deny",
		"acl list --op sing":                                `"sing" is not an operation`,
		"acl remove any topic:t":                            "removing ACLs from topic:t cannot be undone: use --yes",
		"acl check User:a any topic:t":                      `"any" is not an operation`,
		"acl check User:a read cluster:other":               "the cluster resource must be named kafka-cluster",
		"quota set producer_byte_rate=1":                    "an entity is required",
		"quota set producer_byte_rate=fast --user a":        `"fast" is not a rate such as 80MB/s`,
		"quota set request_percentage=1k --user a":          `request_percentage: "1k" is not a number`,
		"quota set x=1 --user a --user-default":             "--user cannot be combined with --user-default",
		"quota set x=1 --user a --ip 1.2.3.4":               "an IP quota cannot be combined with a user or client",
		"quota set x=1 --client=":                           "--client needs a name; use --client-default",
		"quota unset --user a":                              "either quota names or --all is required",
		"user add a --mechanism MD5":                        "--mechanism MD5 is neither SCRAM-SHA-256 nor SCRAM-SHA-512",
		"user add a --iterations 10":                        "--iterations 10 is not between 4096 and 16384",
		"user remove a":                                     "removing the credentials of a cannot be undone: use --yes",
		"top --by colour":                                   "--by colour is not one of topic, broker, group",
		"top --over 0s":                                     "--over must be positive",
		"diff":                                              "takes the arguments FILE...",
		"export --only users":                               "--only users is not one of topics, acls, quotas",
		"export --only acls --topic t":                      "--topic and --match select topics, which --only leaves out",
		"export --principal alice":                          "the principal alice is not of the form TYPE:NAME",
		"zk":                                                "expected one of: get, ls, tree, stat",
		"zk get nope":                                       "the path nope does not begin with /",
		"zk tree --max 0":                                   "--max must be at least 1",
		"log verify":                                        "takes the arguments DIR...",
		"mirror resume m --accept-loss":                     "--accept-loss and --topic need each other",
		"mirror promote m":                                  "promoting the topics of mirror m cannot be undone: use --yes",
		"mirror promote m --quiet-time 1h":                  "--quiet-time 1h must be from 0 to below --timeout 5m",
		"mirror delete m":                                   "deleting mirror m cannot be undone: use --yes",
		"consume t:x":                                       `"t:x" is not of the form TOPIC or TOPIC:PARTITION`,
		"consume t:0 --partition 1":                         "t:0 cannot be combined with --partition",
		"produce t:0,1":                                     "t:0,1 names 2 partitions, and this command takes one",
		"log scrub --topic :0":                              `":0" is not of the form`,
		"log scrub --rate fast":                             `"fast" is not a rate`,
		"log scrub --throttle fast":                         `"fast" is not a rate`,
		"topic rf t 2 --throttle fast":                      `"fast" is not a rate`,
		"topic alter t --partitions 2 --wait":               "--throttle and --wait need --replication-factor",
		"completion tcsh":                                   "expected one of: bash, zsh, fish",
	} {
		got := program.Offline(t).Run(call)
		assert.Equal(t, command.WrongUsage, got.Code, call)
		assert.Empty(t, got.Stdout, call)
		assert.Contains(t, got.Stderr, want, call)
		assert.Contains(t, got.Stderr, "--help' for usage.", call)
	}
}

func TestUsageErrorsAreJSONWithJSONOutput(t *testing.T) {
	got := program.Offline(t).Run("topic create t --partitions 0 -o json")
	assert.Equal(t, command.WrongUsage, got.Code)
	assert.Empty(t, got.Stdout)
	assert.JSONEq(t, `{"version":1,"error":"--partitions 0 is not between 1 and 2147483647","exit_code":2}`, got.Stderr)
}

func TestAnUnreachableClusterExitsWithFour(t *testing.T) {
	t.Parallel()
	shell := program.Offline(t)
	runs := map[string]*commandtest.Running{} // together, since each waits between its attempts
	for _, call := range []string{"topic list", "topic describe t", "topic create t", "topic alter t --partitions 2", "topic delete t --yes", "topic delete-records t --all --yes", "group delete-offsets g --topic t --yes", "group list", "group describe g", "group reset g --topic t --to-latest", "group delete g --yes",
		"disk", "health", "doctor", "broker list", "broker drain 1", "plan drain 1", "plan rf 2 --topic t", "reassign list", "reassign watch", "reassign throttle off", "topic rf t 2", "config get topic t", "config set topic t a=b", "config diff broker 1", "config get user u",
		"elect --all", "consume t", "produce t", "acl list", "acl add User:a topic:t --op read", "acl remove any topic:t --yes", "acl check User:a read topic:t", "acl export", "quota list", "quota set x=1 --user a", "user list", "user add a --dry-run",
		"user remove a --yes", "top", "export", "diff /dev/null", "apply /dev/null", "mirror list", "mirror status", "mirror pause m", "mirror promote m --yes", "mirror failover m"} {
		runs[call] = shell.Begin(call)
	}
	for call, running := range runs {
		got := running.Wait()
		assert.Equal(t, command.Unreachable, got.Code, call)
		assert.Empty(t, got.Stdout, call)
		assert.Contains(t, got.Stderr, "no response from the brokers at "+shell.Bootstrap, call)
	}
	got := shell.Run("health -o json")
	assert.Regexp(t, `^\{"version":1,"error":"no response from the brokers at `+shell.Bootstrap+`: .*connection refused","exit_code":4\}\n$`, got.Stderr)
}

func TestAClientFileThatCannotBeReadFails(t *testing.T) {
	got := program.Offline(t).Run("topic list --command-config /no/such/file")
	assert.Equal(t, command.Failed, got.Code)
	assert.Contains(t, got.Stderr, "/no/such/file")
}

func TestHelpNamesTheExitCodesAndTheFields(t *testing.T) {
	for _, call := range []string{"topic list", "topic describe", "topic create", "topic alter", "topic delete", "topic delete-records", "group delete-offsets", "group list", "group describe", "group reset", "group delete", "group dead-letters", "group redrive", "disk", "health", "doctor", "broker list", "broker drain", "plan drain", "plan replace", "plan fill", "plan rf", "plan racks", "plan spread", "plan leaders", "plan bytes", "topic rf",
		"reassign run", "reassign list", "reassign watch", "reassign verify", "reassign cancel", "reassign throttle", "config get", "config set", "config unset", "config diff", "elect", "consume", "produce",
		"acl list", "acl add", "acl remove", "acl check", "acl export", "quota list", "quota set", "quota unset", "user list", "user add", "user remove", "top", "export", "diff", "apply",
		"mirror create", "mirror update", "mirror list", "mirror status", "mirror pause", "mirror resume", "mirror promote", "mirror failover", "mirror failback", "mirror delete", "mirror drill start", "mirror drill end"} {
		assert.Contains(t, helpOf(t, call), "BARNABAS_BOOTSTRAP", call)
	}
	for _, call := range []string{"zk get", "zk ls", "zk tree", "zk stat"} {
		text := helpOf(t, call)
		assert.Contains(t, text, "BARNABAS_ZOOKEEPER", call)
		assert.NotContains(t, text, "bootstrap", call)
	}
	for _, call := range []string{"log dump", "log verify"} {
		assert.NotContains(t, helpOf(t, call), "bootstrap", call)
	}
}

func helpOf(t *testing.T, call string) string {
	t.Helper()
	got := program.Offline(t).Run(call, "--help")
	assert.Zero(t, got.Code, call)
	assert.Contains(t, got.Stdout, command.ExitCodes, call)
	assert.Contains(t, got.Stdout, "Fields", call)
	return got.Stdout
}

func TestAChangeWithoutAResponseIsNotReportedAsFailed(t *testing.T) {
	t.Parallel()
	topics := commandtest.TopicT(0, 4, 0)
	server := tooltest.ScriptedBroker(t, topics, func(req kmsg.Request) kmsg.Response {
		deletion, deletes := req.(*kmsg.DeleteTopicsRequest)
		if deletes && len(deletion.TopicNames) > 0 || req.Key() == kmsg.ElectLeaders.Int16() {
			<-t.Context().Done()
		}
		return nil
	})
	election := program.At(t, server).Begin("elect t --timeout 2s")
	got := program.At(t, server).Run("topic delete t --yes --timeout 2s")
	assert.Equal(t, command.Unreachable, got.Code, got.Stderr)
	assert.Contains(t, got.Stdout, "unknown, may still take effect")
	assert.NotContains(t, got.Stdout, "failed")

	got = election.Wait()
	assert.Equal(t, command.Unreachable, got.Code, got.Stderr)
	assert.Contains(t, got.Stderr, cluster.UnknownOutcome)
}
