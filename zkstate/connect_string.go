package zkstate

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"
)

const defaultZooKeeperPort = "2181"

// parseConnect splits zookeeper.connect into the servers, as host:port, and the chroot ("" if there
// is none).
func parseConnect(s string) (servers []string, chroot string, err error) {
	hosts, path, _ := strings.Cut(s, "/")
	if strings.HasSuffix(hosts, ":") && strings.HasPrefix(path, "/") {
		return nil, "", fmt.Errorf("zookeeper.connect %.300q: expected host:port, without %.300s//", s, hosts)
	}
	if strings.ContainsFunc(path, unicode.IsControl) {
		return nil, "", fmt.Errorf("zookeeper.connect %.300q: the chroot has a control character", s)
	}
	path = strings.Trim(path, "/")
	if path != "" {
		chroot = "/" + path
		if err := checkPath(chroot); err != nil {
			return nil, "", fmt.Errorf("zookeeper.connect %q: chroot: %w", s, err)
		}
	}
	for server := range strings.SplitSeq(hosts, ",") {
		server = strings.TrimSpace(server)
		if server == "" {
			continue
		}
		host, port := splitServer(server)
		n, err := strconv.Atoi(port)
		if err != nil || n < 1 || n > 65535 {
			return nil, "", fmt.Errorf("zookeeper.connect %.300q: %.300q is not host:port", s, server)
		}
		servers = append(servers, net.JoinHostPort(host, strconv.Itoa(n)))
	}
	if len(servers) == 0 {
		return nil, "", fmt.Errorf("zookeeper.connect %q names no server", s)
	}
	return servers, chroot, nil
}

// splitServer splits host:port at the last colon, as ZooKeeper's Java client does. An empty host
// means the local machine.
func splitServer(server string) (host, port string) {
	host = server
	if colon := strings.LastIndexByte(server, ':'); colon >= 0 && !strings.HasSuffix(server, "]") {
		host, port = server[:colon], server[colon+1:]
	}
	if net.ParseIP(server) != nil && net.ParseIP(host) == nil { // an IPv6 address without a port
		host, port = server, ""
	}
	return cmp.Or(strings.Trim(host, "[]"), "localhost"), cmp.Or(port, defaultZooKeeperPort)
}

// checkPath rejects an invalid path before it is sent, since a server might close the connection
// over it.
func checkPath(path string) error {
	switch {
	case path == "/":
		return nil
	case path == "" || path[0] != '/':
		return fmt.Errorf("%w: path %q does not begin with /", ErrBadArguments, path)
	case strings.HasSuffix(path, "/"):
		return fmt.Errorf("%w: path %q ends with /", ErrBadArguments, path)
	case strings.Contains(path, "//"), strings.ContainsRune(path, 0):
		return fmt.Errorf("%w: path %q has an empty or unprintable part", ErrBadArguments, path)
	}
	for part := range strings.SplitSeq(path[1:], "/") {
		if part == "." || part == ".." {
			return fmt.Errorf("%w: path %q is relative", ErrBadArguments, path)
		}
	}
	return nil
}

// underChroot and fromChroot convert between chroot-relative paths and absolute ZooKeeper paths.
func underChroot(chroot, path string) string {
	if path == "/" && chroot != "" {
		return chroot
	}
	return chroot + path
}

func fromChroot(chroot, path string) string {
	path = strings.TrimPrefix(path, chroot)
	if path == "" {
		return "/"
	}
	return path
}

// CheckServers validates a connect string as Connect does.
func CheckServers(connect string) error {
	_, _, err := parseConnect(connect)
	return err
}
