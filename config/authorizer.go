package config

import (
	"slices"
	"strings"
)

// authorizers are the classes that authorizer.class.name may name: the one that keeps access lists in ZooKeeper, and the name that it had before Kafka 2.4.
var authorizers = []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"}

// checkAuthorizer refuses what would leave the cluster less guarded than its configuration says.
func (v *Values) checkAuthorizer() error {
	if class := v.String("authorizer.class.name"); class != "" && !slices.Contains(authorizers, class) {
		return &InvalidError{Name: "authorizer.class.name", Value: class, Reason: "the supported authorizers are " + strings.Join(authorizers, " and ") + "; a custom class cannot be loaded"}
	}
	for _, name := range []string{"create.topic.policy.class.name", "alter.config.policy.class.name"} {
		if class := v.String(name); class != "" {
			return &InvalidError{Name: name, Value: class, Reason: "a custom class cannot be loaded, so the policy would not be enforced; remove this config to run without it"}
		}
	}
	if elsewhere, set := v.Lookup("authorizer.zookeeper.url"); set && elsewhere != v.String("zookeeper.connect") {
		return &InvalidError{Name: "authorizer.zookeeper.url", Value: elsewhere, Reason: "ACLs are always stored in the ZooKeeper of zookeeper.connect; remove this config"}
	}
	const encrypted = "authorizer.zookeeper.ssl.client.enable"
	if v.String("authorizer.class.name") != "" && v.Bool(encrypted) && !v.Bool("zookeeper.ssl.client.enable") {
		return &InvalidError{Name: encrypted, Value: v.String(encrypted), Reason: "ACLs are read over the broker's own ZooKeeper connection; set zookeeper.ssl.* instead"}
	}
	return nil
}
