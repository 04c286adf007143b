package embedded

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/config/textfile"
)

// The addresses of a zoo.cfg: its client ports, its server.N lines, and dataDir/myid.

// serverLines returns the server.N lines by their N, from dynamicConfigFile if that is set.
func (s *zooCfg) serverLines() map[string]string {
	source, dynamic := s.file, s.value("dynamicConfigFile")
	if dynamic != "" {
		var err error
		if source, err = readZooCfg(dynamic); err != nil {
			s.fail("dynamicConfigFile: %w", err)
		}
		for _, key := range slices.Sorted(maps.Keys(s.file)) {
			if hasAnyPrefix(key, []string{"server.", "group.", "weight."}) {
				s.fail("%.100s must be in dynamicConfigFile, %s", key, dynamic)
			}
		}
	}
	lines := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(source)) {
		if n, ok := strings.CutPrefix(key, "server."); ok {
			s.read[key], lines[n] = true, strings.TrimSpace(source[key])
		} else if hasAnyPrefix(key, []string{"group.", "weight."}) {
			s.fail("%.100s is not supported: each server of an embedded ensemble has one vote, and there are no groups. "+
				"Remove it, or use Apache ZooKeeper", key)
		}
	}
	return lines
}

// readServers returns the ensemble, which is nil for a standalone server. It also returns the
// client address in this server's own server.N line, if there is one.
func (s *zooCfg) readServers(dataDir string, standalone bool) (e *Ensemble, client string) {
	lines := s.serverLines()
	if len(lines) == 0 {
		return nil, ""
	}
	myid := filepath.Join(dataDir, "myid")
	id, err := readMyID(myid)
	own, named := "", false
	for n, line := range lines {
		// A single server.N line is taken as this server's, unless myid names another id.
		if number, _ := strconv.ParseUint(n, 10, 8); err == nil && number == id || len(lines) == 1 && errors.Is(err, fs.ErrNotExist) {
			own, named = line, true
		}
	}
	if err == nil && !standalone || s.peek("clientPort") == "" {
		_, client, _ = strings.Cut(own, ";")
	}
	switch {
	case len(lines) == 1:
		if strings.Contains(strings.ToLower(own), ":observer") {
			s.fail("the only server.N line, %.200s, is an observer; remove :observer", own)
		}
	case standalone:
		s.warn("the file lists %d servers, but this one runs standalone and does not share their data", len(lines))
	default:
		e = s.ensemble(id, lines)
		if err != nil {
			s.fail("%w", err)
		} else if !named {
			s.fail("%s says that this is server %d, which no server.N line names", myid, id)
		}
	}
	return e, strings.TrimSpace(client)
}

func (s *zooCfg) ensemble(own uint64, lines map[string]string) *Ensemble {
	e := &Ensemble{ID: own, Servers: map[uint64]Addresses{}, Clients: map[uint64]string{}}
	for _, n := range slices.Sorted(maps.Keys(lines)) {
		id, err := strconv.ParseUint(n, 10, 8)
		if err != nil || id == 0 {
			s.fail("server.%.100s: the server id must be between 1 and 255", n)
		}
		if e.Servers[id], err = parseServer(lines[n]); err != nil {
			s.fail("server.%s=%.200s: %w", n, lines[n], err)
		}
		if _, client, _ := strings.Cut(lines[n], ";"); client != "" {
			e.Clients[id] = strings.TrimSpace(client)
		}
	}
	return e
}

// membership returns the server.N lines as ZooKeeper shows them in /zookeeper/config. A standalone
// server has none. The config version in the text is always 0, since reconfig is not supported.
func (e *Ensemble) membership() string {
	if e == nil {
		return ""
	}
	var w strings.Builder
	for _, id := range slices.Sorted(maps.Keys(e.Servers)) {
		_, port, _ := net.SplitHostPort(e.Servers[id].Relay)
		fmt.Fprintf(&w, "server.%d=%s:%s:participant", id, e.Servers[id].Quorum, port)
		if client := e.Clients[id]; strings.Contains(client, ":") {
			w.WriteString(";" + client)
		} else if client != "" {
			w.WriteString(";0.0.0.0:" + client)
		}
		w.WriteString("\n")
	}
	return w.String() + "version=0"
}

func readMyID(file string) (uint64, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return 0, fmt.Errorf("an ensemble member needs its server id in %s: %w", file, err)
	}
	number := strings.TrimSpace(string(text))
	id, err := strconv.ParseUint(number, 10, 8)
	if err != nil {
		return 0, fmt.Errorf("%s has %.100q, not a server id between 1 and 255", file, number)
	}
	return id, nil
}

// readAddresses returns the plaintext and the TLS address; either may be empty. own is the
// [host:]port in this server's server.N line.
func (s *zooCfg) readAddresses(own string) (plain, secure string) {
	plain, secure = s.listenAddress("clientPort"), s.listenAddress("secureClientPort")
	if own != "" {
		plain = s.mergeClientAddress(plain, own)
	}
	// As in ZooKeeper, port 0 disables a port. If that would disable both, port 0 picks a free port
	// instead.
	if hasFixedPort(plain) && !hasFixedPort(secure) {
		secure = ""
	} else if hasFixedPort(secure) && !hasFixedPort(plain) {
		plain = ""
	}
	switch {
	case plain == "" && secure == "":
		s.fail("clientPort is not set, nor secureClientPort, nor a client port in this server's server.N line%s", s.caseHint("clientPort"))
	case plain == "" && s.peek("clientPortAddress") != "" && s.peek("secureClientPortAddress") == "":
		s.fail("clientPortAddress is set but clientPort is not; secureClientPortAddress binds the TLS port")
	}
	return plain, secure
}

func hasFixedPort(addr string) bool { return addr != "" && !strings.HasSuffix(addr, ":0") }

// listenAddress returns host:port from portKey and its address key, such as clientPort and
// clientPortAddress. It returns "" if the port is not set.
func (s *zooCfg) listenAddress(portKey string) string {
	port := s.value(portKey)
	if port == "" {
		return ""
	}
	addr, err := address(portKey, s.host(portKey+"Address"), port)
	if err != nil {
		s.fail("%w", err)
	}
	return addr
}

// host reads a bind address. Java resolves an empty one to loopback.
func (s *zooCfg) host(key string) string {
	host := strings.Trim(s.value(key), "[]")
	if _, set := s.file[key]; set && host == "" {
		return "127.0.0.1"
	}
	return host
}

// mergeClientAddress combines clientPort and clientPortAddress with the client address of this
// server's line. A specific host wins over a wildcard, whichever of the two has it.
func (s *zooCfg) mergeClientAddress(static, own string) string {
	host, port, err := net.SplitHostPort(own)
	if err != nil {
		host, port = "", own
	}
	staticHost := s.host("clientPortAddress")
	if isWildcard(host) && staticHost != "" {
		host = staticHost
	}
	addr, err := address("the client port of this server's server.N line", host, port)
	if err != nil {
		s.fail("%w", err)
		return ""
	}
	_, port, _ = net.SplitHostPort(addr)
	if hasFixedPort(static) && !strings.HasSuffix(static, ":"+port) || !isWildcard(staticHost) && !sameHost(staticHost, host) {
		s.fail("clientPort and clientPortAddress differ from %s in this server's server.N line; remove one of them", own)
	}
	return addr
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func sameHost(a, b string) bool {
	if a == b {
		return true
	}
	ipA, errA := net.ResolveIPAddr("ip", a)
	ipB, errB := net.ResolveIPAddr("ip", b)
	return errA == nil && errB == nil && ipA.IP.Equal(ipB.IP)
}

// address joins host and port. key is the name of the port's config key, for error messages.
func address(key, host, port string) (string, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(port, "+"), 10, 16)
	if err != nil {
		return "", fmt.Errorf("%s is not a port: %.100q", key, port)
	}
	return net.JoinHostPort(host, strconv.FormatUint(n, 10)), nil
}

// parseServer parses the value of a server.N line: host:port:port[:participant][;client port].
func parseServer(line string) (a Addresses, err error) {
	line, _, _ = strings.Cut(line, ";")
	if strings.Contains(line, "|") {
		return a, errors.New("several addresses for one server are not supported; keep one host:port:port")
	}
	host, rest := line, ""
	if strings.HasPrefix(line, "[") {
		var ok bool
		host, rest, ok = strings.Cut(line[1:], "]:")
		if !ok {
			return a, fmt.Errorf("not [address]:port:port")
		}
	} else {
		host, rest, _ = strings.Cut(line, ":")
	}
	parts := strings.Split(rest, ":")
	if len(parts) == 3 && !strings.EqualFold(parts[2], "participant") {
		return a, fmt.Errorf("%.20s is not supported: all servers of an embedded ensemble are participants. "+
			"Remove it, or use Apache ZooKeeper", parts[2])
	}
	if host == "" || len(parts) < 2 || len(parts) > 3 {
		return a, fmt.Errorf("not host:port:port")
	}
	if a.Quorum, err = address("the first port", host, parts[0]); err == nil {
		a.Relay, err = address("the second port", host, parts[1])
	}
	return a, err
}

// bindAddress returns the address to listen on for a quorum or relay address, honouring
// quorumListenOnAllIPs.
func (c *Config) bindAddress(addr string) string {
	if !c.ListenOnAll {
		return addr
	}
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort("", port)
}
