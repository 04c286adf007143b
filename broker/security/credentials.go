package security

import (
	"context"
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
	}
}

// NewCredentials returns an empty cache.
func NewCredentials(zk *zkstate.Client, log *logrus.Entry) *Credentials {
	c := &Credentials{zk: zk, log: log}
	c.mu.of = map[string]map[string]auth.Credential{}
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
	of := map[string]map[string]auth.Credential{}
	for i, r := range results {
		if r.Err != nil {
			continue // the user's znode was deleted after it was listed
		}
		configs, err := zkstate.DecodeEntityConfig(r.Data)
		if err != nil {
			c.log.WithError(err).Warnf("Ignoring the SCRAM credentials of user %s: its config znode is malformed", listed.Children[i])
			continue
		}
		c.put(of, listed.Children[i], configs)
	}
	c.mu.Lock()
	c.mu.of = of
	c.mu.Unlock()
	return nil
}

// Update applies the new configs of a user. name is the sanitized name of its znode.
func (c *Credentials) Update(name string, configs zkstate.EntityConfig) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.put(c.mu.of, name, configs)
}

func (c *Credentials) put(of map[string]map[string]auth.Credential, name string, configs zkstate.EntityConfig) {
	user, err := zkstate.DesanitizeName(name)
	if err != nil {
		c.log.WithError(err).Warnf("Ignoring the SCRAM credentials in /config/users/%s: invalid user name", name)
		return
	}
	for _, mechanism := range []string{config.ScramSHA256, config.ScramSHA512} {
		if of[mechanism] == nil {
			of[mechanism] = map[string]auth.Credential{}
		}
		text, there := configs[mechanism]
		if !there {
			delete(of[mechanism], user)
			continue
		}
		known, err := admin.ParseScramCredential(text)
		if err != nil {
			c.log.WithError(err).Warnf("User %s: ignoring malformed %s credential", user, mechanism)
			delete(of[mechanism], user)
			continue
		}
		of[mechanism][user] = auth.Credential{Salt: known.Salt, StoredKey: known.StoredKey, ServerKey: known.ServerKey, Iterations: known.Iterations}
	}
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
