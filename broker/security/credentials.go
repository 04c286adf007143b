package security

import (
	"context"
	"errors"
	"sync"

	"github.com/sirupsen/logrus"

	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// Credentials caches the SCRAM credentials below /config/users, so that authentication never waits
// for ZooKeeper.
type Credentials struct {
	zk  *zkstate.Client
	log *logrus.Entry

	mu struct {
		sync.RWMutex
		of map[string]map[string]auth.Credential // by mechanism and user
		// lifetimes outlast a change of the password, and a credential that cannot be read.
		lifetimes map[credentialKey]lifetime
	}
}

type credentialKey struct{ mechanism, user string }

// lifetime ends when a credential is known to be deleted, which closes its connections.
type lifetime struct {
	ctx context.Context
	end context.CancelFunc
}

// NewCredentials returns an empty cache.
func NewCredentials(zk *zkstate.Client, log *logrus.Entry) *Credentials {
	c := &Credentials{zk: zk, log: log}
	c.mu.of = map[string]map[string]auth.Credential{}
	c.mu.lifetimes = map[credentialKey]lifetime{}
	return c
}

// Load reads the credentials of all users.
func (c *Credentials) Load(ctx context.Context) error {
	listed, err := c.zk.One(ctx, zkstate.Children(zkstate.EntityTypePath(zkstate.UserEntity)))
	if err != nil {
		return err
	}
	reads := make([]zkstate.Op, len(listed.Children))
	for i, name := range listed.Children {
		reads[i] = zkstate.Get(zkstate.EntityPath(zkstate.UserEntity, name))
	}
	results, err := c.zk.Do(ctx, reads)
	if err != nil {
		return err
	}
	c.replace(listed.Children, results)
	return nil
}

// replace replaces the cache by the results of reading all user znodes, which have these names.
func (c *Credentials) replace(names []string, results []zkstate.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.of = map[string]map[string]auth.Credential{}
	exists := map[string]bool{}
	for i, r := range results {
		user, _ := zkstate.DesanitizeName(names[i]) // putLocked reports an invalid name
		exists[user] = !errors.Is(r.Err, zkstate.ErrNoNode)
		if r.Err != nil {
			continue
		}
		configs, err := zkstate.DecodeEntityConfig(r.Data)
		if err != nil {
			c.log.WithError(err).Warnf("Ignoring the SCRAM credentials of user %s: its config znode is malformed", names[i])
			continue
		}
		c.putLocked(names[i], configs)
	}
	for key := range c.mu.lifetimes {
		if !exists[key.user] {
			c.endLocked(key)
		}
	}
}

func (c *Credentials) endLocked(key credentialKey) {
	if l, found := c.mu.lifetimes[key]; found {
		l.end()
		delete(c.mu.lifetimes, key)
	}
}

// Update applies the new configs of a user. name is the sanitized name of its znode.
func (c *Credentials) Update(name string, configs zkstate.EntityConfig) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putLocked(name, configs)
}

func (c *Credentials) putLocked(name string, configs zkstate.EntityConfig) {
	of := c.mu.of
	user, err := zkstate.DesanitizeName(name)
	if err != nil {
		c.log.WithError(err).Warnf("Ignoring the SCRAM credentials in /config/users/%s: invalid user name", name)
		return
	}
	for _, mechanism := range []string{config.ScramSHA256, config.ScramSHA512} {
		if of[mechanism] == nil {
			of[mechanism] = map[string]auth.Credential{}
		}
		key := credentialKey{mechanism, user}
		text, there := configs[mechanism]
		if !there {
			c.endLocked(key)
			delete(of[mechanism], user)
			continue
		}
		known, err := admin.ParseScramCredential(text)
		if err != nil {
			c.log.WithError(err).Warnf("User %s: ignoring malformed %s credential", user, mechanism)
			delete(of[mechanism], user)
			continue
		}
		l, found := c.mu.lifetimes[key]
		if !found {
			l.ctx, l.end = context.WithCancel(context.Background())
			c.mu.lifetimes[key] = l
		}
		credential := credentialOf(known)
		credential.Deleted = l.ctx
		of[mechanism][user] = credential
	}
}

func credentialOf(stored admin.ScramCredential) auth.Credential {
	return auth.Credential{Salt: stored.Salt, StoredKey: stored.StoredKey, ServerKey: stored.ServerKey, Iterations: stored.Iterations}
}

// Lookup returns a function that finds a user's credential for a SCRAM mechanism.
func (c *Credentials) Lookup(mechanism string) func(user string) (auth.Credential, bool) {
	return func(user string) (auth.Credential, bool) {
		c.mu.RLock()
		defer c.mu.RUnlock()
		found, known := c.mu.of[mechanism][user]
		return found, known
	}
}
