package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/tools/console"
)

// historyConfig reads the console's --history-* flags.
func historyConfig(c *cli.Context) (console.HistoryConfig, error) {
	h := console.HistoryConfig{Interval: c.Duration("history-interval"), MaxBytes: c.Int64("history-max-bytes")}
	text := c.String("history-retention")
	var err error
	if number, inDays := strings.CutSuffix(text, "d"); inDays {
		var days uint64
		days, err = strconv.ParseUint(number, 10, 16)
		h.Retention = time.Duration(days) * 24 * time.Hour
	} else {
		h.Retention, err = time.ParseDuration(text)
	}
	if err != nil {
		return h, fmt.Errorf("--history-retention: %q is not a duration such as 14d or 36h", text)
	}
	if h.Interval == 0 || h.Retention == 0 || h.MaxBytes == 0 {
		return h, errors.New("--history-interval, --history-retention and --history-max-bytes must not be 0")
	}
	return h, h.Check()
}
