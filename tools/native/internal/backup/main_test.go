package backup

import (
	"testing"

	"github.com/urfave/cli/v2"

	"barnabas/app/backupwriter"
	"barnabas/tools/native/internal/commandtest"
)

var program = commandtest.Of(func() *cli.Command { return Command(backupwriter.Writer{}) })

func TestMain(m *testing.M) { commandtest.Main(m) }
