package container

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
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
	response, err := exchange("unix", path, request)
	if err != nil {
		return fmt.Errorf("the server has not started, or does not respond: %w", err)
	}
	if response != passed {
		return fmt.Errorf("not ready: %s", response)
	}
	return nil
}

// ZooKeeperServes returns nil if the server at address is standalone or part of a quorum.
func ZooKeeperServes(address string) error {
	response, err := exchange("tcp", address, "srvr")
	if err == nil && !strings.Contains(response, "Mode: ") {
		err = fmt.Errorf("ZooKeeper at %s does not serve requests: %.200s", address, response)
	}
	return err
}

func exchange(network, address, request string) (string, error) {
	conn, err := net.DialTimeout(network, address, probeTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(probeTimeout))
	if _, err := io.WriteString(conn, request); err != nil {
		return "", err
	}
	response, err := io.ReadAll(io.LimitReader(conn, 1<<16))
	return string(response), err
}
