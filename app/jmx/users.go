package jmx

import (
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"os"
	"regexp"
	"strings"

	"barnabas/config/textfile"
)

// userFiles are the paths of Java's password and access files. Each login reads them, so a change
// needs no restart.
type userFiles struct{ passwords, access string }

// password is the digest of a salt and a password.
type password struct {
	algorithm    func() hash.Hash
	salt, digest []byte
}

const defaultAlgorithm = "SHA3-512"

var algorithms = map[string]func() hash.Hash{
	"SHA-256": sha256.New, "SHA-384": sha512.New384, "SHA-512": sha512.New,
	"SHA3-256": func() hash.Hash { return sha3.New256() },
	"SHA3-384": func() hash.Hash { return sha3.New384() },
	"SHA3-512": func() hash.Hash { return sha3.New512() },
}

func (p password) digestOf(text string) []byte {
	h := p.algorithm()
	h.Write(p.salt)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func (f userFiles) authenticate(user, given string) error {
	passwords, access, err := f.read()
	if err != nil {
		return err
	}
	p, known := passwords[user]
	if !known || subtle.ConstantTimeCompare(p.digestOf(given), p.digest) != 1 {
		return errors.New("invalid user name or password")
	}
	if access[user] == "" {
		return fmt.Errorf("the user is not in %s", f.access)
	}
	return nil
}

func (f userFiles) read() (passwords map[string]password, access map[string]string, err error) {
	if passwords, err = readPasswords(f.passwords); err != nil {
		return nil, nil, fmt.Errorf("-D%spassword.file: %w", prefix, err)
	}
	if access, err = readAccess(f.access); err != nil {
		return nil, nil, fmt.Errorf("-D%saccess.file: %w", prefix, err)
	}
	return passwords, access, nil
}

// checkPrivate refuses a file with secrets that other users may read or write, as Java does.
func checkPrivate(path string) error {
	info, err := os.Stat(path)
	if err == nil && info.Mode().Perm()&0o066 != 0 {
		return fmt.Errorf("%s is accessible to other users; run chmod 600 on it", path)
	}
	return err
}

// assignment is USER=PASSWORD, which Java 8 accepts because it reads the file as properties.
var assignment = regexp.MustCompile(`^([^\s=:]+)(?:[=:]|\s+[=:]\s)\s*(\S+)$`)

// readPasswords reads lines of USER PASSWORD, or of USER SALT HASH [ALGORITHM], into which Java 10
// and later rewrite the former. The last line of a user counts.
func readPasswords(path string) (map[string]password, error) {
	if err := checkPrivate(path); err != nil {
		return nil, err
	}
	text, err := textfile.Users.Read(path)
	if err != nil {
		return nil, err
	}
	passwords := map[string]password{}
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		words := strings.Fields(line)
		if m := assignment.FindStringSubmatch(line); m != nil {
			words = m[1:]
		}
		if passwords[words[0]], err = parsePassword(words[1:]); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, i+1, err)
		}
	}
	if len(passwords) == 0 {
		return nil, fmt.Errorf("%s has no user", path)
	}
	return passwords, nil
}

// parsePassword never quotes its input in an error.
func parsePassword(words []string) (password, error) {
	p := password{algorithm: algorithms[defaultAlgorithm]}
	errSyntax := errors.New("expected USER PASSWORD, or USER SALT HASH [ALGORITHM] with salt and hash in base64")
	if len(words) == 1 {
		p.digest = p.digestOf(words[0])
		return p, nil
	}
	if len(words) != 2 && len(words) != 3 {
		return p, errSyntax
	}
	var saltErr, hashErr error
	p.salt, saltErr = base64.StdEncoding.DecodeString(words[0])
	p.digest, hashErr = base64.StdEncoding.DecodeString(words[1])
	if saltErr != nil || hashErr != nil {
		return p, errSyntax
	}
	if len(words) == 3 {
		if p.algorithm = algorithms[strings.ToUpper(words[2])]; p.algorithm == nil {
			return p, errors.New("the algorithm is not SHA-256, SHA-384, SHA-512, SHA3-256, SHA3-384 or SHA3-512")
		}
	}
	if len(p.digest) != p.algorithm().Size() {
		return p, errSyntax
	}
	return p, nil
}

// readAccess reads the users that may connect. Both levels may only read here.
func readAccess(path string) (map[string]string, error) {
	access, err := textfile.ReadProperties(path)
	if err != nil {
		return nil, err
	}
	for user, rights := range access {
		if words := strings.Fields(rights); len(words) == 0 || words[0] != "readwrite" && (words[0] != "readonly" || len(words) > 1) {
			return nil, fmt.Errorf("%s: the access of %.100q is neither readonly nor readwrite", path, user)
		}
	}
	if len(access) == 0 {
		return nil, fmt.Errorf("%s has no user", path)
	}
	return access, nil
}
