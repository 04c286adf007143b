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
	path string // "" if the file cannot be read twice, as with a pipe

	mu       sync.Mutex
	text     []byte // that accounts is from
	accounts accounts
	failing  bool // the last attempt to read the file has failed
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
	if len(u.accounts) == 0 {
		return nil, fmt.Errorf("%s lists no users", path)
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() || path == "/dev/stdin" {
		u.path = ""
	}
	return u, nil
}

func (u *Users) read() error {
	text, err := textfile.Users.Read(u.path)
	if err != nil || bytes.Equal(text, u.text) {
		return err
	}
	parsed, err := parseAccounts(u.path, text)
	if err == nil {
		u.text, u.accounts = text, parsed
	}
	return err
}

// current returns the accounts that the file has now. While it cannot be read, or has a mistake, they
// are the previous ones.
func (u *Users) current(log *logrus.Entry) accounts {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.path == "" {
		return u.accounts
	}
	err := u.read()
	if err != nil && !u.failing {
		log.Warnf("The console keeps its previous users: %v", err)
	}
	u.failing = err != nil
	return u.accounts
}
