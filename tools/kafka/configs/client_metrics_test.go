package configs

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/kafka/tooltest"
)

func clientMetricsTool(args []string, out, errs *bytes.Buffer) int {
	return ClientMetrics(args, nil, out, errs)
}

func TestClientMetricsUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--bootstrap-server b", "Command must include exactly one action: --alter, --delete, --describe or --list."},
		{"--list", "--bootstrap-server must be specified."},
		{"--bootstrap-server b --list --name n", `Option "[list]" can't be used with option "[name]"`},
		{"--bootstrap-server b --describe --interval 1", `Option "[describe]" can't be used with option "[interval]"`},
		{"--bootstrap-server b --alter", "One of --name or --generate-name must be specified with --alter."},
		{"--bootstrap-server b --alter --name n --generate-name", "One of --name or --generate-name must be specified with --alter."},
		{"--bootstrap-server b --delete", "A client metrics resource name must be specified with --delete."},
		{"--bogus", "bogus is not a recognized option"},
	} {
		got := tooltest.RunLine(clientMetricsTool, c.args)
		assert.Equal(t, 1, got.Code, c.args)
		assert.Equal(t, c.want, tooltest.FirstLine(got.Stderr), c.args)
		assert.Empty(t, got.Stdout, c.args)
	}
}
