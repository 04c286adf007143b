package cli

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"barnabas/tools/console"
	"barnabas/tools/input/units"
)

// historyConfig reads the console's --history-* flags.
func historyConfig(c *cli.Context) (console.HistoryConfig, error) {
	h := console.HistoryConfig{Interval: c.Duration("history-interval"), MaxBytes: c.Int64("history-max-bytes")}
	var err error
	if h.Retention, err = units.Duration(c.String("history-retention")); err != nil {
		return h, fmt.Errorf("--history-retention: %w", err)
	}
	if h.Interval == 0 || h.Retention == 0 || h.MaxBytes == 0 {
		return h, errors.New("--history-interval, --history-retention and --history-max-bytes must not be 0")
	}
	return h, h.Check()
}
