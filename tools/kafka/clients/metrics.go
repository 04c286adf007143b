package clients

import (
	"fmt"

	"barnabas/tools/kafka/cli"
)

// metric is a client metric under its Java name: group and metric, separated by a colon.
type metric struct {
	name  string
	value float64
}

// printMetrics prints the table of --print-metrics.
func printMetrics(cmd cli.Command, client string, metrics []metric) {
	width := 0
	names := make([]string, len(metrics))
	for i, m := range metrics {
		names[i] = fmt.Sprintf("%s:{client-id=%s}", m.name, client)
		width = max(width, len(names[i]))
	}
	fmt.Fprintf(cmd.Stdout, "\n%-*s   %s\n", width, "Metric Name", "Value")
	for i, m := range metrics {
		fmt.Fprintf(cmd.Stdout, "%-*s : %.3f\n", width, names[i], m.value)
	}
}
