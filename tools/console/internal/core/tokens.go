package core

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
)

// errStaleForm refuses a form whose token this console does not accept.
var errStaleForm = errors.New("this was not carried out, because the form is too old, or from before the console restarted, or from another user. " +
	"Check the form below and submit it again. A proxy in front of several consoles must keep each user on one")

// tokens issues the CSRF tokens of forms. Each rendering of a form has its own, which consists of a
// serial number and a signature of that number and the user. They are valid until the console stops.
type tokens struct {
	secret [sha256.Size]byte
	serial atomic.Uint64
}

func newTokens() *tokens {
	t := &tokens{}
	rand.Read(t.secret[:]) //nolint:errcheck // never fails
	return t
}

func (t *tokens) sign(text string) string {
	mac := hmac.New(sha256.New, t.secret[:])
	mac.Write([]byte(text))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func (t *tokens) tokenOf(serial uint64, user User) string {
	number := strconv.FormatUint(serial, 10)
	return number + "." + t.sign(number+" "+user.Name)
}

// Token returns the token for one rendering of a user's form.
func (t *tokens) Token(user User) string { return t.tokenOf(t.serial.Add(1), user) }

func (t *tokens) accepts(token string, user User) bool {
	return hmac.Equal([]byte(token), []byte(t.tokenOf(serialOf(token), user)))
}

// serialOf returns 0, which is never issued, for a malformed token.
func serialOf(token string) uint64 {
	number, _, _ := strings.Cut(token, ".")
	serial, _ := strconv.ParseUint(number, 10, 64)
	return serial
}
