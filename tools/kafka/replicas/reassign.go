package replicas

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

var reassignOptions = []options.Option{
	{Name: "additional", Doc: "With --execute: start even if other reassignments are active. With the same file again, changes the throttle."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: Server(s) to use for bootstrapping",
		Doc: "Brokers to connect to, as host:port, separated by commas."},
	{Name: "broker-list", Arity: options.One, Value: "String: brokerlist",
		Doc: "With --generate: the ids of the brokers that are to hold the topics, as 0,1,2."},
	{Name: "cancel", Doc: "Cancel the active reassignments of the partitions in the file."},
	{Name: "command-config", Arity: options.One, Value: "String: Admin client property file", Doc: "Properties file with client configs."},
	{Name: "disable-rack-aware", Doc: "With --generate: disable rack-aware assignment."},
	{Name: "disallow-replication-factor-change", Doc: "With --execute: refuse a file that changes a partition's replication factor."},
	{Name: "execute", Doc: "Start the reassignment in --reassignment-json-file."},
	{Name: "generate", Doc: "Propose a reassignment of the topics in --topics-to-move-json-file to the brokers in --broker-list. Nothing is changed."},
	{Name: "help", Doc: "Print this text."},
	{Name: "list", Doc: "List the active reassignments."},
	{Name: "preserve-throttles", Doc: "With --verify and --cancel: leave throttles as they are."},
	{Name: "reassignment-json-file", Arity: options.One, Value: "String: manual assignment json file path",
		Doc: `Where replicas are to be: {"partitions": [{"topic": "foo", "partition": 1, "replicas": [1,2,3], "log_dirs": ["dir1","dir2","dir3"]}], "version": 1}. log_dirs may be left out; "any" leaves the directory to the broker.`},
	{Name: "replica-alter-log-dirs-throttle", Arity: options.One, Value: "Long: replicaAlterLogDirsThrottle",
		Doc: "With --execute: throttle for moves between a broker's log directories, in bytes per second. (default: -1, none)"},
	{Name: "strategy", Arity: options.One, Value: "String: least|kafka", Doc: "With --generate: least (the default) " +
		"balances the whole cluster and copies few bytes; kafka reassigns all of them, as Kafka's tool does."},
	{Name: "throttle", Arity: options.One, Value: "Long: throttle",
		Doc: "With --execute: throttle for replication between brokers, in bytes per second. (default: -1, none)"},
	{Name: "timeout", Arity: options.One, Value: "Long: timeout", Doc: "Milliseconds to wait for moves between log directories to start. (default: 10000)"},
	{Name: "topics-to-move-json-file", Arity: options.One, Value: "String: topics to reassign json file path",
		Doc: `The topics for --generate: {"topics": [{"topic": "foo"},{"topic": "foo1"}], "version": 1}.`},
	{Name: "verify", Doc: "Show the status of the reassignment in the file, and remove throttles once no reassignment is active."},
	{Name: "version", Doc: "Print the version."},
	{Name: "wait", Doc: "With --execute and --verify: wait until the reassignment completes, showing progress on standard error, then remove throttles. Exits with 1 if the plan was not carried out."},
	{Name: "zookeeper", Arity: options.One, Value: "String: urls", Doc: "Deprecated: work on ZooKeeper directly, as host:port[,host:port...][/chroot]."},
}

// reassignActions are the actions, with their required options and the others that they permit
// besides the connection options.
var reassignActions = []struct {
	name        string
	needs, also []string
}{
	{"generate", []string{"topics-to-move-json-file", "broker-list"}, []string{"disable-rack-aware", "strategy", "zookeeper"}},
	{"execute", []string{"reassignment-json-file"}, []string{"additional", "throttle",
		"replica-alter-log-dirs-throttle", "disallow-replication-factor-change", "timeout", "wait", "zookeeper"}},
	{"verify", []string{"reassignment-json-file"}, []string{"preserve-throttles", "wait", "zookeeper"}},
	{"cancel", []string{"reassignment-json-file"}, []string{"preserve-throttles", "timeout"}},
	{"list", nil, nil},
}

// Run is kafka-reassign-partitions.
func Run(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	known := reassignOptions
	if cli.Compat39() {
		known = slices.DeleteFunc(slices.Clone(known), func(o options.Option) bool { return o.Name == "zookeeper" })
	}
	cmd := cli.Command{Class: "kafka.admin.ReassignPartitionsCommand$",
		Intro:   "This tool helps to move topic partitions between replicas.",
		Options: known, OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	action, reason := reassignAction(set)
	if reason != "" {
		return cmd.Usage(reason)
	}
	if !set.Has("bootstrap-server") {
		for _, option := range []string{"additional", "command-config", "replica-alter-log-dirs-throttle", "timeout"} {
			if set.Has(option) {
				fmt.Fprintf(stderr, "Exception in thread \"main\" java.lang.RuntimeException: "+
					"You must specify --bootstrap-server when using \"[%s]\"\n", option)
				return 1
			}
		}
	}
	err := reassign(cmd, set, action)
	var short *cli.BareError
	switch {
	case err == nil, errors.Is(err, cli.ErrIncomplete) && !cli.Strict():
		return 0
	case errors.Is(err, cli.ErrIncomplete), errors.Is(err, cli.ErrFailed):
	case errors.As(err, &short):
		fmt.Fprintln(stdout, short.Text)
	case cli.FromBroker(err):
		fmt.Fprintf(stdout, "Error: %s: %s\n%s\n", cli.ExceptionClass(err), err, cli.StackTrace(err))
	default:
		fmt.Fprintf(stdout, "Error: %s\n%s\n", err, cli.StackTrace(err))
	}
	return 1
}

// reassignAction returns the action, or why the arguments are invalid.
func reassignAction(set *options.Set) (action, reason string) {
	var names []string
	for _, a := range reassignActions {
		names = append(names, "--"+a.name)
		if set.Has(a.name) {
			if action != "" {
				action = "several"
				continue
			}
			action = a.name
		}
	}
	at := slices.IndexFunc(reassignActions, func(a struct {
		name        string
		needs, also []string
	}) bool {
		return a.name == action
	})
	switch {
	case at < 0:
		return "", "Command must include exactly one action: " + strings.Join(names, ", ")
	case !set.Has("zookeeper") && !set.Has("bootstrap-server"):
		return "", "Please specify --bootstrap-server"
	}
	a := reassignActions[at]
	for _, needed := range a.needs {
		if !set.Has(needed) {
			return "", cli.MissingOption(needed)
		}
	}
	for _, option := range set.Names() {
		if option != action && option != "bootstrap-server" && option != "command-config" &&
			!slices.Contains(a.needs, option) && !slices.Contains(a.also, option) {
			return "", fmt.Sprintf("Option \"[%s]\" can't be used with action \"[%s]\"", option, action)
		}
	}
	return action, ""
}

func reassign(cmd cli.Command, set *options.Set, action string) (err error) {
	svc, err := openReassignment(cmd, set)
	if err != nil {
		return err
	}
	defer func() { err = svc.finish(err) }()
	r := reassigner{cmd, svc}
	switch action {
	case "generate":
		return r.generate(set)
	case "execute":
		return r.execute(set)
	case "verify":
		return r.verify(set)
	case "cancel":
		return r.cancel(set)
	}
	return r.list()
}

func openReassignment(cmd cli.Command, set *options.Set) (service, error) {
	if set.Has("bootstrap-server") {
		if set.Has("zookeeper") {
			fmt.Fprintln(cmd.Stdout, "Warning: ignoring deprecated --zookeeper option because --bootstrap-server "+
				"was specified.  The --zookeeper option will be removed in a future version of Kafka.")
		}
		client, err := connect.Admin{Stderr: cmd.Stderr}.Connect(connect.AdminClient, set)
		if err != nil {
			return nil, err
		}
		return &byBroker{cmd, client}, nil
	}
	fmt.Fprintln(cmd.Stdout, "Warning: --zookeeper is deprecated, and will be removed in a future version of Kafka.")
	servers, err := set.Value("zookeeper")
	if err != nil {
		return nil, err
	}
	zk, err := connect.ZooKeeper(servers, "", "")
	if err != nil {
		return nil, err
	}
	return &ByZooKeeper{zk}, nil
}
