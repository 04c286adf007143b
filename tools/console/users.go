package console

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
	"unicode/utf8"

	"barnabas/textfile"
)

// Users are who may sign in, by name; nil is nobody in particular.
type Users map[string]signIn

type signIn struct {
	password [sha256.Size]byte // its hash, so that comparing takes as long for all lengths
	operator bool
}

// ReadUsers reads a file of lines name:role:password, where role is viewer or operator; # begins a comment. An empty path is no users.
func ReadUsers(path string) (Users, error) {
	if path == "" {
		return nil, nil
	}
	data, err := textfile.Users.Read(path)
	if err != nil {
		return nil, err
	}
	users := Users{}
	n := 0
	for line := range strings.Lines(string(data)) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, rest, _ := strings.Cut(line, ":")
		role, password, ok := strings.Cut(rest, ":")
		if !ok || name == "" || password == "" || role != "viewer" && role != "operator" {
			return nil, fmt.Errorf("%s, line %d: expected name:viewer:password or name:operator:password", path, n)
		}
		if !utf8.ValidString(line) { // browsers send UTF-8, so this user could never sign in
			return nil, fmt.Errorf("%s, line %d: the line is not UTF-8; save the file as UTF-8", path, n)
		}
		if _, twice := users[name]; twice {
			return nil, fmt.Errorf("%s, line %d: user %s is listed twice", path, n, textfile.Excerpt(name))
		}
		users[name] = signIn{sha256.Sum256([]byte(password)), role == "operator"}
	}
	if len(users) == 0 {
		return nil, fmt.Errorf("%s lists no users", path)
	}
	return users, nil
}

// check tells whether a password is a user's, and whether he may act.
func (u Users) check(name, password string) (acts, ok bool) {
	one, there := u[name]
	sum := sha256.Sum256([]byte(password))
	same := subtle.ConstantTimeCompare(sum[:], one.password[:]) == 1
	return one.operator, there && same
}
