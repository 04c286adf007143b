// Package identity determines a broker's id and cluster id from the config, ZooKeeper and
// meta.properties. It also keeps the session files, with which a restarted broker closes the
// ZooKeeper session of its killed previous process instead of waiting for it to expire.
package identity
