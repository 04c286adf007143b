package cli

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/config"
	"barnabas/tools/input/quickstartfile"
)

// checkConfigs validates the brokers' config, and notes whether their listener is secured.
func (q *quickstart) checkConfigs() error {
	values, err := config.New(q.consoleBrokerConfig())
	if err != nil {
		return err
	}
	for _, key := range values.Unknown() {
		if _, given := q.layout.Overrides[key]; given {
			return fmt.Errorf("--override: %.100s is not a broker config", key)
		}
	}
	if dirs := values.LogDirs(); !slices.Equal(dirs, []string{brokerDir(q.data, 1)}) {
		return fmt.Errorf("--data %q is not valid in log.dirs; choose a path without commas and without leading or trailing spaces", q.data)
	}
	listeners, err := values.Listeners()
	if err != nil {
		return err
	}
	q.secured = listeners[0].Protocol != "PLAINTEXT"
	return nil
}

// portUse is a port, the component that listens on it, and the flag that sets it.
type portUse struct {
	port            int
	component, flag string
}

// choosePorts checks the given ports, reserves free ones for those that are 0, and sets the addresses.
func (q *quickstart) choosePorts() error {
	ports := []portUse{{q.layout.ZooKeeperPort, "ZooKeeper", "--zookeeper-port"}}
	for _, m := range q.layout.Brokers {
		ports = append(ports, portUse{m.Port, fmt.Sprintf("broker %d", m.ID), "--port"})
	}
	if q.layout.ConsolePort != 0 {
		ports = append(ports, portUse{q.layout.ConsolePort, "the web console", "--console-port"})
	}
	taken := map[int]portUse{}
	for _, p := range ports {
		if other, twice := taken[p.port]; twice && p.port != 0 {
			return fmt.Errorf("port %d is assigned to both %s and %s; choose another with %s or %s", p.port, other.component, p.component, other.flag, p.flag)
		}
		taken[p.port] = p
	}
	var addresses []string
	for _, p := range ports {
		address, err := q.claimPort(p.port)
		if err != nil {
			return fmt.Errorf("cannot listen on port %d for %s (%v); choose another with %s", p.port, p.component, err, p.flag)
		}
		addresses = append(addresses, address)
	}
	q.reserved.AllowListeners()
	q.zkAddr = addresses[0]
	q.addrs = map[int]string{}
	for i, m := range q.layout.Brokers {
		q.addrs[m.ID] = addresses[1+i]
	}
	return nil
}

// claimPort returns the address of a port on which a server can listen. For port 0 it reserves a free
// one. A given port is only checked: the connections of the last run may still linger on it, which
// prevents a reservation but not a listener.
func (q quickstart) claimPort(port int) (string, error) {
	if port == 0 {
		free, err := q.reserved.Reserve(0)
		return loopback(free), err
	}
	l, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return "", errors.Unwrap(err)
	}
	return loopback(port), l.Close()
}

// claimBrokerPort is claimPort for a broker that starts later.
func (q quickstart) claimBrokerPort(m member) (string, error) {
	address, err := q.claimPort(m.Port)
	if err != nil {
		return "", fmt.Errorf("cannot listen on port %d for broker %d (%v)", m.Port, m.ID, err)
	}
	q.reserved.AllowListeners()
	return address, nil
}

func (q quickstart) checkData() error {
	info, err := os.Stat(q.data)
	if errors.Is(err, os.ErrNotExist) {
		parent := filepath.Dir(filepath.Clean(q.data))
		for {
			if _, err := os.Stat(parent); err == nil || parent == filepath.Dir(parent) {
				break
			}
			parent = filepath.Dir(parent)
		}
		err := writable(parent, q.data)
		// A home may be the only writable place: the minimal image starts in /, and its volume is HOME.
		if home, _ := os.UserHomeDir(); err != nil && writable(home, home) == nil {
			return fmt.Errorf("%w, such as --data %s", err, shellWord(filepath.Join(home, quickstartfile.DefaultData)))
		}
		return err
	}
	if err != nil {
		return fmt.Errorf("cannot read the data directory %s: %w", q.data, err)
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is a file, not a directory; choose another path with --data", q.data)
	}
	if err := writable(q.data, q.data); err != nil {
		return err
	}
	entries, err := os.ReadDir(q.data)
	if err != nil {
		return fmt.Errorf("cannot read the data directory %s: %w", q.data, err)
	}
	if _, err := os.Stat(q.zooKeeperDir()); err == nil || len(entries) == 0 {
		return nil
	}
	for _, e := range entries {
		meta, err := os.ReadFile(filepath.Join(q.data, e.Name(), "meta.properties"))
		if err != nil {
			continue
		}
		id := "unknown"
		if _, after, ok := bytes.Cut(meta, []byte("cluster.id=")); ok {
			line, _, _ := bytes.Cut(after, []byte("\n"))
			id = string(line)
		}
		return fmt.Errorf("%s has log directories of cluster %s, but its ZooKeeper data in %s is missing; "+
			"restore it, or choose an empty directory with --data (nothing was changed)", q.data, id, q.zooKeeperDir())
	}
	return fmt.Errorf("%s is neither empty nor a quickstart data directory; choose another with --data (nothing was changed)", q.data)
}

// writable checks that this process may create files in dir. shown is the value of --data.
func writable(dir, shown string) error {
	if err := syscall.Access(dir, 2 /* W_OK */); err != nil {
		return fmt.Errorf("the data directory %s cannot be written (%v on %s); choose another with --data", shown, err, dir)
	}
	return nil
}
