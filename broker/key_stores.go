package broker

import (
	"barnabas/broker/security"
	"barnabas/internal/base/wait"
)

// reloadKeyStores loads the key stores and trust stores of the effective config.
func (b *Broker) reloadKeyStores() {
	// The config is read under the lock, so that an older certificate never replaces a newer one.
	b.reloadingKeyStores.Lock()
	defer b.reloadingKeyStores.Unlock()
	v := b.configs.Values()
	if v.Int(security.ReloadInterval) > 0 {
		b.security.RenewTLS(v)
	} else if err := b.security.ReloadTLS(v); err != nil {
		b.log.WithError(err).Error("Could not reload the key stores; the previous ones stay in use")
	}
}

// watchKeyStores reloads the stores whose files change, if the config asks for that.
func (b *Broker) watchKeyStores() {
	interval := b.values.Millis(security.ReloadInterval)
	logged := ""
	for interval > 0 && wait.Next(b.ctx, interval) {
		if err := b.configs.RereadStores(); err == nil {
			logged = ""
		} else if err.Error() != logged {
			logged = err.Error()
			b.log.WithError(err).Warn("Could not read a file of a key store or trust store; its previous content stays in use")
		}
		b.reloadKeyStores()
	}
}
