package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/app/demo"
	"barnabas/app/faultcontrol"
	"barnabas/internal/base/phrase"
	"barnabas/tools/documents"
	"barnabas/tools/input/quickstartfile"
)

// readyDocument is the line of --output json.
type readyDocument struct {
	Version   int           `json:"version"`
	Bootstrap string        `json:"bootstrap_servers"`
	Brokers   []readyBroker `json:"brokers"`
	ZooKeeper string        `json:"zookeeper"`
	Data      string        `json:"data"`
	Console   string        `json:"console,omitempty"`
	Control   string        `json:"control,omitempty"`
	Warning   string        `json:"warning,omitempty"` // why partitions are offline or below min.insync.replicas

	ConsolePassword string `json:"console_password,omitempty"` // of the user admin
}

type readyBroker struct {
	ID      int    `json:"id"`
	Address string `json:"address"`
	PID     int    `json:"pid,omitempty"` // if the broker has its own process
}

// announce reports that the cluster has started. problem says which partitions cannot be used, or is "".
func (q quickstart) announce(children map[int]*child, problem string) {
	defer q.notifySystemd()
	d := readyDocument{Version: documents.Version, Bootstrap: strings.Join(q.addresses(), ","), ZooKeeper: q.zkAddr,
		Data: q.data, Console: q.consoleURL(), Control: q.control, Warning: problem, ConsolePassword: q.consoleLogin.password}
	for _, id := range slices.Sorted(maps.Keys(q.addrs)) {
		b := readyBroker{ID: id, Address: q.addrs[id]}
		if c := children[id]; c != nil {
			b.PID = c.cmd.Process.Pid
		}
		d.Brokers = append(d.Brokers, b)
	}
	if q.readyLine != nil {
		if problem != "" {
			q.log.Warnf("The brokers have started, but %s", problem)
		}
		fmt.Fprint(os.Stderr, q.unaskedNote())
		_ = json.NewEncoder(q.readyLine).Encode(d) // a server outlives the reader of its output
		return
	}
	fmt.Print(q.banner(problem))
	for _, b := range d.Brokers {
		if b.PID != 0 {
			fmt.Printf("  broker %d is process %d\n", b.ID, b.PID)
		}
	}
}

func (q quickstart) consoleURL() string {
	if q.layout.ConsolePort == 0 {
		return ""
	}
	return "http://" + loopback(q.layout.ConsolePort) + "/"
}

// clientConfigInHints is the file that the user of a quickstart with TLS or SASL is asked to write.
const clientConfigInHints = "client.properties"

func (q quickstart) banner(problem string) string {
	var b strings.Builder
	b.WriteString("Barnabas is running.")
	if problem != "" {
		fmt.Fprintf(&b, " However, %s", problem)
	}
	fmt.Fprintf(&b, "\n\n  ZooKeeper (embedded)  %s\n", q.zkAddr)
	fate := "kept"
	for _, id := range q.layout.ids() {
		dir := brokerDir(q.data, id)
		if q.temporary {
			dir, fate = q.data, "removed"
		}
		fmt.Fprintf(&b, "  broker %-14d %s   data in %s\n", id, q.addrs[id], dir)
	}
	if url := q.consoleURL(); url != "" {
		fmt.Fprintf(&b, "  web console           %s\n", url)
	}
	if password := q.consoleLogin.password; password != "" {
		fmt.Fprintf(&b, "  console sign-in       user %s, password %s\n", consoleUser, password)
	} else if file := q.consoleLogin.file; file != "" {
		fmt.Fprintf(&b, "  console sign-in       the users in %s\n", file)
	}
	if len(q.layout.Overrides) > 0 { // without the values, which may be passwords
		fmt.Fprintf(&b, "  overrides             %s\n", strings.Join(slices.Sorted(maps.Keys(q.layout.Overrides)), ", "))
	}
	if q.tiered {
		fmt.Fprintf(&b, "  remote store          %s   for topics with remote.storage.enable=true\n", q.remoteStore())
	}
	if q.demo {
		fmt.Fprintf(&b, "  demo                  writes to topic %s, which groups %s and %s read\n", demo.Topic, demo.SteadyGroup, demo.LaggingGroup)
	}
	if q.faults {
		fmt.Fprintf(&b, "  faults                export BARNABAS_CONTROL=%s\n", q.control)
	}
	if note := q.unaskedNote(); note != "" {
		b.WriteString("\n" + note)
	}
	if q.secured {
		fmt.Fprintf(&b, "\nThe brokers need TLS or SASL. Write the clients' configs for that to %s, and run:\n\n  export BARNABAS_COMMAND_CONFIG=\"$PWD/%[1]s\"\n", clientConfigInHints)
	}
	if variables := q.exports(); len(variables) > 0 {
		fmt.Fprintf(&b, "\nCommands such as doctor use the default ports. To point them at this cluster:\n\n  export %s\n", strings.Join(variables, " "))
	}
	fmt.Fprintf(&b, "\nTopic defaults: replication factor %s, min.insync.replicas %s. Try next:\n\n",
		q.brokerConfig(1)["default.replication.factor"], q.brokerConfig(1)["min.insync.replicas"])
	for _, line := range q.firstCommands() {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	if !q.temporary && q.brokers > 1 {
		fmt.Fprintf(&b, "  %s\n", q.hint(faultcontrol.CrashBroker, 1))
	}
	fmt.Fprintf(&b, "\nCtrl-C stops it; the data is %s.\n", fate)
	return b.String()
}

// firstCommands returns the command lines that show the first records.
func (q quickstart) firstCommands() []string {
	if q.demo {
		return []string{q.nativeHint("consume " + demo.Topic + " --tail 5"), q.nativeHint("group describe " + demo.LaggingGroup)}
	}
	program, server := programInHints(), q.addrs[1]
	connect := func(configOption string) string {
		if q.secured {
			return fmt.Sprintf("--bootstrap-server %s %s %s", server, configOption, clientConfigInHints)
		}
		return "--bootstrap-server " + server
	}
	return []string{
		fmt.Sprintf("%s kafka-topics %s --create --topic hello", program, connect("--command-config")),
		fmt.Sprintf("echo world | %s kafka-console-producer %s --topic hello", program, connect("--producer.config")),
		fmt.Sprintf("%s kafka-console-consumer %s --topic hello --partition 0 --offset earliest", program, connect("--consumer.config")),
	}
}

// unaskedNote says why more brokers run than --brokers asks for, or is "".
func (q quickstart) unaskedNote() string {
	if len(q.unasked) == 0 {
		return ""
	}
	last := slices.Max(q.unasked)
	return fmt.Sprintf("%d brokers run despite --brokers %d, because these have data: %s.\n"+
		"To remove one, run '%s', press Ctrl-C, and delete %s.\n",
		q.brokers, q.brokers-len(q.unasked), phrase.Join(q.unasked, ", "), q.nativeHint(fmt.Sprint("broker drain --wait ", last)), brokerDir(q.data, last))
}

// isDefault reports whether commands without an address reach this cluster.
func (q quickstart) isDefault() bool {
	return slices.Contains(q.addresses(), quickstartfile.DefaultServer)
}

// exports returns the variables that commands need to reach this cluster.
func (q quickstart) exports() (variables []string) {
	if !q.isDefault() {
		variables = append(variables, "BARNABAS_BOOTSTRAP="+strings.Join(q.addresses(), ","))
	}
	if q.zkAddr != loopback(defaultZooKeeperPort) {
		variables = append(variables, "BARNABAS_ZOOKEEPER="+q.zkAddr)
	}
	return variables
}

// nativeHint returns the command line of a native command for this cluster.
func (q quickstart) nativeHint(command string) string {
	if q.isDefault() {
		return programInHints() + " " + command
	}
	return fmt.Sprintf("BARNABAS_BOOTSTRAP=%s %s %s", strings.Join(q.addresses(), ","), programInHints(), command)
}

// hint returns the command line of a subcommand for one of this quickstart's brokers.
func (q quickstart) hint(action string, id int) string {
	line := fmt.Sprintf("%s quickstart %s %d", programInHints(), action, id)
	data := q.data
	// In another directory, a relative path or none may lead to the quickstart at the default address.
	if absolute, err := filepath.Abs(data); err == nil && !q.isDefault() {
		data = absolute
	}
	if data == quickstartfile.DefaultData {
		return line
	}
	return line + " --data " + shellWord(data)
}

func shellWord(text string) string {
	if plainShellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
