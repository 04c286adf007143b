package ssl

import "crypto/tls"

// Server is [Runtime.Server] for a JVM without options.
//
// Deprecated: Use Runtime.Server.
func Server(of Settings, clientAuthentication string) (*tls.Config, error) {
	return Runtime{}.Server(of, clientAuthentication)
}

// Client is [Runtime.Client] for a JVM without options.
//
// Deprecated: Use Runtime.Client.
func Client(of Settings) (func(addr string) *tls.Config, error) { return Runtime{}.Client(of) }

// ZooKeeper is [Runtime.ZooKeeper] for a JVM without options.
//
// Deprecated: Use Runtime.ZooKeeper.
func ZooKeeper(of Settings) (func(addr string) *tls.Config, error) { return Runtime{}.ZooKeeper(of) }
