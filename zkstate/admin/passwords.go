package admin

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config"
	"barnabas/config/secret"
)

// Dynamic password configs are encrypted in ZooKeeper (KIP-226), each broker's with its own secret.
// They are in plain text only in the request and where they are used.

// IsPassword reports whether a dynamic broker config is stored encrypted.
func IsPassword(name string) bool {
	k := config.LookupBroker(name)
	return k != nil && k.Type == config.Password && k.Update != config.ReadOnly
}

var errNoSecret = errors.New("password.encoder.secret is not set")

// Decrypted returns a stored config with its passwords in plain text. Those that cannot be
// decrypted are left out, and returned in unreadable with the reason.
func Decrypted(stored map[string]string, with *secret.Encoder) (plain map[string]string, unreadable map[string]error) {
	plain, unreadable = maps.Clone(stored), map[string]error{}
	for name, value := range stored {
		if !IsPassword(name) {
			continue
		}
		text, err := "", errNoSecret
		if with != nil {
			text, err = with.Decode(value)
		}
		if err != nil {
			delete(plain, name)
			unreadable[name] = err
		} else {
			plain[name] = text
		}
	}
	return plain, unreadable
}

// changedPasswords returns the names of the password configs whose value in configs differs from
// the encrypted value in stored. These are the new passwords, which are still in plain text.
func changedPasswords(configs, stored map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if value, kept := stored[name]; IsPassword(name) && (!kept || value != configs[name]) {
			names = append(names, name)
		}
	}
	return names
}

// encrypt encrypts the changed passwords. The others stay as stored, even if this broker cannot
// decrypt them.
func (a *Admin) encrypt(configs, stored map[string]string) error {
	for _, name := range changedPasswords(configs, stored) {
		text, err := a.cfg.Passwords.Encode(configs[name])
		if err != nil {
			return newError(kerr.InvalidRequest, "%s: %v", name, err)
		}
		configs[name] = text
	}
	return nil
}

// validateWithBroker lets the running broker validate a changed config.
func (a *Admin) validateWithBroker(r Resource, configs, stored map[string]string) error {
	if a.cfg.Judge == nil {
		return nil
	}
	kept := maps.Clone(configs)
	for _, name := range changedPasswords(configs, stored) {
		delete(kept, name)
	}
	plain, _ := Decrypted(kept, a.cfg.Passwords)
	for _, name := range changedPasswords(configs, stored) {
		plain[name] = configs[name]
	}
	err := a.cfg.Judge(r.Name == "", plain)
	var contradiction *config.ContradictionError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &contradiction):
		return newError(kerr.InvalidRequest, "%s", contradiction.Error())
	}
	return invalidCombinationError(err.Error())
}
