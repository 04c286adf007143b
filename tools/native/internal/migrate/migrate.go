package migrate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/documents"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/migrate"
)

const migrateHelp = `Checks whether the brokers of a running Apache Kafka cluster can be replaced by Barnabas, one at a time, and prints the steps. It only reads.

Through the brokers it checks health, versions, static, dynamic and topic configs, Java plug-ins, tiered storage, KRaft, and the partitions that one stopped broker would make unavailable. With --config, on a broker's host, it also runs the validations of that broker's start: key stores, JAAS, Java options, JMX, the logins to ZooKeeper and to the other brokers, the log directories and LOG_DIR. A file or a Java option that differs from what Kafka runs with is a blocker. What was not checked is listed.

GO (exit code 0): no blocker was found. NO-GO (5): a finding is a blocker. UNKNOWN (6): none is, but a check that the verdict needs could not be made, for example for lack of ACLs.

Fields: verdict (go, no_go or unknown), cluster_id, brokers (id, address, controller, software, release, protocol_version), findings (rule, severity (blocker, unknown, warning or note), brokers, subjects, cause, remedy, commands), not_checked, steps (title, broker, detail, commands, rollback).

    barnabas migrate check --bootstrap-server kafka1:9092
    barnabas migrate check --config /etc/kafka/server.properties --env-file /etc/default/kafka
    barnabas migrate check -o json | jq -r '.findings[] | select(.severity == "blocker") | .cause'`

// Command is `barnabas migrate`. check has the validations of a broker's start.
func Command(check migrate.Preflight) *cli.Command {
	return command.Parent("migrate", "check whether a cluster of Apache Kafka can move to Barnabas", command.Spec{
		Name: "check", Usage: "give go or no-go for replacing Kafka's brokers, and the steps", Help: migrateHelp, LongRunning: true,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "a broker's server.properties `FILE`"},
			input.OverrideFlag(),
			&cli.StringFlag{Name: "env-file", Usage: "`FILE` with the broker's environment: NAME=VALUE lines, or /proc/PID/environ (default: this process's)"},
			command.RepeatedFlag("log-dir", "also verify the logs in `DIR`, which reads every segment (repeatable)"),
			&cli.BoolFlag{Name: "allow-downtime", Usage: "partitions that are unavailable while a broker is replaced are a warning, not a blocker"},
			&cli.BoolFlag{Name: "assume-unchanged", Usage: "passwords, authorizer configs and files that cannot be compared with Kafka's are a warning"},
			&cli.StringFlag{Name: "zookeeper", EnvVars: []string{"BARNABAS_ZOOKEEPER"},
				Usage: "ZooKeeper connect `STRING`, used without --config (default: the brokers' zookeeper.connect, if it is reachable)"},
			command.ZooKeeperTLSFlag(),
		},
		Run: func(c *command.Call) (output.Document, error) { return checkMigration(c, check) },
	}.Build())
}

// migrateTimeout bounds all but the reading of logs, which takes as long as they are large.
const migrateTimeout = 2 * time.Minute

func checkMigration(c *command.Call, check migrate.Preflight) (output.Document, error) {
	if c.String("config") == "" && (c.String("env-file") != "" || len(c.Values("override")) > 0) {
		return nil, command.UsageErrorf("--env-file and --override need --config")
	}
	ctx, cancel := context.WithTimeout(c.Ctx, migrateTimeout)
	defer cancel()
	facts, err := migrate.Gather(ctx, c.Cluster)
	if err != nil {
		return nil, err
	}
	host := func() error { return facts.CheckHost(ctx, c.String("config"), c.Values("override"), check) }
	switch {
	case c.String("env-file") != "":
		err = migrate.WithEnvironment(c.String("env-file"), host)
	case c.String("config") != "":
		err = host()
	default:
		readZnodes(c, ctx, facts)
	}
	if err != nil {
		return nil, err
	}
	for _, dir := range c.Values("log-dir") {
		facts.VerifyLogs(c.Ctx, dir)
	}
	if err := c.Ctx.Err(); err != nil {
		return nil, err
	}
	r := migrate.Judge(facts, migrate.Options{
		Connection: documents.Connection(c.String("bootstrap-server"), c.String("command-config")), AllowDowntime: c.Bool("allow-downtime"),
		AssumeUnchanged: c.Bool("assume-unchanged"),
	})
	return &migration{documents.Version, r}, map[migrate.Decision]error{migrate.NoGo: command.Unhealthy, migrate.Undecided: command.Incomplete}[r.Decision]
}

// readZnodes reads the ZooKeeper that was named. The brokers' zookeeper.connect is optional: from
// here, its address may be unreachable or another server's.
func readZnodes(c *command.Call, ctx context.Context, facts *migrate.Facts) {
	named := c.String("zookeeper")
	servers := cmp.Or(named, facts.ZooKeeperConnect())
	if servers == "" {
		return
	}
	zk, err := connect.ReadOnlyZooKeeper(servers, c.String("zk-tls-config-file"), command.MaxConnectTime)
	facts.ZnodesErr = err
	if err == nil {
		defer zk.Close()
		facts.ReadZnodes(ctx, zk)
	}
	if named == "" && (facts.Znodes == nil || facts.Znodes.ClusterID != facts.Snapshot.ClusterID) {
		facts.Znodes, facts.ZnodesErr = nil, nil
	}
}

type migration struct {
	Version int `json:"version"`
	*migrate.Report
}

func (d *migration) Show(w io.Writer) {
	line := func(format string, args ...any) {
		fmt.Fprintln(w, strings.Map(output.Visible, fmt.Sprintf(format, args...)))
	}
	found := map[finding.Severity]int{}
	for _, f := range d.Findings {
		found[f.Severity]++
	}
	line("%s: cluster %s; %s, %d unknown, %s, %s", strings.ToUpper(strings.ReplaceAll(string(d.Decision), "_", "-")), output.OrDash(d.ClusterID),
		phrase.Count(found[finding.Blocker], "blocker"), found[finding.Unknown], phrase.Count(found[finding.Warning], "warning"), phrase.Count(found[finding.Note], "note"))
	line("")
	rows := [][]string{{"BROKER", "ADDRESS", "SOFTWARE", "RELEASE", "PROTOCOL", "CONTROLLER"}}
	for _, b := range d.Brokers {
		rows = append(rows, []string{strconv.Itoa(int(b.ID)), b.Address, output.TextOrDash(b.Software), output.TextOrDash(b.Release), output.TextOrDash(b.Protocol),
			map[bool]string{true: "yes", false: "-"}[b.Controller]})
	}
	output.Columns(w, rows)
	for _, f := range d.Findings {
		where := ""
		if len(f.Brokers) > 0 {
			where = " (broker " + output.IDs(f.Brokers) + ")"
		}
		line("")
		line("[%s] %s%s: %s", f.Severity, f.Rule, where, f.Cause)
		switch {
		case f.Rule == "defaults_change" || strings.HasPrefix(f.Rule, "config_") && len(f.Subjects) > 1: // each needs a decision
			line("    %s", strings.Join(f.Subjects, ", "))
		case len(f.Subjects) > 1, len(f.Subjects) == 1 && !strings.Contains(f.Cause, f.Subjects[0]):
			line("    %s", output.FirstFew(f.Subjects))
		}
		line("    What to do: %s.", f.Remedy)
		const shown = 10
		for _, command := range f.Commands[:min(len(f.Commands), shown)] {
			line("        %s", command)
		}
		if len(f.Commands) > shown {
			line("        ... and %d more; -o json has all", len(f.Commands)-shown)
		}
	}
	line("")
	for _, what := range d.NotChecked {
		line("Not checked: %s.", what)
	}
	d.showSteps(line)
}

func (d *migration) showSteps(line func(format string, args ...any)) {
	line("")
	if len(d.Steps) == 0 {
		line("All brokers run Barnabas; no step is left.")
		return
	}
	block := func(commands []string) {
		for n, command := range commands {
			if n < len(commands)-1 { // a pasted block must not stop Kafka after a failed check
				command += " &&"
			}
			line("       %s", command)
		}
	}
	line("Steps:")
	for i, s := range d.Steps {
		line("")
		line("%d. %s.", i+1, s.Title)
		same := func(o migrate.Step) bool { return s.Broker != nil && slices.Equal(o.Commands, s.Commands) }
		if first := slices.IndexFunc(d.Steps[:i], same); first >= 0 {
			line("   Run the commands of step %d on its host.", first+1)
			continue
		}
		if s.Detail != "" && (i == 0 || d.Steps[i-1].Detail != s.Detail) {
			line("   %s", s.Detail)
		}
		block(s.Commands)
		if len(s.Rollback) > 0 {
			line("   If a command fails after Kafka has stopped, bring Kafka back from the same shell:")
			block(s.Rollback)
		}
	}
}
