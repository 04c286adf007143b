// Package broker wires the parts of one broker together, and starts and stops them in order.
//
// Open determines the identity, loads dynamic configs and security, opens and recovers the logs,
// waits for a previous registration to expire, and binds the listeners. Serve accepts connections
// and starts following ZooKeeper. Requests wait until Register has registered the broker; only then
// may it become controller.
//
// Stop moves leaderships away (controlled shutdown), closes connections, stops the fetchers, and
// flushes the logs and marks them clean. The ZooKeeper session belongs to the caller and ends last.
package broker
