package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/host/network"
	"barnabas/internal/host/network/memnet"
	"barnabas/zkstate/embedded"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/embedded/proto"
)

// servers is an ensemble that runs in this process. Each server has its own config, so it may reach
// the others at different addresses.
type servers struct {
	t     *testing.T
	cfg   []embedded.Config
	up    []*embedded.Server
	ports int
	net   network.Network // of the clients

	// Only in virtual time.
	links *memnet.Network
	hosts []*memnet.Host
}

// newServers makes n servers, numbered from 1, and starts none.
func newServers(t *testing.T, n int) *servers { return newServersAt(t, n, lane.Ports(t, 3*n)) }

// electionTime is the most that an ensemble in virtual time may take to notice a silent server, or
// to catch up with a new leader.
const electionTime = 4 * time.Second

// inVirtualTime runs a parallel test with n servers, of which none is started.
func inVirtualTime(t *testing.T, n int, test func(*testing.T, *servers)) {
	t.Parallel()
	lane.Virtual(t, func(t *testing.T) { test(t, newVirtualServers(t, n)) })
}

func newVirtualServers(t *testing.T, n int) *servers {
	e := newServersAt(t, n, 2181)
	e.links = &memnet.Network{Latency: 5 * time.Millisecond} // the clients of a history never pause
	e.net = e.links.NewHost()
	for i := range e.cfg {
		e.hosts = append(e.hosts, e.links.NewHost())
		e.cfg[i].Network = e.hosts[i]
		e.cfg[i].UnsafeNoSync = true // these tests cut no power
	}
	return e
}

// newServersAt uses 3*n ports, from the given one on.
func newServersAt(t *testing.T, n, ports int) *servers {
	e := &servers{t: t, up: make([]*embedded.Server, n), ports: ports, net: network.OS}
	for i := range n {
		e.cfg = append(e.cfg, embedded.Config{
			Addr: e.addr(i, 0), DataDir: t.TempDir(), Log: quietLog(), FourLetterWhitelist: []string{"*"}, MinSessionTimeout: time.Second,
			Ensemble: &embedded.Ensemble{ID: uint64(i + 1), Servers: map[uint64]embedded.Addresses{}},
		})
		for j := range n {
			e.cfg[i].Ensemble.Servers[uint64(j+1)] = embedded.Addresses{Quorum: e.addr(j, 1), Relay: e.addr(j, 2)}
		}
	}
	t.Cleanup(func() {
		for i := range n {
			e.stop(i)
		}
	})
	return e
}

func (e *servers) addr(i, which int) string { return fmt.Sprintf("127.0.0.1:%d", e.ports+3*i+which) }

func (e *servers) start(indexes ...int) {
	e.t.Helper()
	for _, i := range indexes {
		srv, err := embedded.Start(e.cfg[i])
		require.NoError(e.t, err)
		e.up[i] = srv
	}
}

func (e *servers) stop(indexes ...int) {
	for _, i := range indexes {
		if e.up[i] != nil {
			require.NoError(e.t, e.up[i].Close())
			e.up[i] = nil
		}
	}
}

// setLinksOf cuts or heals the links between server i and the other servers. Clients still reach it.
func (e *servers) setLinksOf(i int, set func(a, b *memnet.Host)) {
	for j, other := range e.hosts {
		if j != i {
			set(e.hosts[i], other)
		}
	}
}

// dial connects to server i, retrying until the server accepts sessions.
func (e *servers) dial(i int, s client.Session) *client.Conn {
	e.t.Helper()
	return dialServing(e.t, e.net, e.addr(i, 0), s, nil)
}

func dialServing(t *testing.T, n network.Network, addr string, s client.Session, onEvent func(client.Event)) (c *client.Conn) {
	t.Helper()
	require.Eventually(t, func() (ok bool) {
		var err error
		c, err = client.DialOn(n, addr, 20*time.Second, s, onEvent)
		require.NotErrorIs(t, err, client.ErrExpired)
		return err == nil
	}, time.Minute, 20*time.Millisecond)
	t.Cleanup(c.Drop)
	return c
}

// leader waits until a server is leader, and returns its index.
func (e *servers) leader() (leader int) {
	e.t.Helper()
	require.Eventually(e.t, func() bool {
		for i, srv := range e.up {
			if srv != nil && strings.Contains(e.fourLetterWord(i, "srvr"), "Mode: leader") {
				leader = i
				return true
			}
		}
		return false
	}, time.Minute, 20*time.Millisecond)
	return leader
}

// makeLeader restarts the current leader repeatedly until server i is elected.
func (e *servers) makeLeader(i int) {
	e.t.Helper()
	for l := e.leader(); l != i; l = e.leader() {
		e.stop(l)
		e.leader()
		e.start(l)
		e.awaitFollowers(2)
	}
}

// awaitFollowers waits until the leader reports n synced followers.
func (e *servers) awaitFollowers(n int) {
	e.t.Helper()
	require.Eventually(e.t, func() bool {
		for i := range e.cfg {
			if strings.Contains(e.fourLetterWord(i, "mntr"), fmt.Sprintf("zk_synced_followers\t%d\n", n)) {
				return true
			}
		}
		return false
	}, time.Minute, 20*time.Millisecond)
}

// fourLetterWord sends a four-letter command to server i and returns the response, or "" if there is none.
func (e *servers) fourLetterWord(i int, what string) string {
	nc, err := network.DialWithin(context.Background(), e.net, e.addr(i, 0), time.Second)
	if err != nil {
		return ""
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(10 * time.Second))
	_, _ = io.WriteString(nc, what)
	response, _ := io.ReadAll(nc)
	return string(response)
}

func exists(t *testing.T, c *client.Conn, path string) bool {
	t.Helper()
	_, err := c.Call(proto.OpExists, &proto.ReadRequest{Path: path})
	var code *client.Error
	if errors.As(err, &code) && code.Code == proto.NoNode {
		return false
	}
	require.NoError(t, err)
	return true
}

func TestEveryMemberServesTheSameTree(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, e *servers) {
		e.start(0, 1)
		require.Equal(t, "This ZooKeeper instance is not currently serving requests\n", e.fourLetterWord(0, "srvr"), "it begins with all its servers")
		require.Equal(t, "imok", e.fourLetterWord(0, "ruok"))
		e.start(2)
		leader := e.leader()
		require.Equal(t, 2, leader, "as with ZooKeeper the largest number leads at first")

		seen := make(chan client.Event, 1)
		watcher := dialServing(t, e.net, e.addr((leader+1)%3, 0), client.Session{}, func(ev client.Event) { seen <- ev })
		_, err := watcher.Call(proto.OpExists, &proto.ReadRequest{Path: "/a", Watch: true})
		require.Error(t, err)
		for i := range 3 {
			c := e.dial(i, client.Session{})
			_, err := c.Call(proto.OpCreate2, create("/"+string(rune('a'+i)), "x", 1))
			require.NoError(t, err)
			for j := range 3 {
				require.True(t, exists(t, e.dial(j, client.Session{}), "/"+string(rune('a'+i))))
			}
			if i == 0 {
				require.Equal(t, client.Event{Type: proto.NodeCreated, Path: "/a"}, <-seen)
				require.NoError(t, c.Close())
				require.False(t, exists(t, watcher, "/a"), "an ephemeral ends with its session")
			}
		}
		for i := range 3 {
			mode := "Mode: follower\nNode count: "
			if i == leader {
				mode = "Mode: leader\nNode count: "
			}
			require.Contains(t, e.fourLetterWord(i, "srvr"), mode)
			require.Contains(t, e.fourLetterWord(i, "conf"), fmt.Sprintf("serverId=%d\n", i+1))
			require.Equal(t, "rw", e.fourLetterWord(i, "isro"))
		}
		time.Sleep(electionTime)
		require.Contains(t, e.fourLetterWord(leader, "mntr"), "zk_synced_followers\t2\n")
	})
}

func TestAMinorityServesNoClients(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, e *servers) {
		e.start(0, 1, 2)
		leader := e.leader()
		c := e.dial(leader, client.Session{})
		e.stop((leader+1)%3, (leader+2)%3)
		<-c.Done()
		require.Equal(t, "This ZooKeeper instance is not currently serving requests\n", e.fourLetterWord(leader, "stat"))
		_, err := client.DialOn(e.net, e.addr(leader, 0), time.Second, client.Session{}, nil)
		require.Error(t, err)
		e.start((leader + 1) % 3)
		c = e.dial(leader, c.Session())
		_, err = c.Call(proto.OpCreate2, create("/again", "", 0))
		require.NoError(t, err)
	})
}

// Leaders are stopped under load. Sessions and their ephemeral nodes survive, no acknowledged node
// is lost, and no version is assigned twice.
func TestNoAcknowledgedWriteIsLostWhenLeadersStop(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, e *servers) {
		e.start(0, 1, 2)
		keeper := e.dial(e.leader(), client.Session{})
		_, err := keeper.Call(proto.OpCreate2, create("/alive", "", 1))
		require.NoError(t, err)
		h := newHistory(t, e, []int{0, 1, 2})
		for round := range 5 {
			h.awaitRounds(150)
			leader := e.leader()
			if round == 2 {
				// The followers get all that a stopped leader has sent, even the uncommitted writes.
				// This leader's last messages do not reach them.
				e.setLinksOf(leader, e.links.Cut)
				time.Sleep(100 * time.Millisecond)
			}
			e.stop(leader)
			keeper.Drop()
			keeper = e.dial((leader+1)%3, keeper.Session())
			require.True(t, exists(t, keeper, "/alive"), "the session lived on")
			h.awaitRounds(100)
			e.setLinksOf(leader, e.links.Heal)
			e.start(leader)
		}
		h.end()
		h.verify(e.dial(0, client.Session{}))
	})
}

// A leader may have queued requests when it loses its majority. Their bytes must not count against
// its limit on queued requests when it leads again.
func TestADeposedLeaderReleasesItsRequestBudget(t *testing.T) {
	t.Parallel()
	e := newServers(t, 3)
	e.start(0, 1, 2)
	leader := e.leader()
	c := e.dial(leader, client.Session{})
	_, err := c.Call(proto.OpCreate2, create("/large", "", 0))
	require.NoError(t, err)
	var running sync.WaitGroup
	defer running.Wait()
	first := make(chan struct{}, 1)
	for range 10 {
		c := e.dial(leader, client.Session{})
		for range 12 {
			running.Go(func() {
				for {
					if _, err := c.Call(proto.OpSetData, &proto.SetDataRequest{Path: "/large", Data: make([]byte, 1<<20-100), Version: -1}); err != nil {
						return
					}
					select {
					case first <- struct{}{}:
					default:
					}
				}
			})
		}
	}
	<-first
	e.stop((leader+1)%3, (leader+2)%3)
	running.Wait() // the leader has stepped down and closed the connections
	e.start((leader+1)%3, (leader+2)%3)
	e.awaitFollowers(2)
	e.makeLeader(leader)
	c = e.dial(leader, client.Session{})
	require.True(t, exists(t, c, "/large"))
}

// A server whose dataDir was emptied rejoins, and then counts toward the majority again.
func TestAServerWithAnEmptiedDataDirRejoins(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, e *servers) {
		e.start(0, 1, 2)
		leader := e.leader()
		lost, other := (leader+1)%3, (leader+2)%3
		c := e.dial(leader, client.Session{})
		_, err := c.Call(proto.OpCreate2, create("/kept", "", 0))
		require.NoError(t, err)
		e.stop(lost)
		e.awaitFollowers(1)
		require.NoError(t, os.Remove(filepath.Join(e.cfg[lost].DataDir, "embedded-zookeeper.db")))
		_, err = c.Call(proto.OpCreate2, create("/meanwhile", "", 0))
		require.NoError(t, err)
		e.start(lost)
		e.awaitFollowers(2)
		e.stop(other) // now a majority needs the rejoined server
		c = e.dial(lost, client.Session{})
		require.True(t, exists(t, c, "/kept"))
		require.True(t, exists(t, c, "/meanwhile"))
		e.start(other)
		e.stop(leader)
		c = e.dial(lost, c.Session())
		require.True(t, exists(t, c, "/meanwhile"))
	})
}

// An ensemble grows from three to five servers: a rolling restart with the new server list, then
// the start of the new servers.
func TestAnEnsembleGrowsByARollingConfigChange(t *testing.T) {
	inVirtualTime(t, 5, func(t *testing.T, e *servers) {
		longer := make([]*embedded.Ensemble, 3)
		for i := range 3 {
			longer[i] = e.cfg[i].Ensemble
			servers := maps.Clone(longer[i].Servers)
			delete(servers, 4)
			delete(servers, 5)
			e.cfg[i].Ensemble = &embedded.Ensemble{ID: longer[i].ID, Servers: servers}
		}
		e.start(0, 1, 2)
		c := e.dial(0, client.Session{})
		_, err := c.Call(proto.OpCreate2, create("/before", "", 0))
		require.NoError(t, err)
		for i := range 3 {
			e.stop(i)
			e.cfg[i].Ensemble = longer[i]
			e.start(i)
			e.dial(i, client.Session{}).Drop()
		}
		e.start(3, 4)
		time.Sleep(electionTime)
		require.Contains(t, e.fourLetterWord(e.leader(), "mntr"), "zk_synced_followers\t4\n")
		e.stop(0, 1) // stop two of the original three servers
		c = e.dial(4, c.Session())
		require.True(t, exists(t, c, "/before"))
		_, err = c.Call(proto.OpCreate2, create("/after", "", 0))
		require.NoError(t, err)
	})
}

func TestAStandaloneServersDataSeedsAnEnsemble(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, e *servers) {
		alone := e.cfg[0]
		alone.Ensemble = nil
		srv, err := embedded.Start(alone)
		require.NoError(t, err)
		c := e.dial(0, client.Session{})
		_, err = c.Call(proto.OpCreate2, create("/before", "", 0))
		require.NoError(t, err)
		c.Drop()
		require.NoError(t, srv.Close())
		e.start(0, 1, 2)
		c = e.dial(1, c.Session())
		require.True(t, exists(t, c, "/before"), "the session, too, lives on")

		// This server provided the ensemble's initial state. After it loses its disk, it must rejoin
		// like any other server.
		e.stop(0)
		e.awaitFollowers(1)
		require.NoError(t, os.Remove(filepath.Join(e.cfg[0].DataDir, "embedded-zookeeper.db")))
		e.start(0)
		e.awaitFollowers(2)
		e.makeLeader(0)
		require.True(t, exists(t, e.dial(0, c.Session()), "/before"))

		two := newVirtualServers(t, 2)
		for i := range 2 {
			cfg := two.cfg[i]
			cfg.Ensemble = nil
			srv, err := embedded.Start(cfg)
			require.NoError(t, err)
			require.NoError(t, srv.Close())
		}
		two.start(0, 1)
		<-two.up[0].Done()
		require.ErrorContains(t, two.up[0].Err(), "each have their own data")
		<-two.up[1].Done()
	})
}

// Malformed input on the quorum and relay ports does not disturb the ensemble.
func TestTheMemberPortsTolerateMalformedInput(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, e *servers) {
		e.start(0, 1, 2)
		c := e.dial(e.leader(), client.Session{})
		for _, hostile := range []string{
			"", "\x00", "GET / HTTP/1.1\r\n\r\n", "\xff\xff\xff\xff", "\x7f\xff\xff\xff" + strings.Repeat("x", 100), "\x00\x00\x00\x02{}",
			"\x00\x00\x00\x30" + `{"protocol":"barnabas-quorum-1","from":2,"to":1}  `, "\x00\x00\x00\x31" + `{"protocol":"barnabas-relay-1","client":"nobody"}`,
			"\x00\x00\x00\x36" + `{"protocol":"barnabas-relay-1","client":"127.0.0.1:1"}` + "\xff\xff\xff\xff",
		} {
			for i := range 3 {
				for _, port := range []int{1, 2} {
					nc, err := e.net.DialContext(t.Context(), "tcp", e.addr(i, port))
					require.NoError(t, err)
					_, _ = io.WriteString(nc, hostile)
					_ = nc.(interface{ CloseWrite() error }).CloseWrite()
					_ = nc.SetReadDeadline(time.Now().Add(time.Minute))
					_, _ = io.Copy(io.Discard, nc)
					_ = nc.Close()
				}
			}
		}
		require.False(t, exists(t, c, "/x"), "it goes on")
	})
}
