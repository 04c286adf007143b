// Package logdirs looks after a broker's log directories as a whole: it creates them, keeps their
// generation in ZooKeeper, and handles one that fails or fills up. Package commitlog has the logs in
// them.
package logdirs
