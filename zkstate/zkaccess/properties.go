package zkaccess

import (
	"fmt"
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/zkstate/sasl"
)

// MaxPacketBytes is -Djute.maxbuffer among the options of a Java program; 0 if it is not set.
func MaxPacketBytes(javaOptions string) (int, error) {
	text := strings.TrimSpace(config.JavaProperty(javaOptions, "jute.maxbuffer"))
	if text == "" {
		return 0, nil
	}
	number := text // in the forms of Java's Integer.decode
	if hex, ok := strings.CutPrefix(text, "#"); ok {
		number = "0x" + hex
	}
	n, err := strconv.ParseInt(number, 0, 32)
	if err != nil || n <= 0 {
		return 0, fmt.Errorf("-Djute.maxbuffer=%s: expected a number of bytes from 1 to 2147483647, such as 4194304 or 0x400000", text)
	}
	return int(n), nil
}

// withServerPrincipal applies the properties by which ZooKeeper's client names the server's
// principal.
func withServerPrincipal(k sasl.Kerberos, javaOptions string) (sasl.Login, error) {
	canonicalize := config.JavaProperty(javaOptions, "zookeeper.sasl.client.canonicalize.hostname")
	k.KeepHostName = canonicalize != "" && !strings.EqualFold(canonicalize, "true")
	principal := config.JavaProperty(javaOptions, "zookeeper.server.principal")
	if principal == "" {
		return k, nil
	}
	// As in Java, the realm follows from the host and krb5.conf, whichever the principal names.
	name, _, _ := strings.Cut(principal, "@")
	k.Service, k.Host, _ = strings.Cut(name, "/")
	if k.Service == "" || k.Host == "" || strings.Contains(k.Host, "/") {
		return nil, fmt.Errorf("-Dzookeeper.server.principal=%s: expected SERVICE/HOST or SERVICE/HOST@REALM", principal)
	}
	return k, nil
}
