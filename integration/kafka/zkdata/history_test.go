package zkdata

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/embedded/proto"
	"barnabas/zkstate/zktest"
)

var record = flag.Bool("record", false, "save small histories as the fixtures of zkstate/embedded")

// zooKeeperVariant is a version of Apache ZooKeeper with a config.
type zooKeeperVariant struct {
	// kafka is the Kafka release that bundles this ZooKeeper. If it is empty, the jars are in
	// BARNABAS_ZOOKEEPER_JARS.
	name, kafka string
	lines       []string
}

const separateLogs = "dataLogDir=$HOME/log"

func (v zooKeeperVariant) jars(t *testing.T) string {
	if v.kafka == "" {
		return os.Getenv("BARNABAS_ZOOKEEPER_JARS")
	}
	return lane.KafkaJars(t, v.kafka)
}

func variants() []zooKeeperVariant {
	all := []zooKeeperVariant{
		{"3.4.10", "1.1.1", nil},
		{"3.5.9", "2.8.2", []string{separateLogs}},
		{"3.8.4", "3.9.1", nil},
		{"3.8.4-gz", "3.9.1", []string{separateLogs, "snapshot.compression.method=gz", "closeSessionTxn.enabled=false"}},
		{"3.8.4-snappy", "3.9.1", []string{"snapshot.compression.method=snappy", "digest.enabled=false"}},
	}
	if dir := os.Getenv("BARNABAS_ZOOKEEPER_JARS"); dir != "" {
		all = append(all, zooKeeperVariant{name: filepath.Base(dir)})
	}
	return all
}

var acls = [][]proto.ACL{
	{{Perms: proto.PermAll, Scheme: "world", ID: "anyone"}},
	{{Perms: proto.PermAll, Scheme: "ip", ID: "127.0.0.0/8"}, {Perms: proto.PermRead, Scheme: "world", ID: "anyone"}},
	{{Perms: proto.PermAll, Scheme: "digest", ID: "kafka:aGFzaA=="}},
}

// writer makes random writes. It uses only a few paths, so that the same znode is deleted and
// created again while ZooKeeper writes a snapshot.
type writer struct {
	*rand.Rand
	extended bool // also use containers, TTL nodes and create2, which ZooKeeper 3.4 lacks
}

func pick[T any](w writer, list ...T) T { return list[w.IntN(len(list))] }

func (w writer) path() (path string) {
	for range 1 + w.IntN(3) {
		path += "/" + pick(w, "a", "b", "z", "ü")
	}
	return path
}

func (w writer) data() []byte {
	return pick(w, nil, []byte{}, fmt.Append(nil, w.Uint64()), []byte(strings.Repeat("B", w.IntN(100))))
}

func (w writer) write() (proto.Op, proto.Request) {
	switch n := w.IntN(20); {
	case n < 7:
		r := &proto.CreateRequest{Op: proto.OpCreate, Path: w.path(), Data: w.data(), ACL: pick(w, acls...), TTL: -1}
		switch kind := w.IntN(20); {
		case kind < 4:
			r.Flags = pick[int32](w, 1, 1, 1, 2, 3) // 1 is ephemeral, 2 is sequential, 3 is both
		case kind < 6 && w.extended:
			r.Op, r.Flags = proto.OpCreateContainer, 4
		case kind < 8 && w.extended:
			r.Op, r.Flags, r.TTL = proto.OpCreateTTL, 5, 1<<39+w.Int64N(1000)
		case kind < 10 && w.extended:
			r.Op = proto.OpCreate2
		}
		return r.Op, r
	case n < 14:
		return proto.OpDelete, &proto.DeleteRequest{Path: w.path(), Version: -1}
	default:
		return proto.OpSetData, &proto.SetDataRequest{Path: pick(w, w.path(), w.path(), "/"), Data: w.data(), Version: pick[int32](w, -1, -1, -1, 0)}
	}
}

func (w writer) request() (proto.Op, proto.Request) {
	switch w.IntN(10) {
	case 0:
		return proto.OpSetACL, &proto.SetACLRequest{Path: w.path(), ACL: pick(w, acls...), Version: -1}
	case 1, 2:
		multi := &proto.MultiRequest{Ops: []proto.MultiOp{{Op: proto.OpCheck, Body: &proto.CheckRequest{Path: "/", Version: -1}}}}
		for range 1 + w.IntN(3) {
			// ZooKeeper before 3.8 drops a create2 operation from a multi.
			if op, body := w.write(); op != proto.OpCreate2 {
				multi.Ops = append(multi.Ops, proto.MultiOp{Op: op, Body: body})
			}
		}
		return proto.OpMulti, multi
	}
	return w.write()
}

// fill creates n znodes so that writing a snapshot is slow. They also keep every ACL in ZooKeeper's
// ACL table, because ZooKeeper cannot load a snapshot if an ACL was first used while the snapshot
// was being written.
func fill(t *testing.T, c *client.Conn, n, perParent int) {
	for parent := 0; parent*perParent < n; parent++ {
		multi := &proto.MultiRequest{}
		for i := range perParent {
			path := fmt.Sprintf("/filler%d", parent)
			if i > 0 {
				path += fmt.Sprintf("/%d", i)
			}
			create := &proto.CreateRequest{Op: proto.OpCreate, Path: path, Data: []byte(path), ACL: acls[i%len(acls)], TTL: -1}
			multi.Ops = append(multi.Ops, proto.MultiOp{Op: proto.OpCreate, Body: create})
		}
		_, err := c.Call(proto.OpMulti, multi)
		require.NoError(t, err)
	}
}

// writeAndKill kills the server after n requests, while more are under way. It returns the sessions
// that were opened.
func writeAndKill(s *server, seed uint64, n int, extended bool) (sessions []client.Session) {
	var (
		mu      sync.Mutex
		writers sync.WaitGroup
		count   atomic.Int64
	)
	process := s.process.Process
	for i := range uint64(6) {
		w := writer{rand.New(rand.NewPCG(seed, i)), extended}
		writers.Go(func() {
			for {
				c, err := client.Dial(s.addr, sessionTimeout, client.Session{}, nil)
				if err != nil {
					return
				}
				for left := 10 + w.IntN(100); left > 0 && err == nil; left-- {
					if _, err = c.Do(w.request()); count.Add(1) == int64(n) {
						_ = process.Kill()
					}
				}
				mu.Lock()
				sessions = append(sessions, c.Session())
				mu.Unlock()
				if _ = c.Close(); err != nil {
					return
				}
			}
		})
	}
	writers.Wait()
	s.stop(syscall.SIGKILL)
	require.GreaterOrEqual(s.t, count.Load(), int64(n), "the server ended by itself")
	return sessions
}

// requireSameTree compares the two trees. It returns the number of znodes whose stat is outdated on
// an old Apache ZooKeeper: versions before 3.6 can set a parent's cversion and pzxid back when they
// replay a log over a fuzzy snapshot.
func requireSameTree(t *testing.T, apache, embedded map[string]zktest.Znode, old bool) (behind int) {
	t.Helper()
	if _, ok := apache["/zookeeper/config"]; !ok { // ZooKeeper 3.4 has no config znode
		apache, embedded = maps.Clone(apache), maps.Clone(embedded)
		delete(embedded, "/zookeeper/config")
		apache["/zookeeper"] = embedded["/zookeeper"]
	}
	require.Equal(t, slices.Sorted(maps.Keys(apache)), slices.Sorted(maps.Keys(embedded)))
	for path, want := range apache {
		got := embedded[path]
		if old && want.Stat != got.Stat && want.Stat.Cversion <= got.Stat.Cversion && want.Stat.Pzxid <= got.Stat.Pzxid {
			want.Stat.Cversion, want.Stat.Pzxid = got.Stat.Cversion, got.Stat.Pzxid
			behind++
		}
		require.Equal(t, want, got, path)
	}
	return behind
}

// Each round writes, kills ZooKeeper, and imports a copy of its files. ZooKeeper itself then loads
// them, and serves the next round. The last import is exported again.
func TestAnImportEqualsWhatZooKeeperLoads(t *testing.T) {
	rounds, firstSeed := intFromEnv(t, "BARNABAS_IMPORT_ROUNDS", 1), intFromEnv(t, "BARNABAS_IMPORT_SEED", 1)
	for i, v := range variants() {
		if !lane.Include(t, lane.InTurn(i, 3) || *record || rounds > 1 || os.Getenv("BARNABAS_ZOOKEEPER_JARS") != "") {
			continue
		}
		t.Run(v.name, func(t *testing.T) {
			filler, requests, lines := 600, 1500, append([]string{"snapCount=100"}, v.lines...)
			if *record {
				filler, requests = 3, 150
			}
			old, jars := v.name < "3.6", v.jars(t)
			s := newServer(t, lines...)
			fill(t, s.start(s.apache(jars)).dial(), filler, min(filler, 100))
			var imported *server
			var want map[string]zktest.Znode
			var live []client.Session
			behind, outputs := 0, ""
			for seed := uint64(firstSeed); seed < uint64(firstSeed+rounds); seed++ {
				sessions := writeAndKill(s, seed, requests+int(seed*37%100), v.name > "3.5")
				imported = newServer(t, lines...)
				s.copyTo(imported.home)
				out := imported.convert("import")
				outputs += out

				s.removeEmptyLogs()
				wantZxid, _ := s.start(s.apache(jars)).status()
				zxid, _ := imported.start(imported.barnabas()).status()
				require.Equal(t, wantZxid, zxid, "seed %d: %s", seed, out)
				want, live = imported.tree(), nil
				behind += requireSameTree(t, s.tree(), want, old)
				for _, session := range sessions {
					resumes := s.canResumeSession(session)
					require.Equal(t, resumes, imported.canResumeSession(session), "seed %d, session 0x%x", seed, session.ID)
					if resumes {
						live = append(live, session)
					}
				}
				require.NotEmpty(t, live)
				imported.stop(syscall.SIGTERM)
			}
			t.Logf("%d rounds, %d znodes at the end; %d fuzzy and %d unfinished snapshots, %d torn logs; ZooKeeper set %d counters back",
				rounds, len(want), strings.Count(outputs, "fuzzy"), strings.Count(outputs, "unfinished"), strings.Count(outputs, "torn"), behind)
			if *record {
				saveFixture(t, v.name, imported, s.tree(), live)
			}
			s.stop(syscall.SIGKILL)

			imported.requireApacheRefusesStart(jars)
			imported.convert("export")
			requireSameTree(t, imported.start(imported.apache(jars)).tree(), want, false)
			for _, session := range live {
				require.True(t, imported.canResumeSession(session))
			}
		})
	}
}

func saveFixture(t *testing.T, name string, files *server, tree map[string]zktest.Znode, sessions []client.Session) {
	dir := filepath.Join("../../../zkstate/embedded/testdata/apache", name)
	require.NoError(t, os.RemoveAll(dir))
	files.copyTo(dir)
	for _, pattern := range []string{"data/embedded-zookeeper.*", "data/version-2/log.7fffffffffffffff"} {
		ours, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, file := range ours {
			require.NoError(t, os.Remove(file))
		}
	}
	text, err := json.Marshal(map[string]any{"Tree": tree, "Sessions": sessions})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "loaded.json"), append(text, '\n'), 0o644))
}
