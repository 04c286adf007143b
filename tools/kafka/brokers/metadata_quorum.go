package brokers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/subcommands"
)

// The metadata quorum replaces ZooKeeper in KRaft clusters. A ZooKeeper cluster has none, which its
// brokers report.

// brokersOrControllers are the connection options of the commands that support KRaft.
var brokersOrControllers = []subcommands.Argument{
	{Name: "bootstrap-server", Value: "BOOTSTRAP_SERVER", Doc: "Brokers to connect to, as host:port, separated by commas."},
	{Name: "bootstrap-controller", Value: "BOOTSTRAP_CONTROLLER", Doc: "KRaft controllers. Not supported in ZooKeeper mode."},
	{Name: "command-config", Value: "COMMAND_CONFIG", Doc: "Properties file with client configs."},
}

var metadataQuorumCommand = subcommands.Command{
	Name: "kafka-metadata-quorum", Doc: "This tool is a stub that exits with 1. For a KRaft cluster, use Kafka's tool.",
	OneOf:     [][]string{{"bootstrap-server", "bootstrap-controller"}},
	Arguments: brokersOrControllers,
	Commands: []subcommands.Command{
		{Name: "describe", Doc: "Describe the quorum.", Arguments: []subcommands.Argument{
			{Name: "status", Doc: "Show a summary of the quorum's status."},
			{Name: "replication", Doc: "Show the replication state of each quorum member."},
			{Name: "human-readable", Doc: "With --replication: human-readable times."}}},
		{Name: "add-controller", Doc: "Add a controller.", Arguments: []subcommands.Argument{
			{Name: "dry-run", Doc: "Only print what would be done."}}},
		{Name: "remove-controller", Doc: "Remove a controller.", Arguments: []subcommands.Argument{
			{Name: "controller-id", Short: "i", Value: "CONTROLLER_ID", Number: subcommands.Integer, Required: true, Doc: "The controller's id."},
			{Name: "controller-directory-id", Short: "d", Value: "CONTROLLER_DIRECTORY_ID", Required: true, Doc: "The controller's directory id."},
			{Name: "dry-run", Doc: "Only print what would be done."}}},
	},
}

// quorumRequests are the requests of the sub-commands, under the names that errors give them.
var quorumRequests = map[string]struct {
	key  int16
	name string
}{
	"describe":          {kmsg.DescribeQuorum.Int16(), "DESCRIBE_QUORUM"},
	"add-controller":    {kmsg.AddRaftVoter.Int16(), "ADD_RAFT_VOTER"},
	"remove-controller": {kmsg.RemoveRaftVoter.Int16(), "REMOVE_RAFT_VOTER"},
}

// MetadataQuorum is kafka-metadata-quorum. It was added in 3.3, so BARNABAS_COMPAT has no effect.
func MetadataQuorum(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	call, err := metadataQuorumCommand.Parse(args)
	if err != nil {
		return helpExitCode(err, subcommands.Report(err, stdout, stderr))
	}
	err = metadataQuorum(stderr, call)
	var unsupported *cli.UnsupportedRequest
	switch {
	case err == nil:
		return 0
	case errors.As(err, &unsupported):
		text := cli.ExceptionClass(err) + ": " + err.Error()
		fmt.Fprintf(stderr, "%s\njava.util.concurrent.ExecutionException: %s\nCaused by: %s\n", text, text, text)
	default:
		fmt.Fprintln(stderr, err)
	}
	return 1
}

// helpExitCode returns the exit code for tools that exit with 0 after --help.
func helpExitCode(err error, code int) int {
	if _, ok := errors.AsType[*subcommands.HelpError](err); ok {
		return 0
	}
	return code
}

func metadataQuorum(stderr io.Writer, call *subcommands.Call) error {
	const timeout = 30 * time.Second
	if file := call.Value("command-config"); file != "" {
		if _, err := os.Stat(file); err != nil {
			return fmt.Errorf("Properties file %s does not exists!", file)
		}
	}
	if call.Has("bootstrap-controller") {
		return errNoControllers
	}
	status, replication := call.Has("status"), call.Has("replication")
	switch {
	case call.Command == "add-controller" && !call.Has("command-config"):
		return errors.New("You must supply the configuration file of the controller you are adding when using add-controller.")
	case call.Command == "remove-controller" && call.Int("controller-id") < 0:
		return fmt.Errorf("Invalid negative --controller-id: %d", call.Int("controller-id"))
	case call.Command != "describe":
	case status && replication:
		return errors.New("Only one of --status or --replication should be specified with describe sub-command")
	case status && call.Has("human-readable"):
		return errors.New("The option --human-readable is only supported along with --replication")
	case !status && !replication:
		return errors.New("One of --status or --replication must be specified with describe sub-command")
	}
	client, err := connect.Admin{Stderr: stderr}.Connect(connect.AdminClient, connect.CallArguments{Call: call})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	requested := quorumRequests[call.Command]
	served, err := cluster.Serves(ctx, client, requested.key)
	switch {
	case err != nil:
		return err
	case served:
		return errors.New("This cluster runs in KRaft mode; use the kafka-metadata-quorum of its Kafka release.")
	}
	return &cli.UnsupportedRequest{Request: requested.name}
}
