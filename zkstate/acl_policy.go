package zkstate

import (
	"strings"

	"github.com/go-zookeeper/zk"
)

// The ZooKeeper ACLs of new znodes. As in Kafka, with zookeeper.set.acl any client may read and
// only the creator's identity may write. There are two exceptions: only the creator may read znodes
// with secrets, and /consumers stays open to all.

// SecureRootPaths are the roots that zookeeper-security-migration walks.
var SecureRootPaths = []string{"/admin", "/brokers", "/cluster", "/config", ControllerPath, ControllerEpochPath,
	ISRChangeNotificationPath, ProducerIDBlockPath, LogDirEventNotificationPath, DelegationTokenPath, "/kafka-acl-extended",
	MigrationPath, FeaturePath, "/kafka-acl", "/kafka-acl-changes", "/kafka-acl-extended/prefixed", "/kafka-acl-extended-changes"}

var sensitiveRoots = []string{"/config/users", "/config/brokers", DelegationTokensPath, mirrorsPath}

// SensitivePath reports whether the znode at path may hold secrets.
func SensitivePath(path string) bool {
	for _, root := range sensitiveRoots {
		if strings.HasPrefix(path, root) {
			return true
		}
	}
	return false
}

// DefaultACL returns the ZooKeeper ACL that Kafka gives a new znode at path.
func DefaultACL(secure bool, path string) []ACL {
	if !secure || path == ConsumersPath {
		return []ACL{{Perms: PermAll, Scheme: "world", ID: "anyone"}}
	}
	acl := []ACL{{Perms: PermAll, Scheme: "auth", ID: ""}}
	if !SensitivePath(path) {
		acl = append(acl, ACL{Perms: PermRead, Scheme: "world", ID: "anyone"})
	}
	return acl
}

func (c *Client) aclFor(op Op) []zk.ACL {
	acl := op.ACL
	if acl == nil {
		acl = DefaultACL(c.cfg.SecureACLs, op.Path)
	}
	out := make([]zk.ACL, len(acl))
	for i, a := range acl {
		out[i] = zk.ACL{Perms: a.Perms, Scheme: a.Scheme, ID: a.ID}
	}
	return out
}
