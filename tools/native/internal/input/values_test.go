package input

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"

	"barnabas/tools/native/internal/command"
)

func TestATimeWithoutAZoneChangesNothingOutsideUTC(t *testing.T) {
	tokyo := time.Date(2026, 1, 31, 12, 0, 0, 0, time.FixedZone("JST", 9*3600))
	check := func(dryRun *bool, text string, now time.Time) (notes string, err error) {
		var out strings.Builder
		flags := flag.NewFlagSet("", flag.ContinueOnError)
		if dryRun != nil {
			flags.Bool("dry-run", *dryRun, "")
		}
		err = CheckZone(&command.Call{Context: cli.NewContext(&cli.App{ErrWriter: &out}, flags, nil)}, "at", text, now)
		return out.String(), err
	}
	_, err := check(new(false), "2026-01-31 09:00", tokyo)
	assert.ErrorContains(t, err, "For UTC, write 2026-01-31T09:00:00Z; for local time, write 2026-01-31T09:00:00+09:00")
	for _, dryRun := range []*bool{new(true), nil} {
		notes, err := check(dryRun, "2026-01-31 09:00", tokyo)
		require.NoError(t, err)
		assert.Contains(t, notes, "--at is read as UTC")
	}
	for text, now := range map[string]time.Time{"2026-01-31 09:00": tokyo.UTC(), "2026-01-31 09:00Z": tokyo, "3h": tokyo, "oldest": tokyo, "1500": tokyo} {
		notes, err := check(new(false), text, now)
		require.NoError(t, err, text)
		assert.Empty(t, notes, text)
	}
}
