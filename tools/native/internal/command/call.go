package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/throttle"
)

// Call is one run of a command.
type Call struct {
	*cli.Context
	Ctx     context.Context  // ends at the timeout or, for a long-running command, on a signal
	Cluster *cluster.Cluster // set if the backend is the brokers
	Client  *kgo.Client      // that of Cluster
	Tree    *ZKTree          // set if the backend is ZooKeeper

	Throttles *throttle.Record // see throttleRecord in package reassign
	Warnings  warning.List     // see Validated
	OnlyReads bool             // set by a command with Alters whose options leave the cluster as it is
	// RestartTimeout gives Ctx the whole timeout again. It is nil for a long-running command.
	RestartTimeout func()
}

// Alters reports whether this call is to change something.
func (c *Call) Alters() bool {
	dryRun, canAlter := c.Value("dry-run").(bool) // the other commands lack the flag
	return canAlter && !dryRun && !c.OnlyReads
}

// Emit prints one document of a long-running command's stream.
func (c *Call) Emit(d output.Document) error {
	return output.Render(c.App.Writer, c.String("output"), d, true)
}

// Note prints a progress message to standard error.
func (c *Call) Note(format string, args ...any) {
	fmt.Fprintln(c.App.ErrWriter, strings.Map(output.VisibleLines, fmt.Sprintf(format, args...)))
}

// Values returns the values of a RepeatedFlag.
func (c *Call) Values(option string) []string { return *c.Generic(option).(*Repeated) }

// Connection is how the commands that a finding suggests connect.
func (c *Call) Connection() health.Connection {
	return documents.Connection(c.String("bootstrap-server"), c.String("command-config"))
}
