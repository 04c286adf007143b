// Package zkdata tests `barnabas zookeeper import` and `export` against Apache ZooKeeper: random
// histories that end in kill -9, and a cluster under load that moves to the embedded server and
// back.
//
// docs/design/testing.md lists the variables for longer runs. With -record, the histories are saved as the
// fixtures of zkstate/embedded.
package zkdata
