package input

import (
	"github.com/urfave/cli/v2"

	"barnabas/tools/input/units"
	"barnabas/tools/native/internal/command"
)

// ReadRate reads bytes per second.
func ReadRate(text string) (int64, error) {
	rate, err := units.Rate(text)
	if err != nil {
		return 0, command.UsageErrorf("%v", err)
	}
	return rate, nil
}

// RateLimit reads --throttle. 0 is no limit.
func RateLimit(c *command.Call) (int64, error) {
	rate, err := Rate(c)
	return max(0, rate), err
}

// Rate returns the value of --throttle, or -1 if it is not set.
func Rate(c *command.Call) (int64, error) {
	if !c.IsSet("throttle") {
		return -1, nil
	}
	return ReadRate(c.String("throttle"))
}

// All commands spell partitions as TOPIC:0,1, a pattern of topics as --match, and a rate as --throttle.

// RateFlag is --throttle. former has the names that a release gave it.
func RateFlag(usage string, former ...string) *cli.StringFlag {
	return &cli.StringFlag{Name: "throttle", Aliases: former, Usage: usage}
}
