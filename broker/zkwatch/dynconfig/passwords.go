package dynconfig

import (
	"context"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/preflight"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// decrypt returns stored configs with their passwords decrypted. It omits those it cannot decrypt.
func (m *Manager) decrypt(c zkstate.EntityConfig) zkstate.EntityConfig {
	plain, unreadable := admin.Decrypted(c, m.passwords)
	for name, why := range unreadable {
		if m.oldPasswords != nil && m.passwords != nil {
			if text, err := m.oldPasswords.Decode(c[name]); err == nil {
				plain[name] = text
				continue
			}
		}
		m.log.WithError(preflight.PasswordError{Cause: why}).Errorf("Ignoring dynamic config %s: the password cannot be decrypted", name)
	}
	return plain
}

// Reencrypt re-encrypts, at startup, the passwords that were encrypted with
// password.encoder.old.secret. Those that the old secret does not decrypt were re-encrypted by an
// earlier start.
func (m *Manager) Reencrypt(ctx context.Context) error {
	old := m.mu.static.PasswordEncoder("password.encoder.old.secret")
	if old == nil || m.passwords == nil {
		return nil
	}
	c, _, err := m.zk.EntityConfig(ctx, zkstate.BrokerEntity, m.brokerID)
	if isMalformed(err) {
		return nil // Load reports the malformed znode
	}
	if err != nil {
		return err
	}
	changed := 0
	for name, value := range c {
		if !admin.IsPassword(name) {
			continue
		}
		if plain, err := old.Decode(value); err == nil {
			if c[name], err = m.passwords.Encode(plain); err != nil {
				return err
			}
			changed++
		}
	}
	if changed == 0 {
		return nil
	}
	m.log.Infof("Re-encrypting %s with the new password.encoder.secret", phrase.Count(changed, "dynamic password config"))
	return m.zk.SetEntityConfig(ctx, zkstate.BrokerEntity, m.brokerID, c)
}
