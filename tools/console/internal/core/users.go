package core

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"
)

// accounts are the users that can sign in, by name.
type accounts map[string]signIn

type signIn struct {
	// digest is the SHA-256 of the password, which makes comparisons constant in time. For a hashed
	// password it is set by the first sign-in: every request carries the password, and bcrypt is
	// slow.
	digest   *atomic.Pointer[[sha256.Size]byte]
	hash     string // bcrypt; "" for a plain password
	plain    string // "" for a hashed password
	operator bool
}

var (
	bcryptStart = regexp.MustCompile(`^\$2[aby]\$\d\d\$`)
	bcryptHash  = regexp.MustCompile(`^\$2[aby]\$(0[4-9]|1[0-6])\$[./A-Za-z0-9]{53}$`)
	otherHash   = regexp.MustCompile(`^(\$(apr1|argon2id?|argon2d|[156y])\$.+\$.{20,}|\{SHA\}.{27}=)$`)
)

// newSignIn refuses a hash that it cannot check: taken as plain text, the hash would be the
// password.
func newSignIn(password string, operator bool) (signIn, error) {
	s := signIn{digest: new(atomic.Pointer[[sha256.Size]byte]), operator: operator}
	switch {
	case bcryptHash.MatchString(password):
		s.hash = password
	case bcryptStart.MatchString(password):
		return s, errors.New("the bcrypt hash is damaged, or its cost is not from 4 to 16")
	case otherHash.MatchString(password):
		return s, errors.New("only bcrypt hashes are supported; create one with barnabas console set-password")
	default:
		s.plain = password
		s.digest.Store(new(sha256.Sum256([]byte(password))))
	}
	return s, nil
}

// UserLine returns a line for the users file with the password hashed. It asks for the password
// only if the name and the role are valid.
func UserLine(name, role string, password func() (string, error)) (string, error) {
	if name == "" || name[0] == '#' || name != strings.TrimSpace(name) || strings.Contains(name, ":") || strings.ContainsFunc(name, unicode.IsControl) || !utf8.ValidString(name) {
		return "", fmt.Errorf("%.80q is not a valid user name: it must not contain ':', or begin with '#' or a space", name)
	}
	if role != "viewer" && role != "operator" {
		return "", fmt.Errorf("%.80q is not a role: expected viewer or operator", role)
	}
	plain, err := password()
	if err != nil {
		return "", err
	}
	if !utf8.ValidString(plain) {
		return "", errors.New("the password is not UTF-8, so no browser could send it")
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(plain), bcrypt.DefaultCost)
	return name + ":" + role + ":" + string(hash), err
}

// parseAccounts returns the users of a file's valid lines, and the mistakes of the others. A name's
// last valid line counts. One bad line must not keep the rest from applying, or a removed user
// would keep access. No mistake quotes its line, which may have a password.
func parseAccounts(text []byte) (users accounts, mistakes []string) {
	users = accounts{}
	n := 0
	for line := range strings.Lines(string(text)) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if name, user, err := parseAccount(line); err != nil {
			mistakes = append(mistakes, fmt.Sprintf("line %d: %v", n, err))
		} else {
			users[name] = user
		}
	}
	return users, mistakes
}

func parseAccount(line string) (name string, user signIn, err error) {
	name, rest, _ := strings.Cut(line, ":")
	role, password, _ := strings.Cut(rest, ":")
	if name == "" || password == "" || role != "viewer" && role != "operator" {
		return "", user, errors.New("expected name:viewer:password or name:operator:password")
	}
	if !utf8.ValidString(line) { // browsers send UTF-8, so this user could never sign in
		return "", user, errors.New("the line is not UTF-8; save the file as UTF-8")
	}
	user, err = newSignIn(password, role == "operator")
	return name, user, err
}

// PlainPassword returns a user's password from the text of a users file. It is "" if the file lacks the
// user, or has only a hash.
func PlainPassword(text []byte, name string) string {
	users, _ := parseAccounts(text)
	return users[name].plain
}

// hashing limits sign-in attempts to one core, which the console may share with a broker.
var hashing sync.Mutex

func matchesHash(hash, password string) bool {
	hashing.Lock()
	defer hashing.Unlock()
	return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
}

// check reports whether the password is the user's, and whether the user is an operator.
func (u accounts) check(name, password string) (acts, ok bool) {
	one, exists := u[name]
	sum := sha256.Sum256([]byte(password))
	if exists {
		if known := one.digest.Load(); known != nil && subtle.ConstantTimeCompare(sum[:], known[:]) == 1 {
			return one.operator, true
		}
	}
	if one.hash == "" {
		for _, other := range u { // a failure takes as long as for a hashed user, so it reveals no names
			if other.hash != "" {
				matchesHash(other.hash, password)
				break
			}
		}
		return false, false
	}
	if !matchesHash(one.hash, password) {
		return false, false
	}
	one.digest.Store(&sum)
	return one.operator, true
}
