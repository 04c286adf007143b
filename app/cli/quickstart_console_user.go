package cli

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"barnabas/config"
	"barnabas/tools/console"
)

const (
	consoleUsers = "barnabas.console.users"
	consoleUser  = "admin"
)

// consoleLogin is the user that a quickstart gives its console. The zero value is none. The
// password is "" once its owner has replaced it by a hash.
type consoleLogin struct{ file, password string }

// addConsoleUser gives the console a user if it logs in to the brokers, and would otherwise hide the
// records. The user stays the same from run to run.
func (q *quickstart) addConsoleUser() error {
	values, err := config.New(q.consoleBrokerConfig())
	if err != nil || !values.BrokersLogIn() || values.String(consoleListener) == "" ||
		values.String(consoleUsers) != "" || values.String("barnabas.console.proxy.user.header") != "" {
		return err
	}
	file := filepath.Join(q.data, "console-users")
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		text = []byte(consoleUser + ":operator:" + rand.Text() + "\n")
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot create the console's user: %w", err)
	}
	q.consoleLogin = consoleLogin{file, console.PlainPassword(text, consoleUser)}
	return nil
}
