package cli

import (
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"
)

// Commands lists the visible commands, from which a release's links and man pages are made.
func Commands() []*cli.Command { return newApp("").VisibleCommands() }

// IsKafkaTool tells whether a link with the command's name, with or without .sh, runs the command.
func IsKafkaTool(c *cli.Command) bool { return c.Category == kafkaCategory }

var plainShellWord = regexp.MustCompile(`^[\w./+-]+$`)

// programInHints is what runs this binary from a shell in any directory: its name if PATH leads to
// it, or else its path.
func programInHints() string {
	self, err := os.Executable()
	if err != nil {
		return "barnabas"
	}
	if onPath, err := exec.LookPath("barnabas"); err == nil {
		a, _ := os.Stat(onPath)
		b, _ := os.Stat(self)
		if os.SameFile(a, b) {
			return "barnabas"
		}
	}
	if plainShellWord.MatchString(self) {
		return self
	}
	return "'" + strings.ReplaceAll(self, "'", `'\''`) + "'"
}
