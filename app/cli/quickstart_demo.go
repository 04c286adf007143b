package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"barnabas/app/demo"
	"barnabas/app/faultcontrol"
	"barnabas/app/localcluster"
)

const (
	demoBrokers = 3 // of a new cluster; acks=all then survives the crash of one
	// demoSampleMs is the console's interval between samples. The default gives two in the first minute.
	demoSampleMs = "2000"
)

// checkDemo refuses the options with which the demo cannot run.
func (q quickstart) checkDemo() error {
	switch {
	case !q.demo:
	case q.secured:
		return errors.New("--demo cannot be combined with overrides that turn on TLS or SASL, since its clients have no credentials; " +
			"leave them out, use --forget-override for those of an earlier run, or choose another --data")
	case slices.ContainsFunc(q.topics, func(t localcluster.Topic) bool { return t.Name == demo.Topic }):
		return fmt.Errorf("--topic %s: the demo creates a topic of this name; choose another", demo.Topic)
	}
	return nil
}

// demoClients are the clients of --demo. Their methods do nothing without that option.
type demoClients struct{ running *demo.Demo }

func (c *demoClients) start(ctx context.Context, q quickstart) (err error) {
	if !q.demo {
		return nil
	}
	if c.running, err = demo.Start(ctx, q.addresses(), q.data, q.log); err != nil {
		return fmt.Errorf("--demo: %w", err)
	}
	return nil
}

func (c *demoClients) close() {
	if c.running != nil {
		c.running.Close()
	}
}

// reportingCrashes adds the demo's measurements to the result of crash-broker. handle must not
// return before start has.
func (c *demoClients) reportingCrashes(handle faultcontrol.Handler) faultcontrol.Handler {
	return func(ctx context.Context, req faultcontrol.Request) (faultcontrol.Result, error) {
		began := time.Now()
		result, err := handle(ctx, req)
		if err != nil || req.Action != faultcontrol.CrashBroker || c.running == nil {
			return result, err
		}
		report := c.running.ReportCrash(ctx, began)
		fmt.Fprintln(os.Stderr, report)
		result.Note = strings.TrimSpace(result.Note + "\n" + report)
		return result, nil
	}
}
