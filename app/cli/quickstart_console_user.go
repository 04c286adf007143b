package cli

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"barnabas/config"
)

const (
	consoleUsers = "barnabas.console.users"
	consoleUser  = "admin"
)

// consoleLogin is the user that a quickstart gives its console. The zero value is none.
type consoleLogin struct{ file, password string }

// addConsoleUser gives the console a user if it logs in to the brokers, and would otherwise hide the
// records. The user stays the same from run to run.
func (q *quickstart) addConsoleUser() error {
	values, err := config.New(q.consoleBrokerConfig())
	if err != nil || !values.BrokersLogIn() || values.String(consoleListener) == "" ||
		values.String(consoleUsers) != "" || values.String("barnabas.console.proxy.user.header") != "" {
		return err
	}
	const prefix = consoleUser + ":operator:"
	file := filepath.Join(q.data, "console-users")
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		text = []byte(prefix + rand.Text() + "\n")
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot create the console's user: %w", err)
	}
	q.consoleLogin.file = file
	for line := range strings.Lines(string(text)) {
		if password, found := strings.CutPrefix(strings.TrimSpace(line), prefix); found {
			q.consoleLogin.password = password
		}
	}
	return nil
}
