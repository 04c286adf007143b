package connect

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"barnabas/config/textfile"
	"barnabas/tools/kafka/cli"
)

// Kafka's clients ignore a listener name before the host, so that a broker's listeners can be
// pasted. They also take an IPv6 address without brackets when a port follows.
var (
	serverWithPort    = regexp.MustCompile(`^(?:.*//)?\[?([0-9a-zA-Z\-%._:]*)\]?:([0-9]+)$`)
	serverWithoutPort = regexp.MustCompile(`^(?:.*://)?(?:([0-9a-zA-Z\-%._]+)|\[([0-9a-zA-Z\-%._:]+)\])$`)
)

// ParseBootstrap returns the addresses of bootstrap.servers as host:port. White space and
// semicolons separate addresses too; Kafka's clients accept that and use only the last one.
func ParseBootstrap(list string) ([]string, error) {
	var servers []string
	for _, url := range strings.FieldsFunc(list, func(r rune) bool { return r <= ' ' || r == ',' || r == ';' }) {
		var host, port string
		if m := serverWithPort.FindStringSubmatch(url); m != nil && !isBareIPv6(url, m[1]) {
			host, port = cmp.Or(m[1], "localhost"), m[2]
		} else if m := serverWithoutPort.FindStringSubmatch(url); m != nil {
			host, port = m[1]+m[2], defaultBrokerPort
		} else if net.ParseIP(url) != nil {
			host, port = url, defaultBrokerPort
		} else {
			return nil, invalidBootstrap("url", url, "expected host:port")
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, invalidBootstrap("port", url, "the highest is 65535")
		}
		servers = append(servers, net.JoinHostPort(host, strconv.FormatUint(n, 10)))
	}
	if servers == nil {
		return nil, &cli.ArgumentError{Reason: "no bootstrap servers are given"}
	}
	return servers, nil
}

const defaultBrokerPort = "9092"

// isBareIPv6 distinguishes an address such as ::1 from a host with a port, such as ::1:9092.
func isBareIPv6(url, host string) bool { return net.ParseIP(url) != nil && net.ParseIP(host) == nil }

func invalidBootstrap(part, url, hint string) error {
	return &cli.Exception{Class: "org.apache.kafka.common.config.ConfigException",
		Reason: fmt.Sprintf("Invalid %s in bootstrap.servers: %s (%s)", part, textfile.Excerpt(url), hint)}
}
