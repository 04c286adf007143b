package container

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/app/environment"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// Connect opens a session, and tries again until the time is up: ZooKeeper's container may start
// later, and its name does not resolve until then.
func Connect(cfg zkstate.Config, within time.Duration) (*zkstate.Client, error) {
	for deadline := time.Now().Add(within); ; time.Sleep(time.Second) {
		cfg.ConnectTimeout = max(time.Second, time.Until(deadline))
		zk, err := zkstate.Connect(cfg)
		if err == nil {
			return zk, nil
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("cannot connect to ZooKeeper at %s within %v: %w", cfg.Servers, within, err)
		}
	}
}

func newAdmin(v *config.Values, zk *zkstate.Client, log *logrus.Entry) *admin.Admin {
	return admin.New(admin.Config{BrokerID: -1, DefaultPartitions: 1, DefaultReplicationFactor: 1,
		Table: admin.NewConfigTable(v), Intn: rand.IntN, Log: log}, zk)
}

// CreateUsers stores the SCRAM credentials of the users.
func CreateUsers(ctx context.Context, v *config.Values, zk *zkstate.Client, users []environment.User, log *logrus.Entry) error {
	const iterations = 8192
	if len(users) == 0 {
		return nil
	}
	zk.FenceKRaft()
	if err := zk.MakePersistentPaths(ctx); err != nil {
		return err
	}
	for _, u := range users {
		for _, m := range admin.ScramMechanisms() {
			salt := admin.NewSalt()
			salted, err := admin.SaltPassword(m, u.Password, salt, iterations)
			if err == nil {
				credential := []admin.ScramUpsertion{{User: u.Name, Mechanism: m, Iterations: iterations, Salt: salt, SaltedPassword: salted}}
				err = newAdmin(v, zk, log).AlterUserScramCredentials(ctx, credential, nil)[0].Err
			}
			if err != nil {
				return fmt.Errorf("cannot create the %s credential of user %s: %w", m, u.Name, err)
			}
		}
	}
	return nil
}

// RestrictRoot gives the owners, and no other client, all permissions on the nodes of a new tree.
func RestrictRoot(ctx context.Context, cfg zkstate.Config, owners []environment.User) error {
	const all = 31
	var acl []zkstate.ACL
	for _, u := range owners {
		acl = append(acl, zkstate.ACL{Perms: all, Scheme: "sasl", ID: u.Name})
	}
	zk, err := zkstate.Connect(cfg)
	if err != nil {
		return err
	}
	defer zk.Close()
	for _, path := range []string{"/", "/zookeeper", "/zookeeper/quota"} {
		if _, err := zk.One(ctx, zkstate.Op{Kind: zkstate.OpSetACL, Path: path, ACL: acl, Version: zkstate.AnyVersion}); err != nil {
			return fmt.Errorf("cannot set the ACL of %s: %w", path, err)
		}
	}
	return nil
}

// CreateTopics creates the topics that do not exist. It returns after one attempt; topics that need
// more brokers are tried again in the background, until ctx ends or the time is up.
func CreateTopics(ctx context.Context, v *config.Values, zk *zkstate.Client, topics []environment.Topic, within time.Duration, log *logrus.Entry) {
	deadline := time.Now().Add(within)
	attempt := func(first bool) {
		var waiting []environment.Topic
		for _, t := range topics {
			spec := admin.TopicSpec{Name: t.Name, Partitions: t.Partitions, ReplicationFactor: t.Replicas}
			if t.CleanupPolicy != "" {
				spec.Configs = []admin.ConfigEntry{{Name: "cleanup.policy", Value: &t.CleanupPolicy}}
			}
			switch err := newAdmin(v, zk, log).CreateTopics(ctx, []admin.TopicSpec{spec}, false)[0].Err; {
			case err == nil, errors.Is(err, kerr.TopicAlreadyExists), ctx.Err() != nil:
			case time.Now().After(deadline):
				log.Errorf("KAFKA_CREATE_TOPICS: topic %s was not created within %v: %v", t.Name, within, err)
			default:
				if waiting = append(waiting, t); first {
					log.Warnf("KAFKA_CREATE_TOPICS: cannot create topic %s yet, retrying for %v: %v", t.Name, within, err)
				}
			}
		}
		topics = waiting
	}
	attempt(true)
	go func() {
		for len(topics) > 0 {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
				attempt(false)
			}
		}
	}()
}
