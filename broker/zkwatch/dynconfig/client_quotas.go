package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/quota"
	"barnabas/config"
	"barnabas/zkstate"
)

// clientQuotas loads the quotas of users and client ids from ZooKeeper into the limiter.
type clientQuotas struct {
	zk      *zkstate.Client
	log     *logrus.Entry
	limiter *quota.Quotas
	// static holds quota.producer.default and quota.consumer.default. They apply to each client id,
	// unless ZooKeeper has a default client quota.
	static map[quota.Kind]float64

	mu struct {
		sync.Mutex
		entities map[quota.Entity]zkstate.EntityConfig
	}
}

func newClientQuotas(zk *zkstate.Client, v *config.Values, log *logrus.Entry) *clientQuotas {
	q := &clientQuotas{zk: zk, log: log, static: map[quota.Kind]float64{}}
	for kind, name := range map[quota.Kind]string{quota.Produce: "quota.producer.default", quota.Fetch: "quota.consumer.default"} {
		if limit := v.Int(name); limit != math.MaxInt64 && v.ProtocolBefore3() {
			q.static[kind] = float64(limit)
		}
	}
	q.limiter = quota.New(quotaWindows(v, ""), quotaWindows(v, "controller."))
	q.mu.entities = map[quota.Entity]zkstate.EntityConfig{}
	return q
}

// quotaWindows returns the sampling windows; prefix is "controller." for mutation quotas.
func quotaWindows(v *config.Values, prefix string) quota.Windows {
	return quota.Windows{Samples: int(v.Int(prefix + "quota.window.num")), Size: time.Duration(v.Int(prefix+"quota.window.size.seconds")) * time.Second}
}

// load reads all client quotas, in pipelined batches.
func (q *clientQuotas) load(ctx context.Context) error {
	listed, err := q.zk.Do(ctx, []zkstate.Op{zkstate.Children(zkstate.EntityTypePath(zkstate.UserEntity)),
		zkstate.Children(zkstate.EntityTypePath(zkstate.ClientEntity))})
	if err != nil {
		return err
	}
	users, clients := listed[0], listed[1]
	if err := errors.Join(users.Err, clients.Err); err != nil {
		return err
	}
	changes := make([]zkstate.ConfigChange, 0, len(users.Children)+len(clients.Children))
	lists := make([]zkstate.Op, len(users.Children))
	for i, user := range users.Children {
		changes = append(changes, zkstate.ConfigChange{Type: zkstate.UserEntity, Name: user})
		lists[i] = zkstate.Children(zkstate.EntityPath(zkstate.UserEntity, user) + "/" + string(zkstate.ClientEntity))
	}
	for _, client := range clients.Children {
		changes = append(changes, zkstate.ConfigChange{Type: zkstate.ClientEntity, Name: client})
	}
	ofUsers, err := q.zk.Do(ctx, lists)
	if err != nil {
		return err
	}
	for i, listed := range ofUsers {
		for _, client := range listed.Children { // empty if the user has no per-client quotas
			changes = append(changes, zkstate.ConfigChange{Type: zkstate.UserEntity, Name: zkstate.UserClientEntity(users.Children[i], client)})
		}
	}
	reads := make([]zkstate.Op, len(changes))
	for i, c := range changes {
		reads[i] = zkstate.Get(zkstate.EntityPath(c.Type, c.Name))
	}
	results, err := q.zk.Do(ctx, reads)
	if err != nil {
		return err
	}
	entities := map[quota.Entity]zkstate.EntityConfig{}
	for i, r := range results {
		if r.Err != nil {
			continue // the znode was deleted after it was listed
		}
		c, err := zkstate.DecodeEntityConfig(r.Data)
		if err == nil {
			err = q.put(entities, changes[i], c)
		}
		if err != nil {
			q.log.WithError(err).Warnf("Ignoring the invalid quotas in /config/%s/%s", changes[i].Type, changes[i].Name)
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.entities = entities
	q.enforceLocked()
	return nil
}

// applyChange applies the new configs of one user or client id.
func (q *clientQuotas) applyChange(change zkstate.ConfigChange, c zkstate.EntityConfig) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.put(q.mu.entities, change, c); err != nil {
		q.log.WithError(err).Warnf("Ignoring the invalid quotas in /config/%s/%s; the previous quotas stay in effect", change.Type, change.Name)
		return
	}
	q.enforceLocked()
	q.log.Infof("Entity %s/%s: %s", change.Type, change.Name, describeQuotas(c))
}

func (q *clientQuotas) put(entities map[quota.Entity]zkstate.EntityConfig, change zkstate.ConfigChange, c zkstate.EntityConfig) error {
	e, err := quotaEntity(change)
	if err != nil {
		return err
	}
	if limits := quotasIn(c); len(limits) > 0 {
		entities[e] = limits
	} else {
		delete(entities, e)
	}
	return nil
}

// quotasIn returns only the quotas among an entity's configs. A user's configs also hold SCRAM
// credentials.
func quotasIn(c zkstate.EntityConfig) zkstate.EntityConfig {
	limits := zkstate.EntityConfig{}
	for _, key := range quota.Keys {
		if text, set := c[key]; set {
			limits[key] = text
		}
	}
	return limits
}

// enforceLocked rebuilds all limits, since there are few, and passes them to the limiter.
func (q *clientQuotas) enforceLocked() {
	for kind, key := range quota.Keys {
		limits := quota.Limits{}
		if limit, set := q.static[quota.Kind(kind)]; set {
			limits[quota.Entity{Client: quota.Default}] = limit
		}
		for e, c := range q.mu.entities {
			text, set := c[key]
			if !set {
				continue
			}
			kind := quota.Kind(kind)
			limit, err := quotaLimit(kind, text)
			if err != nil {
				q.log.WithError(err).Warnf("Ignoring invalid quota %s=%s", key, text)
				continue
			}
			limits[e] = limit * kind.Unit()
		}
		q.limiter.Set(quota.Kind(kind), limits)
	}
}

// quotaLimit parses a quota value. Byte rates are integers, and as in Kafka a byte rate of 0 means
// no limit. The other quotas may be fractional, and for them 0 is a real limit.
func quotaLimit(kind quota.Kind, text string) (float64, error) {
	if kind == quota.Produce || kind == quota.Fetch {
		n, err := strconv.ParseInt(text, 10, 64)
		if err == nil && n <= 0 {
			err = errors.New("not a positive number of bytes per second")
		}
		return float64(n), err
	}
	n, err := strconv.ParseFloat(text, 64)
	if err == nil && (n < 0 || math.IsNaN(n) || math.IsInf(n, 0)) {
		err = errors.New("not a finite, non-negative number")
	}
	return n, err
}

// quotaEntity returns the entity that a znode below /config/users or /config/clients names.
func quotaEntity(change zkstate.ConfigChange) (e quota.Entity, err error) {
	if change.Type == zkstate.ClientEntity {
		e.Client, err = parseQuotaEntityName(change.Name)
		return e, err
	}
	user, client, both := strings.Cut(change.Name, "/"+string(zkstate.ClientEntity)+"/")
	e.User, err = parseQuotaEntityName(user)
	if err != nil || !both {
		return e, err
	}
	e.Client, err = parseQuotaEntityName(client)
	return e, err
}

func parseQuotaEntityName(node string) (quota.Part, error) {
	if node == zkstate.DefaultEntity {
		return quota.Default, nil
	}
	name, err := zkstate.DesanitizeName(node)
	if err != nil {
		return quota.Part{}, fmt.Errorf("invalid entity name %q: %w", node, err)
	}
	return quota.Named(name), nil
}
