package pages

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/zkstate"
)

func ZooKeeperPage() core.Page {
	return core.Page{Path: "/zookeeper", Title: "ZooKeeper", File: "zookeeper.html", Under: "/zookeeper", Entry: true, Pace: 5 * time.Second, Live: []string{"ensemble"}, Data: zooKeeperStatus}
}

// zooKeeperData is the ensemble and the controller's registration.
type zooKeeperData struct {
	NotUsed   bool   // a KRaft cluster
	NoAddress bool   // the console has no session
	Fault     string // why the session does not work
	Connect   string
	Servers   []core.EnsembleServer
	Serving   int
	Failing   int
	controllerZnodes
}

// controllerZnodes is what the console's session reads.
type controllerZnodes struct {
	ReadTime        string // of one read through the console's session; "": unknown
	Controller      int32  // -1: none
	ControllerSince time.Time
	ControllerEpoch int // -1: unknown
	Brokers         int // registered; -1: unknown
	Deleting        int // topics marked for deletion; -1: unknown
}

var unknownController = controllerZnodes{Controller: -1, ControllerEpoch: -1, Brokers: -1, Deleting: -1}

const (
	ensembleInterval = 10 * time.Second // ZooKeeper logs each four-letter command
	ensembleTimeout  = 3 * time.Second
)

// zooKeeperStatus needs no broker if the console has ZooKeeper's address.
func zooKeeperStatus(ctx context.Context, c *core.Console, _ core.Request) (any, error) {
	d := &zooKeeperData{NoAddress: c.ZooKeeper == nil, controllerZnodes: unknownController}
	var addresses []string
	var secure func(string) *tls.Config
	var reading sync.WaitGroup
	if d.NoAddress {
		s, err := c.Snapshot(ctx, 5*time.Second)
		if err != nil {
			return nil, err
		}
		d.NotUsed = s.ZooKeeper.State == cluster.ZooKeeperNotUsed
		for _, server := range s.ZooKeeper.Servers {
			addresses = append(addresses, server.Address)
		}
	} else {
		d.Connect, addresses, secure = c.ZooKeeper.Servers, serverAddresses(c.ZooKeeper.Servers), c.ZooKeeper.TLS
		reading.Go(func() {
			znodes, err := core.Read(ctx, c, "controller znodes", func(ctx context.Context) (controllerZnodes, error) {
				znodes := unknownController
				err := znodes.read(ctx, c)
				return znodes, err
			})
			d.Fault = core.Fault(err)
			if err == nil {
				d.controllerZnodes = znodes
			}
		})
	}
	servers, err := c.Session.Ensemble.Get(ctx, c, ensembleInterval, func(ctx context.Context) ([]core.EnsembleServer, error) {
		servers := make([]core.EnsembleServer, len(addresses))
		var all sync.WaitGroup
		for i, address := range addresses {
			all.Go(func() { servers[i] = querySrvr(ctx, address, secure) })
		}
		all.Wait()
		return servers, nil
	})
	reading.Wait()
	if errors.Is(err, core.ErrPending) {
		err = nil // their state is shown as unknown
	}
	d.Servers = servers
	for _, s := range servers {
		if s.Fault != "" {
			d.Failing++
		} else if s.Mode != "" {
			d.Serving++
		}
	}
	return d, err
}

func (d *controllerZnodes) read(ctx context.Context, c *core.Console) error {
	results, err := c.ReadZnodes(ctx, zkstate.Get("/controller"), zkstate.Exists("/brokers/ids"), zkstate.Exists("/admin/delete_topics"))
	if err != nil {
		return err
	}
	began := time.Now() // the session is open, so this times only the read
	epoch, err := c.ReadZnodes(ctx, zkstate.Get("/controller_epoch"))
	if err != nil {
		return err
	}
	took := time.Since(began)
	if err := results[0].Err; err != nil && !errors.Is(err, zkstate.ErrNoNode) {
		return fmt.Errorf("cannot read /controller: %w", err)
	} else if err == nil {
		controller, err := zkstate.DecodeController(results[0].Data)
		if err != nil {
			return errors.New("/controller has invalid data")
		}
		d.Controller, d.ControllerSince = controller.BrokerID, time.UnixMilli(controller.TimestampMs)
	}
	d.ReadTime = fmt.Sprintf("%.1f ms", took.Seconds()*1000)
	if n, err := zkstate.DecodeControllerEpoch(epoch[0].Data); err == nil && epoch[0].Err == nil {
		d.ControllerEpoch = int(n)
	}
	if results[1].Err == nil {
		d.Brokers = int(results[1].Stat.NumChildren)
	}
	if results[2].Err == nil {
		d.Deleting = int(results[2].Stat.NumChildren)
	}
	return nil
}

// serverAddresses lists the host:port of each server in a connect string.
func serverAddresses(connect string) []string {
	hosts, _, _ := strings.Cut(connect, "/")
	var addresses []string
	for address := range strings.SplitSeq(hosts, ",") {
		address = strings.TrimSpace(address)
		if address == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), "2181")
		}
		addresses = append(addresses, address)
	}
	return addresses
}

// querySrvr sends srvr, the only four-letter command that ZooKeeper allows by default.
func querySrvr(ctx context.Context, address string, secure func(string) *tls.Config) core.EnsembleServer {
	ctx, cancel := context.WithTimeout(ctx, ensembleTimeout)
	defer cancel()
	var response []byte
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		deadline, _ := ctx.Deadline()
		_ = conn.SetDeadline(deadline) // a failure shows in the write
		if secure != nil {
			conn = tls.Client(conn, secure(address))
		}
		defer conn.Close()
		if _, err = io.WriteString(conn, "srvr"); err == nil {
			response, err = io.ReadAll(io.LimitReader(conn, 4<<10))
		}
	}
	s := parseSrvr(address, string(response))
	if err != nil && len(response) == 0 {
		s.Fault = core.Fault(err)
	}
	return s
}

func parseSrvr(address, response string) core.EnsembleServer {
	fields := map[string]string{}
	for line := range strings.Lines(response) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		fields[name] = value
	}
	count := func(name string) int64 {
		n, err := strconv.ParseInt(fields[name], 10, 64)
		if err != nil {
			return -1
		}
		return n
	}
	s := core.EnsembleServer{
		Address: address, Mode: fields["Mode"], Zxid: fields["Zxid"], Latency: strings.ReplaceAll(fields["Latency min/avg/max"], "/", " / "),
		Connections: count("Connections"), Outstanding: count("Outstanding"), Znodes: count("Node count"),
	}
	if parts := strings.FieldsFunc(fields["Zookeeper version"], func(r rune) bool { return r == '-' || r == ',' }); len(parts) > 0 {
		s.Version = parts[0]
	}
	if strings.Contains(response, "not currently serving requests") || s.Mode == "read-only" {
		s.Fault = "not part of a quorum"
	}
	return s
}
