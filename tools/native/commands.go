package native

import (
	"github.com/urfave/cli/v2"

	"barnabas/tools/native/internal/apply"
	"barnabas/tools/native/internal/backup"
	"barnabas/tools/native/internal/broker"
	"barnabas/tools/native/internal/client"
	"barnabas/tools/native/internal/config"
	"barnabas/tools/native/internal/disk"
	"barnabas/tools/native/internal/elect"
	"barnabas/tools/native/internal/group"
	"barnabas/tools/native/internal/health"
	"barnabas/tools/native/internal/log"
	migratecommand "barnabas/tools/native/internal/migrate"
	"barnabas/tools/native/internal/mirror"
	"barnabas/tools/native/internal/reassign"
	"barnabas/tools/native/internal/records"
	recovercommand "barnabas/tools/native/internal/recover"
	"barnabas/tools/native/internal/security"
	"barnabas/tools/native/internal/top"
	"barnabas/tools/native/internal/topic"
	"barnabas/tools/native/internal/zk"
	"barnabas/tools/workflow/backups"
	"barnabas/tools/workflow/migrate"
	"barnabas/tools/workflow/recovery"
)

// Commands returns the native top-level commands. See also BrokerCommands.
func Commands() []*cli.Command {
	return []*cli.Command{
		topic.Command(), group.Command(), client.Command(),
		reassign.PlanCommand(), reassign.Command(), records.ConsumeCommand(), records.ProduceCommand(), config.Command(), elect.Command(),
		security.ACLCommand(), security.QuotaCommand(), security.UserCommand(),
		apply.ExportCommand(), apply.DiffCommand(), apply.Command(),
		disk.Command(), top.Command(), health.Command(), health.DoctorCommand(),
		mirror.Command(), zk.Command(), log.Command(), disk.UnreferencedCommand(), contextCommand(), completionCommand(),
	}
}

// BrokerCommands returns the native subcommands of `barnabas broker`.
func BrokerCommands() []*cli.Command { return broker.Commands() }

// BackupCommand returns `barnabas backup`.
func BackupCommand(writer backups.Writer) *cli.Command { return backup.Command(writer) }

// MigrateCommand is `barnabas migrate`. The tools may not import the broker's packages, so the
// caller passes in the validations of a broker's start.
func MigrateCommand(check migrate.Preflight) *cli.Command { return migratecommand.Command(check) }

// RecoverCommand returns `barnabas recover`.
func RecoverCommand(tiering recovery.Tiering) *cli.Command { return recovercommand.Command(tiering) }
