// Package notify follows changes in ZooKeeper. Reader consumes the change notifications that Kafka
// writes for configs, ACLs and delegation tokens, and detects missed ones. Follow is the event loop
// for one watched znode.
package notify
