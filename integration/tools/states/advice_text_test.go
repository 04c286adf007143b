package states

import (
	"go/ast"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"

	program "barnabas/app/cli"
	"barnabas/tools/diagnose/finding"
)

// adviceTexts has the rule of each declaration in tools/diagnose/health whose text names a changing command.
var adviceTexts = map[string]string{
	"addReplaceBrokersCommand": "broker_missing",
	"enlargementFinding":       "coordinator_topic_enlarged",
	"damageRemedy":             "damaged_records_no_copy",
	"emptyGroupRemedy":         "broker_near_limit",
	"explainTooLarge":          "group_rebalancing",
	"fullDiskRemedy":           "disk_full",
	"removedTopicFindings":     "topic_not_in_zookeeper",
	"shortTopics":              "single_replica",
	"stalledReassignments":     "reassignment_stalled",
	"stuckRemedies":            "queue_stuck",
}

// evidence is a test file, from the module's root, and the text with which it runs a command: the
// command itself, or the title of the manual's section that has it. The file must name the rule too.
type evidence struct{ file, text string }

// typedElsewhere has the commands in advice texts, as "RULE: COMMAND", whose states are staged by other
// tests. Each test sees the finding, runs the command, sees the finding end, and writes. None of the
// commands touches the replicas or min.insync.replicas of a topic that takes writes.
var typedElsewhere = map[string]evidence{
	"backup_damaged: backup undelete":                   {"integration/kafka/backup/locked_test.go", `a.start(nil, "undelete")`},
	"backup_too_old: backup run":                        {"integration/tools/manual/backup_test.go", `"backup", "run"`},
	"broker_credential_deleted: user add":               {"integration/tools/states/broker_login_test.go", "barnabas user add kafka"},
	"broker_near_limit: group delete":                   {"integration/faults/limits/leaks_linux_test.go", `f.Commands[0] + " --yes`},
	"consumer_protocol_groups: group prepare-handback":  {"integration/kafka/consumergroups/handback_test.go", `"group", "prepare-handback"`},
	"consumer_protocol_records: group prepare-handback": {"integration/kafka/consumergroups/handback_test.go", `"group", "prepare-handback"`},
	"coordinator_topic_enlarged: group reset":           {"integration/tools/native/oldest_data_test.go", "group reset billing --from-file"},
	"damaged_records_no_copy: recover remote-metadata":  {"integration/tools/manual/disasters_test.go", "The remote metadata is lost"},
	"disk_full: topic delete-records":                   {"integration/faults/fulldisk/fulldisk_linux_test.go", `"topic", "delete-records"`},
	"group_rebalancing: topic alter":                    {"tools/native/internal/health/health_test.go", "topic alter __consumer_offsets --config max.message.bytes"},
	"metadata_refused: zookeeper-shell":                 {"integration/monitoring/metrics/alerts_test.go", `"zookeeper-shell", m.ZooKeeper, "delete", "/controller"`},
	"mirror_access_unknown: mirror update":              {"integration/tools/manual/secure_standby_test.go", "mirror update east.yaml"},
	"mirror_promotion_stuck: mirror failover":           {"integration/tools/states/advice_mirrors_test.go", "mirror failover $N --yes --timeout"},
	"queue_stuck: group reset":                          {"integration/tools/native/queues_test.go", "group reset workers --topic jobs --to-earliest"},
	"remote_history_hidden: recover attach":             {"integration/tools/manual/disasters_test.go", "A tiered partition has restarted at offset 0"},
	"retention_paused: topic alter":                     {"integration/tools/manual/backup_test.go", "grep 'barnabas topic alter' out | sh"},
	"single_replica: topic rf":                          {"integration/kafka/replication/sample_config_test.go", `"topic", "rf"`},
	"topic_id_mismatch: zookeeper-shell":                {"integration/clients/applications/applications_test.go", "set /brokers/topics/archive"},
	"topic_not_in_zookeeper: topic delete":              {"integration/tools/manual/disasters_znodes_test.go", "The znodes of a topic were removed"},
}

// changingCommandsIn returns the commands that a text names, and that do more than read or check.
func changingCommandsIn(text string) (names []string) {
	eachCommand("", program.Table(), func(name string, c *cli.Command) {
		named := regexp.MustCompile("['`]barnabas "+name+"( [^'`]*)?(['`]|$)").FindAllString(text, -1)
		onlyShows := !slices.ContainsFunc(named, func(line string) bool { return !strings.Contains(line, "--dry-run") })
		if changes(c) && !onlyShows && name != "log scrub" {
			names = append(names, name)
		}
	})
	return names
}

// commandsInTexts returns "RULE: COMMAND" for the remedies in the table of rules, and for the texts of tools/diagnose/health.
func commandsInTexts(t *testing.T) (found []string) {
	add := func(rule, text string) {
		for _, name := range changingCommandsIn(text) {
			found = append(found, rule+": "+name)
		}
	}
	for _, section := range finding.Table {
		for _, rule := range section.Rules {
			add(rule.Name, rule.Remedy)
		}
	}
	eachDeclaration(t, func(name string, declaration ast.Decl) {
		ast.Inspect(declaration, func(node ast.Node) bool {
			literal, ok := node.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING || !strings.Contains(literal.Value, "barnabas ") {
				return true
			}
			text, err := strconv.Unquote(literal.Value)
			require.NoError(t, err)
			if len(changingCommandsIn(text)) > 0 && assert.Contains(t, adviceTexts, name, "its text advises a command: name its rule in adviceTexts") {
				add(adviceTexts[name], text)
			}
			return true
		})
	})
	return found
}

func TestEveryCommandInAnAdviceTextIsRunByATest(t *testing.T) {
	found := commandsInTexts(t)
	for _, pair := range found {
		rule, command, _ := strings.Cut(pair, ": ")
		if slices.ContainsFunc(advised, func(a advice) bool { return a.rule == rule && a.types(command) }) {
			continue
		}
		e, listed := typedElsewhere[pair]
		if !assert.True(t, listed, "no test runs %q: stage it in advised, with typed", pair) {
			continue
		}
		source, err := os.ReadFile("../../../" + e.file)
		require.NoError(t, err)
		assert.True(t, strings.Contains(string(source), rule), "%s does not check the finding of %q", e.file, pair)
		assert.True(t, strings.Contains(string(source), e.text), "%s does not run the command of %q", e.file, pair)
	}
	for pair := range typedElsewhere {
		assert.Contains(t, found, pair, "this entry of typedElsewhere is out of date")
	}
}
