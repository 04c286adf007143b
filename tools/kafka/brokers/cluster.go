package brokers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/subcommands"
)

var clusterCommand = subcommands.Command{
	Name: "kafka-cluster", Doc: "The Kafka cluster tool.",
	Commands: []subcommands.Command{
		{Name: "cluster-id", Doc: "Get information about the ID of a cluster.", Arguments: clusterArguments},
		{Name: "unregister", Doc: "Unregister a broker.", Arguments: append(clusterArguments[:len(clusterArguments):len(clusterArguments)],
			subcommands.Argument{Name: "id", Short: "i", Value: "ID", Doc: "The ID of the broker to unregister."})},
	},
}

var clusterArguments = []subcommands.Argument{
	{Name: "bootstrap-server", Short: "b", Value: "BOOTSTRAP_SERVER", Doc: "Brokers to connect to, as host:port, separated by commas."},
	{Name: "config", Short: "c", Value: "CONFIG", Doc: "Properties file with client configs."},
}

var bootstrapController = subcommands.Argument{Name: "bootstrap-controller", Short: "C", Value: "BOOTSTRAP_CONTROLLER",
	Doc: "KRaft controllers. Not supported in ZooKeeper mode."}

// errNoControllers refuses --bootstrap-controller.
var errNoControllers = errors.New("This cluster runs in ZooKeeper mode and has no KRaft controllers. Please specify --bootstrap-server.")

// clusterCommand39 is the command as of 3.9.1, which takes either brokers or KRaft controllers.
func clusterCommand39() subcommands.Command {
	command := clusterCommand
	command.Commands = slices.Clone(command.Commands)
	for i := range command.Commands {
		sub := &command.Commands[i]
		sub.OneOf = [][]string{{"bootstrap-server", "bootstrap-controller"}}
		sub.Arguments = slices.Insert(slices.Clone(sub.Arguments), 1, bootstrapController)
	}
	return command
}

// Cluster is kafka-cluster.
func Cluster(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	command := clusterCommand
	if cli.Compat39() {
		command = clusterCommand39()
	}
	// Kafka 2.8 and 3.9 lack list-endpoints, so the error for an unknown command does not name it.
	if len(args) > 0 && slices.Contains([]string{listEndpointsCommand.Name, "-h", "--help"}, args[0]) {
		command.Commands = append(slices.Clip(command.Commands), listEndpointsCommand)
	}
	call, err := command.Parse(args)
	if err != nil {
		return subcommands.Report(err, stdout, stderr)
	}
	file := "config"
	if call.Has("command-config") {
		if call.Has("config") {
			fmt.Fprintln(stderr, "--config and --command-config cannot be specified together.")
			return 1
		}
		file = "command-config"
	}
	props, err := connect.Options{Servers: []string{"bootstrap-server"}, File: file, Single: ""}.Properties(connect.CallArguments{Call: call})
	if err != nil {
		fmt.Fprintln(stderr, err)
		return 1
	}
	if call.Has("bootstrap-controller") {
		fmt.Fprintln(stderr, errNoControllers)
		return 1
	}
	if props["bootstrap.servers"] == "" {
		fmt.Fprintln(stderr, "Please specify --bootstrap-server.")
		return 1
	}
	if call.Command == "unregister" {
		// A broker's registration is an ephemeral znode; only KRaft clusters can unregister a
		// broker.
		fmt.Fprintln(stdout, "The target cluster does not support the broker unregistration API.")
		if cli.Lenient() {
			return 0
		}
		return 1
	}
	client, err := connect.Admin{Stderr: stderr}.ConnectWith(props)
	if err != nil {
		fmt.Fprintln(stderr, err)
		return 1
	}
	defer client.Close()
	if call.Command == listEndpointsCommand.Name {
		if err := listEndpoints(stdout, client, call.Has("include-fenced-brokers")); err != nil {
			fmt.Fprintln(stderr, err)
			return 1
		}
		return 0
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(context.Background(), client)
	switch {
	case errors.Is(err, kerr.UnsupportedVersion), err == nil && resp.ClusterID == nil:
		fmt.Fprintln(stdout, "No cluster ID found. The Kafka version is probably too old.")
	case err != nil:
		fmt.Fprintf(stderr, "Exception in thread \"main\" %s", cli.StackTrace(err))
		return 1
	default:
		fmt.Fprintf(stdout, "Cluster ID: %s\n", *resp.ClusterID)
	}
	return 0
}
