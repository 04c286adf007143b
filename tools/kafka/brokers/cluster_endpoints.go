package brokers

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/subcommands"
)

// listEndpointsCommand has the arguments of Kafka 4.4.
var listEndpointsCommand = subcommands.Command{
	Name: "list-endpoints", Doc: "List the brokers and their addresses.",
	OneOf: [][]string{{"bootstrap-server", "bootstrap-controller"}},
	Arguments: []subcommands.Argument{
		clusterArguments[0],
		bootstrapController,
		{Name: "command-config", Short: "c", Value: "COMMAND_CONFIG", Doc: "Properties file with client configs."},
		{Name: "config", Value: "CONFIG", Doc: "Old name of --command-config."},
		{Name: "include-fenced-brokers", Doc: "Also list fenced brokers. A stopped broker is never listed."},
	},
}

func listEndpoints(out io.Writer, client kmsg.Requestor, includeFenced bool) error {
	ctx, req := context.Background(), kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = includeFenced
	served, err := cluster.Serves(ctx, client, req.Key())
	if err != nil {
		return err
	}
	if !served {
		return errors.New("The broker does not support DescribeCluster, which Kafka 2.8 added. Use `barnabas broker list`.")
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return err
	}
	if includeFenced && resp.Version < 2 {
		return fmt.Errorf("The broker does not support --include-fenced-brokers: that needs DescribeCluster version 2, and it has version %d.", resp.Version)
	}
	hostWidth, rackWidth := 0, 0
	for _, b := range resp.Brokers {
		hostWidth = max(hostWidth, len(b.Host))
		if b.Rack != nil {
			rackWidth = max(rackWidth, len(*b.Rack))
		}
	}
	if rackWidth == 0 {
		rackWidth = 10
	}
	row := func(id any, host string, port any, rack, state, kind string) {
		fmt.Fprintf(out, "%-10v %-*s %-10v %-*s %-10s %-15s\n", id, hostWidth, host, port, rackWidth, rack, state, kind)
	}
	row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	for _, b := range resp.Brokers {
		rack, state := "null", "unfenced"
		if b.Rack != nil {
			rack = *b.Rack
		}
		if b.IsFenced {
			state = "fenced"
		}
		row(b.NodeID, b.Host, b.Port, rack, state, "broker")
	}
	return nil
}
