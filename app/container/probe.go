package container

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
)

// The health check asks the server through a Unix socket, so that it needs no port, certificate or
// password. The request is one byte; the response is "ok" or the reason why not.
const (
	socketVariable = "BARNABAS_PROBE_SOCKET"
	probeTimeout   = 5 * time.Second
	passed         = "ok"
)

// ServeProbe responds to Probe with the result of check, if BARNABAS_PROBE_SOCKET is set.
func ServeProbe(check func(inSync bool) error, log *logrus.Entry) (stop func()) {
	path := os.Getenv(socketVariable)
	if path == "" {
		return func() {}
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		_ = os.Remove(path) // left by a killed process
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		log.WithError(err).Warnf("Cannot listen on %s; the health check will fail", socketVariable)
		return func() {}
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err != nil {
				time.Sleep(time.Second) // out of file descriptors
				continue
			}
			_ = conn.SetDeadline(time.Now().Add(probeTimeout))
			request, response := []byte{0}, passed
			if _, err = conn.Read(request); err == nil {
				err = check(request[0] == 'i')
			}
			if err != nil {
				response = err.Error()
			}
			_, _ = io.WriteString(conn, response)
			_ = conn.Close()
		}
	}()
	return func() { _ = listener.Close() }
}

// Probe returns nil if the server in this container is ready.
func Probe(inSync bool) error {
	path, request := os.Getenv(socketVariable), "s"
	if path == "" {
		return errors.New(socketVariable + " is not set; set it to the same path for the server and the probe")
	}
	if inSync {
		request = "i"
	}
	response, err := exchange("unix", path, nil, request)
	if err != nil {
		return fmt.Errorf("the server has not started, or does not respond: %w", err)
	}
	if response != passed {
		return fmt.Errorf("not ready: %s", response)
	}
	return nil
}

// ExpectServer records that this container runs a server, so that the health check fails if that
// exits and the container lives on.
func ExpectServer() {
	if path := os.Getenv(socketVariable); path != "" {
		_ = os.WriteFile(path+expectedSuffix, nil, 0o644) // ServeProbe reports an unusable path
	}
}

const expectedSuffix = ".expected"

// startsServer matches the commands that lead to a server which responds to Probe.
var startsServer = regexp.MustCompile(`/etc/(confluent|kafka)/docker/(run|launch)|(^|\s|/kafka|/zookeeper)/run\.sh|start-kafka\.sh|kafka-server-start|` +
	`barnabas\s+(broker|container\s+(start|broker|zookeeper))|docker-entrypoint\.sh\s+start|testcontainers_start\.sh`)

// RunsServer tells whether the container has run a server, or is about to: its command, or a script
// that the command names, may first wait for something else. root is the container's root
// directory.
func RunsServer(root fs.FS) bool {
	socket := strings.TrimPrefix(os.Getenv(socketVariable), "/")
	for _, path := range []string{socket, socket + expectedSuffix} {
		if _, err := fs.Stat(root, path); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	command, err := fs.ReadFile(root, "proc/1/cmdline")
	line := strings.ReplaceAll(string(command), "\x00", " ")
	if err != nil || startsServer.MatchString(line) {
		return true
	}
	const maxScript = 1 << 16
	for _, word := range strings.FieldsFunc(line, func(c rune) bool { return strings.ContainsRune(" \t\n;&|'\"", c) }) {
		if !strings.HasPrefix(word, "/") {
			word = "/proc/1/cwd/" + word
		}
		name := path.Clean(word)[1:]
		if info, err := fs.Stat(root, name); err == nil && info.Mode().IsRegular() && info.Size() < maxScript && name != "docker-entrypoint.sh" {
			if script, _ := fs.ReadFile(root, name); startsServer.Match(script) {
				return true
			}
		}
	}
	return false
}

// LocalAddress returns the address at which a process reaches its own listener.
func LocalAddress(listener string) string {
	host, port, _ := net.SplitHostPort(listener)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	return net.JoinHostPort(host, port)
}

// ZooKeeperServes returns nil if the server at address is standalone or part of a quorum. For a TLS
// port, server is that port's config, whose certificate then also identifies the client.
func ZooKeeperServes(address string, server *tls.Config) error {
	var client *tls.Config
	if server != nil {
		client = &tls.Config{Certificates: server.Certificates, InsecureSkipVerify: true} // the peer is this process
	}
	response, err := exchange("tcp", address, client, "srvr")
	if err == nil && !strings.Contains(response, "Mode: ") {
		err = fmt.Errorf("ZooKeeper at %s does not serve requests: %.200s", address, response)
	}
	return err
}

func exchange(network, address string, secure *tls.Config, request string) (string, error) {
	conn, err := net.DialTimeout(network, address, probeTimeout)
	if err != nil {
		return "", err
	}
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(probeTimeout))
	if _, err := io.WriteString(conn, request); err != nil {
		return "", err
	}
	response, err := io.ReadAll(io.LimitReader(conn, 1<<16))
	return string(response), err
}
