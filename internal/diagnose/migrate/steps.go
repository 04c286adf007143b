package migrate

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/admin/health"
	"barnabas/internal/base/ibp"
)

// Step is one thing to do. The commands are for a POSIX shell, which must stop at the first that
// fails.
type Step struct {
	Title    string   `json:"title"`
	Broker   *int32   `json:"broker"` // on whose host the commands run; nil: anywhere
	Detail   string   `json:"detail"`
	Commands []string `json:"commands"`
}

func copySteps() []Step {
	return []Step{
		{Title: "Start a new cluster of Barnabas brokers", Detail: "See docs/running.md.", Commands: []string{}},
		{Title: "Copy the topics and the committed offsets with MirrorMaker 2", Commands: []string{}},
		{Title: "Move the consumers, and then the producers", Commands: []string{}},
	}
}

func (j *judge) steps() []Step {
	steps := []Step{}
	if rules := j.rules(Blocker, Unknown); len(rules) > 0 {
		steps = append(steps, Step{Title: "Resolve " + strings.Join(rules, ", "),
			Detail: "Then run this check again, and follow the steps that it prints.", Commands: []string{}})
	}
	order := j.kafkaBrokers()
	if len(order) == 0 {
		return steps
	}
	if rules := slices.DeleteFunc(j.rules(Warning), func(rule string) bool { return rule == "protocol_version_not_set" }); len(rules) > 0 {
		steps = append(steps, Step{Title: "Decide on the warnings " + strings.Join(rules, ", "), Commands: []string{}})
	}
	// The controller goes last, so that it moves only once.
	if at := slices.Index(order, j.Snapshot.Controller); at >= 0 {
		order = append(slices.Delete(order, at, at+1), j.Snapshot.Controller)
	}
	for _, id := range order {
		steps = append(steps, j.replace(id))
	}
	return append(steps, Step{Title: "Move the leaders back to the preferred replicas",
		Detail:   "Leave " + ibp.Key + " as it is for as long as you may want to go back to this Kafka release.",
		Commands: []string{j.Command("elect", []string{"--all"}), j.Command("health", nil)}})
}

func (j *judge) rules(severities ...Severity) (rules []string) {
	for _, f := range j.report.Findings {
		if slices.Contains(severities, f.Severity) {
			rules = union(rules, []string{f.Rule})
		}
	}
	return rules
}

func (j *judge) checkCommand() string {
	if j.AllowDowntime {
		return j.Command("migrate check", []string{"--allow-downtime"})
	}
	return j.Command("migrate check", nil)
}

// replace stops Kafka by its process id: kafka-server-stop.sh would stop every broker on the host.
func (j *judge) replace(id int32) Step {
	s := Step{Title: fmt.Sprintf("Replace broker %d (%s)", id, j.Snapshot.Addresses[id].Address()), Broker: &id,
		Detail: "On its host, with Kafka's user and environment; CONFIG is its server.properties and KAFKA_PID its process. " +
			"Under systemd or in a container, stop and start the service instead. log verify reads every segment, and may be left out. " +
			"\"Truncating to offset\" in the logs is normal. To go back, stop Barnabas and start Kafka."}
	if id == j.Snapshot.Controller {
		s.Title += ", the controller"
	}
	if value := j.protocolToSet(id); value != "" {
		s.Commands = append(s.Commands, fmt.Sprintf(`printf '\n%s=%s\n' >>"$CONFIG"`, ibp.Key, value))
	}
	file := `"$CONFIG"`
	if j.Host != nil && j.Host.Report.BrokerID == id {
		for _, override := range j.Host.Overrides {
			file += " --override " + health.Quote(override)
		}
	}
	s.Commands = append(s.Commands, j.checkCommand()+" --config "+file,
		`kill "$KAFKA_PID"`, `while kill -0 "$KAFKA_PID" 2>/dev/null; do sleep 1; done`)
	var dirs []string
	for _, dir := range j.Snapshot.Dirs[id] {
		dirs = append(dirs, health.Quote(dir.Path))
	}
	slices.Sort(dirs)
	if len(dirs) > 0 {
		s.Commands = append(s.Commands, "barnabas log verify "+strings.Join(dirs, " "))
	}
	s.Commands = append(s.Commands, "barnabas kafka-server-start -daemon "+file, "until "+j.Command("health", nil)+"; do sleep 2; done")
	return s
}
