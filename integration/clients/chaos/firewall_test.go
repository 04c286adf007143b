package chaos

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// Each parallel cluster has a slot, and each test process has its own slots. A slot is a range of
// uids, one for each broker, so that firewall rules can match a broker's packets.
const (
	maxSlots       = 4
	brokersPerSlot = 5
)

var firstUser = 61000 + os.Getpid()%100*maxSlots*brokersPerSlot

var freeSlots = func() chan int {
	free := make(chan int, maxSlots)
	for p := range maxSlots {
		free <- p
	}
	return free
}()

// acquireSlot waits for a free slot and holds it until the test ends.
func acquireSlot(t testing.TB) int {
	p := <-freeSlots
	t.Cleanup(func() { freeSlots <- p })
	return p
}

// firewall cuts brokers off by silently dropping packets, like a broken switch. It matches a
// broker's outgoing packets by the uid of its process, and its incoming packets by the ports of its
// listeners.
type firewall struct{ table string }

// newFirewall creates an nftables table for a slot, or returns nil if that is not allowed.
func newFirewall(t testing.TB, slot int) *firewall {
	f := &firewall{fmt.Sprintf("barnabas_chaos_%d_%d", os.Getpid(), slot)}
	if os.Geteuid() != 0 {
		lane.LeftOut(t, "cut links: a firewall needs root")
		return nil
	}
	script := "add table inet %[1]s\n" +
		"add chain inet %[1]s out { type filter hook output priority 0; }\n" +
		"add chain inet %[1]s in { type filter hook input priority 0; }\n"
	if err := nft(fmt.Sprintf(script, f.table)); err != nil {
		lane.LeftOut(t, "cut links: no firewall: %v", err)
		return nil
	}
	t.Cleanup(func() { _ = nft("delete table inet " + f.table) })
	return f
}

func nft(script string) error {
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (f *firewall) drop(t testing.TB, rules ...string) {
	t.Helper()
	var script strings.Builder
	for _, r := range rules {
		fmt.Fprintf(&script, "add rule inet %s %s drop\n", f.table, r)
	}
	require.NoError(t, nft(script.String()))
}

// ports formats the ports of the addresses as an nftables set.
func ports(t testing.TB, addrs ...string) string {
	t.Helper()
	var list []string
	for _, a := range addrs {
		_, p, err := net.SplitHostPort(a)
		require.NoError(t, err)
		list = append(list, p)
	}
	return "{ " + strings.Join(list, ", ") + " }"
}

func (f *firewall) blockAll(t testing.TB, uid int, broker []string, _ string) {
	f.drop(t, fmt.Sprintf("out meta skuid %d", uid), "in tcp dport "+ports(t, broker...))
}

func (f *firewall) blockZooKeeper(t testing.TB, uid int, _ []string, zookeeper string) {
	f.drop(t, fmt.Sprintf("out meta skuid %d tcp dport %s", uid, ports(t, zookeeper)))
}

func (f *firewall) blockAllButZooKeeper(t testing.TB, uid int, broker []string, zookeeper string) {
	f.drop(t, fmt.Sprintf("out meta skuid %d tcp dport != %s", uid, ports(t, zookeeper)), "in tcp dport "+ports(t, broker...))
}

// clearRules removes the rules of all brokers, since the faults of a round end together.
func (f *firewall) clearRules(t testing.TB) {
	t.Helper()
	require.NoError(t, nft(fmt.Sprintf("flush chain inet %[1]s out\nflush chain inet %[1]s in", f.table)))
}
