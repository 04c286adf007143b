package core

import (
	"bytes"
	"fmt"
	"os"
	"sync"

	"github.com/sirupsen/logrus"

	"barnabas/config/textfile"
)

// Users are the accounts of a users file. They follow the file's changes.
type Users struct {
	path     string
	readOnce bool // the file cannot be read twice, as with a pipe

	mu         sync.Mutex
	text       []byte // that accounts and mistakes are from
	accounts   accounts
	mistakes   []string
	unreadable error  // of the last attempt to read the file
	logged     string // the last problem that was logged
}

// ReadUsers reads a file of lines name:role:password, where role is viewer or operator and password
// is plain text or a bcrypt hash; # begins a comment. An empty path gives nil: no authentication.
func ReadUsers(path string) (*Users, error) {
	if path == "" {
		return nil, nil
	}
	u := &Users{path: path}
	if err := u.read(); err != nil {
		return nil, err
	}
	if len(u.accounts) == 0 && len(u.mistakes) > 0 {
		return nil, fmt.Errorf("%s, %s", path, u.mistakes[0])
	}
	if len(u.accounts) == 0 {
		return nil, fmt.Errorf("%s lists no users", path)
	}
	info, err := os.Stat(path)
	u.readOnce = err == nil && !info.Mode().IsRegular() || path == "/dev/stdin"
	return u, nil
}

func (u *Users) read() error {
	text, err := textfile.Users.Read(u.path)
	if err != nil || bytes.Equal(text, u.text) {
		return err
	}
	u.text = text
	u.accounts, u.mistakes = parseAccounts(text)
	return nil
}

// current returns the accounts that the file has now. While it cannot be read, they are the previous
// ones.
func (u *Users) current(log *logrus.Entry) accounts {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.readOnce {
		u.unreadable = u.read()
	}
	problem := u.describeProblem()
	if problem != "" && problem != u.logged {
		log.Warn(problem)
	}
	u.logged = problem
	return u.accounts
}

// problem says what was wrong with the file when it was last read, or is "".
func (u *Users) problem() string {
	if u == nil {
		return ""
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.logged
}

func (u *Users) describeProblem() string {
	switch {
	case u.unreadable != nil:
		return fmt.Sprintf("The console keeps its previous users: %v", u.unreadable)
	case len(u.mistakes) > 0:
		return fmt.Sprintf("The console ignores lines of %s: %s", u.path, textfile.List(u.mistakes, "; "))
	}
	return ""
}
