package states

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"

	program "barnabas/app/cli"
)

// adviceSites has the rules of each place in tools/diagnose/health that builds a command which changes something,
// as "FUNCTION: COMMAND OR HELPER". A rule must be in advised, or in runElsewhere.
var adviceSites = map[string]string{
	"certificateRemedy: config set":                    "certificate_expired",
	"connectionRemedy: config set":                     "broker_near_limit",
	"damageRemedy: log skip":                           "damaged_records_no_copy",
	"deadLetterTopic: alterTopic":                      "dead_letter_topic_unusable",
	"deadLetterTopic: topic create":                    "dead_letter_topic_unusable",
	"denialRemedy: acl add":                            "client_denied",
	"drainedBrokersWithReplicas: broker drain":         "drained_broker_has_replicas",
	"fewReplicas: addReplicasCommand":                  "few_replicas",
	"fewReplicas: alterTopic":                          "few_replicas",
	"emptyGroupRemedy: group delete":                   "broker_near_limit",
	"fullDiskRemedy: alterTopic":                       "disk_full disk_filling",
	"internalTopicsNotCompacted: suggestTopicOverride": "internal_topic_not_compacted",
	"leftoverThrottles: alterTopic":                    "leftover_throttles",
	"leftoverThrottles: kafka-configs":                 "leftover_throttles",
	"lossRemedy: log clear-loss":                       "data_loss possible_data_loss",
	"minISRAboveReplicas: minISRCommand":               "min_isr_above_replicas",
	"minISRToleratesNoFailure: spareReplicaCommand":    "min_isr_leaves_no_room",
	"missingRemedy: commandWithOperands":               "mirror_not_ready mirror_access_unknown",
	"mirrorRemedy: mirror resume":                      "mirror_paused mirror_gap mirror_stopped",
	"offsetsOutOfRange: group reset":                   "offsets_before_start offsets_beyond_end",
	"preferredElectionRemedy: elect":                   "leaders_not_preferred",
	"preferredElectionRemedy: kafka-leader-election":   "leaders_not_preferred",
	"producerIDRemedy: config set":                     "broker_near_limit",
	"rackFindings: planAndRunCommand":                  "one_rack rack_loss_below_min_isr",
	"refusalRemedy: alterTopic":                        "client_records_too_large",
	"refusalRemedy: topic create":                      "client_unknown_topic",
	"remedy: addReplaceBrokersCommand":                 "broker_missing",
	"remedy: kafka-transactions":                       "hanging_transactions",
	"remoteSkipCommands: log skip":                     "remote_segments_no_copy",
	"retentionBelowSegment: alterTopic":                "retention_below_segment",
	"scrubberFindings: config set":                     "scrub_disabled scrub_rate_too_low",
	"shortRetention: suggestTopicOverride":             "retention_very_short",
	"singleReplicas: addReplicasCommand":               "single_replica",
	"stalledReassignments: reassign cancel":            "reassignment_stalled",
	"stalledReassignments: reassign throttle":          "reassignment_stalled",
	"stuckGroup: group reset":                          "group_stuck_at_offset",
	"tieringRisks: alterTopic":                         "remote_metadata_expires remote_metadata_few_replicas",
	"tieringRisks: suggestTopicOverride":               "internal_topic_tiered",
	"timestampRemedy: alterTopic":                      "client_timestamps_wrong",
	"uncleanElectionRemedy: kafka-leader-election":     "offline_partitions",
	"uncleanElections: suggestTopicOverride":           "unclean_elections",
	// Only Kafka before 3.7 gets this command, which is that of the rule that replaces the finding here.
	"underMinISRRemedy: minISRCommand": "min_isr_above_replicas",
	"unevenLeaders: planAndRunCommand": "uneven_leaders",
}

// runElsewhere has the tests that run the commands of the other rules in their states, below
// integration/. None of these commands touches replicas or min.insync.replicas.
var runElsewhere = map[string]string{
	"broker_near_limit":        "faults/limits/leaks_linux_test.go",
	"certificate_expired":      "clients/applications/applications_test.go",
	"client_denied":            "clients/applications/applications_test.go",
	"client_records_too_large": "clients/applications/applications_test.go",
	"group_stuck_at_offset":    "clients/applications/applications_test.go",
	"disk_full":                "tools/console/incidents_test.go",
	"remote_segments_no_copy":  "tools/console/incidents_test.go",
	"disk_filling":             "faults/fulldisk/filling_linux_test.go",
	"mirror_not_ready":         "tools/manual/secure_standby_test.go",
	"mirror_access_unknown":    "tools/manual/secure_standby_test.go",
	"hanging_transactions":     "faults/failures/risks_test.go",
}

// builders return a command line, or add one to a finding. The first three take the command's name.
var builders = []string{"command", "commandWithOperands", "Command", "alterTopic", "planAndRunCommand", "suggestTopicOverride"}

// isBuilder includes the helpers that several rules share, whose names end in Command.
func isBuilder(name string) bool {
	return slices.Contains(builders, name) || strings.HasSuffix(name, "Command")
}

// changingSite returns the name of the command or helper if an expression builds a changing command.
func changingSite(node ast.Node, readers map[string]bool) (name string, descend bool) {
	if method, ok := node.(*ast.SelectorExpr); ok && isBuilder(method.Sel.Name) {
		return method.Sel.Name, false // also if it is only passed on
	}
	call, ok := node.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return "", true
	}
	method, isMethod := call.Fun.(*ast.SelectorExpr)
	first, isLiteral := call.Args[0].(*ast.BasicLit)
	if !isMethod || !isLiteral || !slices.Contains(builders[:3], method.Sel.Name) {
		return "", true
	}
	name, _ = strconv.Unquote(first.Value)
	onlyShows := func(arg ast.Expr) bool {
		flag, ok := arg.(*ast.BasicLit)
		return ok && (flag.Value == `"--describe"` || flag.Value == `"--dry-run"`)
	}
	if readers[name] || slices.ContainsFunc(call.Args, onlyShows) {
		return "", false
	}
	return name, false
}

// eachDeclaration visits the functions, variables and constants of tools/diagnose/health. A group has the name
// of its first member.
func eachDeclaration(t *testing.T, visit func(name string, declaration ast.Decl)) {
	files, err := filepath.Glob("../../../tools/diagnose/health/*.go")
	require.NoError(t, err)
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		for _, declaration := range file.Decls {
			switch d := declaration.(type) {
			case *ast.FuncDecl:
				visit(d.Name.Name, d)
			case *ast.GenDecl:
				if values, ok := d.Specs[0].(*ast.ValueSpec); ok {
					visit(values.Names[0].Name, d)
				}
			}
		}
	}
}

func changingSites(t *testing.T) (sites []string) {
	readers := map[string]bool{"consume": true} // without --group
	eachCommand("", program.Table(), func(name string, c *cli.Command) { readers[name] = readers[name] || !changes(c) })
	eachDeclaration(t, func(function string, declaration ast.Decl) {
		if isBuilder(function) {
			return
		}
		ast.Inspect(declaration, func(node ast.Node) bool {
			name, descend := changingSite(node, readers)
			if name != "" {
				sites = append(sites, function+": "+name)
			}
			return descend
		})
	})
	slices.Sort(sites)
	return slices.Compact(sites)
}

func TestEveryAdvisedCommandIsRunByATest(t *testing.T) {
	sites := changingSites(t)
	for _, site := range sites {
		assert.Contains(t, adviceSites, site, "a finding advises a command: stage it in advised, and name its rule in adviceSites")
	}
	for site, rules := range adviceSites {
		assert.Contains(t, sites, site, "this entry of adviceSites is out of date")
		for rule := range strings.FieldsSeq(rules) {
			if slices.ContainsFunc(advised, func(a advice) bool { return a.rule == rule }) {
				continue
			}
			source, err := os.ReadFile("../../" + runElsewhere[rule])
			assert.True(t, err == nil && strings.Contains(string(source), rule), "no test runs the command of %s", rule)
		}
	}
}
