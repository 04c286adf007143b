package partial

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// The test process runs in a new network namespace, which has no route to the outside. That
// namespace routes between the brokers' namespaces, and holds ZooKeeper and the clients. The
// namespaces are unnamed, so the kernel removes each when its last process ends.
const (
	routerIP = "10.77.0.1"
	allHosts = "10.64.0.0/10"
	unusedIP = "10.77.0.2" // the router has no route to it
	// inNamespaceEnv is an environment variable that is set in the test process that runs in the
	// new namespace.
	inNamespaceEnv = "BARNABAS_PARTIAL_ISOLATED"
)

// noNetwork is the reason why the network namespace could not be set up, or nil. The tests cannot
// run without it.
var noNetwork error

func TestMain(m *testing.M) {
	switch {
	case !lane.IsLong():
	case os.Getenv(inNamespaceEnv) == "":
		cmd := inNewNetwork(exec.Command("/proc/self/exe", os.Args[1:]...))
		cmd.Env = append(os.Environ(), inNamespaceEnv+"=1")
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if noNetwork = cmd.Start(); noNetwork == nil {
			_ = cmd.Wait()
			os.Exit(cmd.ProcessState.ExitCode())
		}
	default:
		noNetwork = errors.Join(
			runWithInput(exec.Command("ip", "-batch", "-"), "link set lo up", "address add "+routerIP+"/32 dev lo"),
			os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0))
	}
	lane.LongSuite(m)
}

func needNetwork(t *testing.T) {
	t.Helper()
	lane.Need(t, noNetwork == nil, fmt.Sprintf("root and iproute2, for network namespaces (%v)", noNetwork))
	lane.Program(t, "nft")
	lane.Program(t, "nsenter")
}

func inNewNetwork(cmd *exec.Cmd) *exec.Cmd {
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	lane.Bind(cmd)
	return cmd
}

// runWithInput runs a program with lines as its input.
func runWithInput(cmd *exec.Cmd, lines ...string) error {
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s with %q: %w: %s", cmd, lines, err, out)
	}
	return nil
}

// background starts a program that ends with the test.
func background(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

// network is the subnet of one cluster, with a table of rules in the router.
type network struct {
	subnet int32
	table  string
	hosts  []*host
}

var subnets atomic.Int32

func newNetwork(t *testing.T) *network {
	t.Helper()
	needNetwork(t)
	n := &network{subnet: subnets.Add(1)}
	n.table = fmt.Sprint("cluster", n.subnet)
	script := []string{"add table ip " + n.table, "add chain ip " + n.table + " faults"}
	for _, hook := range []string{"input", "forward", "output"} {
		script = append(script, fmt.Sprintf("add chain ip %s %s { type filter hook %[2]s priority 0; jump faults; }", n.table, hook))
	}
	require.NoError(t, runWithInput(exec.Command("nft", "-f", "-"), script...))
	// Every packet passes through every table.
	t.Cleanup(func() { assert.NoError(t, runWithInput(exec.Command("nft", "-f", "-"), "delete table ip "+n.table)) })
	return n
}

// host is a network namespace with a link to the router.
type host struct {
	ip  string
	pid string // pid is the id of an idle process that keeps the namespace alive while the broker is down.
}

func (n *network) addHost(t *testing.T) *host {
	t.Helper()
	keeper := inNewNetwork(exec.Command("sleep", "infinity"))
	background(t, keeper)
	number := len(n.hosts) + 1
	h := &host{ip: fmt.Sprintf("10.%d.%d.%d", 77+n.subnet/256, n.subnet%256, number), pid: strconv.Itoa(keeper.Process.Pid)}
	link := fmt.Sprintf("c%dh%d", n.subnet, number)
	require.NoError(t, runWithInput(exec.Command("ip", "-batch", "-"),
		"link add "+link+" type veth peer name eth0 netns "+h.pid,
		"link set "+link+" up",
		"route add "+h.ip+"/32 dev "+link+" src "+routerIP))
	require.NoError(t, runWithInput(h.run(exec.Command("ip", "-batch", "-")),
		"link set lo up",
		"link set eth0 up",
		"address add "+h.ip+" peer "+routerIP+" dev eth0",
		"route add "+allHosts+" via "+routerIP))
	n.hosts = append(n.hosts, h)
	return h
}

// run returns a command that runs cmd on the host. nsenter execs, so the process id is cmd's.
func (h *host) run(cmd *exec.Cmd) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--target", h.pid, "--net", cmd.Path}, cmd.Args[1:]...)...)
}

// redirect sends the host's connections for one broker to another address, until undo is called.
func (h *host) redirect(t *testing.T, broker, to string) (undo func()) {
	t.Helper()
	nft := func(lines ...string) {
		require.NoError(t, runWithInput(h.run(exec.Command("nft", "-f", "-")), lines...))
	}
	nft("add table ip redirects", "add chain ip redirects output { type nat hook output priority -100; }",
		"add rule ip redirects output ip daddr "+broker+" tcp dport "+brokerPort+" dnat to "+to)
	return func() { nft("flush chain ip redirects output") }
}

// apply adds nftables rules to the router, all at the same instant.
func (n *network) apply(t *testing.T, rules ...string) {
	t.Helper()
	var script []string
	for _, rule := range rules {
		script = append(script, "add rule ip "+n.table+" faults "+rule)
	}
	require.NoError(t, runWithInput(exec.Command("nft", "-f", "-"), script...))
}

func (n *network) heal(t *testing.T) {
	t.Helper()
	require.NoError(t, runWithInput(exec.Command("nft", "-f", "-"), "flush chain ip "+n.table+" faults"))
}

// losePackets drops a share of the packets from and to each host, each packet with that chance.
// The receiver drops them: a sender's TCP would notice a drop in its own namespace.
func (n *network) losePackets(t *testing.T, percent int) {
	t.Helper()
	drop := fmt.Sprintf("numgen random mod 100 < %d drop", percent)
	for _, h := range n.hosts {
		require.NoError(t, runWithInput(h.run(exec.Command("nft", "-f", "-")), "add table ip loss",
			"add chain ip loss input { type filter hook input priority 0; iif eth0 "+drop+"; }"))
		n.apply(t, matchPackets(h.ip, routerIP)+drop)
	}
}

// matchPackets begins a rule for the packets from one address or prefix to another.
func matchPackets(from, to string) string { return "ip saddr " + from + " ip daddr " + to + " " }

// cutRules drop the packets between a and each of the others, in both directions.
func cutRules(a string, others ...string) (rules []string) {
	for _, b := range others {
		rules = append(rules, matchPackets(a, b)+"drop", matchPackets(b, a)+"drop")
	}
	return rules
}

// portRules drop the packets of connections to one port of a server, in both directions.
func portRules(client, server, port string) []string {
	return []string{matchPackets(client, server) + "tcp dport " + port + " drop", matchPackets(server, client) + "tcp sport " + port + " drop"}
}

// blockNewConnectionsRule is a rule that blocks new connections from client to server. Established
// connections keep working.
func blockNewConnectionsRule(client, server string) string {
	return matchPackets(client, server) + "tcp flags & (syn | ack) == syn drop"
}

// resetConnectionsRules are rules that also reset the client's connections to the server's broker.
func resetConnectionsRules(client, server string) []string {
	return []string{blockNewConnectionsRule(client, server), matchPackets(client, server) + "tcp dport " + brokerPort + " reject with tcp reset"}
}
