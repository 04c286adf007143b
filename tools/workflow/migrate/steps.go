package migrate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/apis"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
)

// Step is one thing to do. The commands are for a POSIX shell, which must stop at the first that
// fails.
type Step struct {
	Title    string   `json:"title"`
	Broker   *int32   `json:"broker"` // on whose host the commands run; nil: anywhere
	Detail   string   `json:"detail"`
	Commands []string `json:"commands"`
	Rollback []string `json:"rollback"` // brings Kafka back if a command fails after Kafka has stopped
}

func copySteps() []Step {
	return withEmptyLists([]Step{
		{Title: "Start a new cluster of Barnabas brokers", Detail: "See docs/running.md."},
		{Title: "Copy the topics and the committed offsets with 'barnabas mirror create'", Detail: "See docs/failover.md."},
		{Title: "Stop the clients, run 'barnabas mirror promote', and start them on the new cluster"},
	})
}

// withEmptyLists makes the JSON have [] instead of null.
func withEmptyLists(steps []Step) []Step {
	for i, s := range steps {
		steps[i].Commands, steps[i].Rollback = append([]string{}, s.Commands...), append([]string{}, s.Rollback...)
	}
	return steps
}

func (j *judge) steps() []Step {
	steps := []Step{}
	if rules := j.rules(finding.Blocker, finding.Unknown); len(rules) > 0 {
		steps = append(steps, Step{Title: "Resolve " + strings.Join(rules, ", "),
			Detail: "Then run this check again, and follow the steps that it prints."})
	}
	order := j.kafkaBrokers()
	if len(order) == 0 {
		return steps
	}
	if rules := slices.DeleteFunc(j.rules(finding.Warning), func(rule string) bool { return rule == "protocol_version_not_set" }); len(rules) > 0 {
		steps = append(steps, Step{Title: "Decide on the warnings " + strings.Join(rules, ", ")})
	}
	// The controller goes last, so that it moves only once.
	if at := slices.Index(order, j.Snapshot.Controller); at >= 0 {
		order = append(slices.Delete(order, at, at+1), j.Snapshot.Controller)
	}
	for _, id := range order {
		steps = append(steps, j.replace(id))
	}
	return append(steps, Step{Title: "Move the leaders back to the preferred replicas",
		Detail:   "Leave " + apis.IBPKey + " as it is for as long as you may want to go back to this Kafka release.",
		Commands: []string{j.Command("elect", []string{"--all"}), j.Command("health", nil)}})
}

func (j *judge) rules(severities ...finding.Severity) (rules []string) {
	for _, f := range j.report.Findings {
		if slices.Contains(severities, f.Severity) {
			rules = union(rules, []string{f.Rule})
		}
	}
	return rules
}

// The time limits of the steps.
const (
	stopLimit    = 10 * time.Minute
	startLimit   = 15 * time.Minute // covers log recovery
	catchUpLimit = 30 * time.Minute
)

// until is a command that repeats a condition until it holds, and fails after the limit.
func until(condition string, limit time.Duration, failure string) string {
	return fmt.Sprintf(`(end=$(($(date +%%s) + %.0f)); until %s; do [ "$(date +%%s)" -lt "$end" ] || { echo %s >&2; exit 1; }; sleep 1; done)`,
		limit.Seconds(), condition, health.Quote(fmt.Sprintf("%s after %.0f minutes", failure, limit.Minutes())))
}

func untilEnded(pidVariable, name string) string {
	return until(`! kill -0 "$`+pidVariable+`" 2>/dev/null`, stopLimit, name+" still runs")
}

// replace stops each broker by its process id: kafka-server-stop.sh would stop all on the host.
func (j *judge) replace(id int32) Step {
	s := Step{Title: fmt.Sprintf("Replace broker %d (%s)", id, j.Snapshot.Addresses[id].Address()), Broker: &id,
		Detail: "On its host, with Kafka's user, working directory and exported variables; CONFIG is its server.properties, " +
			"KAFKA_PID its process and KAFKA_HOME Kafka's directory. Under systemd or in a container, stop and start the service instead. " +
			"log verify reads every segment, and may be left out. \"Truncating to offset\" in the logs is normal."}
	if id == j.Snapshot.Controller {
		s.Title += ", the controller"
	}
	var flags []string
	if j.AllowDowntime {
		flags = append(flags, "--allow-downtime")
	}
	file := `"$CONFIG"`
	if j.Host != nil && j.Host.Report.BrokerID == id {
		for _, override := range j.Host.Overrides {
			file += " --override " + health.Quote(override)
		}
		if j.AssumeUnchanged {
			flags = append(flags, "--assume-unchanged")
		}
	}
	// BARNABAS_PID may be left from another broker on this host.
	s.Commands = []string{"BARNABAS_PID=", j.Command("migrate check", flags) + " --config " + file}
	if value := j.protocolToSet(id); value != "" { // after the check, which cannot compare all of an edited file
		s.Commands = append(s.Commands, fmt.Sprintf(`printf '\n%s=%s\n' >>"$CONFIG"`, apis.IBPKey, value))
	}
	s.Commands = append(s.Commands, `kill "$KAFKA_PID"`, untilEnded("KAFKA_PID", "Kafka"))
	var dirs []string
	for _, dir := range j.Snapshot.Dirs[id] {
		dirs = append(dirs, health.Quote(dir.Path))
	}
	slices.Sort(dirs)
	if len(dirs) > 0 {
		s.Commands = append(s.Commands, "barnabas log verify "+strings.Join(dirs, " "))
	}
	healthy := until(j.Command("health", nil), catchUpLimit, "the cluster is not healthy")
	s.Commands = append(s.Commands, fmt.Sprintf("BARNABAS_PID=$(barnabas kafka-server-start -daemon -wait %.0fm %s)", startLimit.Minutes(), file), healthy)
	s.Rollback = []string{
		`{ [ -z "$BARNABAS_PID" ] || ! kill "$BARNABAS_PID" || ` + untilEnded("BARNABAS_PID", "Barnabas") + `; }`,
		`"$KAFKA_HOME/bin/kafka-server-start.sh" -daemon ` + file, healthy,
	}
	return s
}
