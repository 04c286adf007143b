// Package jmx serves a table of MBeans to Java's RMI connector, read-only, at
// service:jmx:rmi:///jndi/rmi://HOST:PORT/jmxrmi.
//
// It has the part of RMI that a monitoring client uses: the stream protocol (server.go), the
// registry, the distributed garbage collector and the login (calls.go), and the reading methods of
// RMIConnection (connection.go). Arguments are in Java's serialization format. decode.go turns them
// into plain data, so a class name in a request is only ever compared with a string.
package jmx
