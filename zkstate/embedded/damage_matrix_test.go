package embedded_test

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"barnabas/integration/lane"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/embedded/internal/dbfile"
)

const (
	whileRunning = "while running"
	afterStop    = "after a clean stop"
	afterKill    = "after kill -9"
)

// damageCase is one combination of a kind of damage, the server's role, and when the damage
// happens.
type damageCase struct {
	damageKind
	role, when string
}

func (c damageCase) String() string {
	return strings.Join([]string{c.role, c.when, c.file, c.name}, ", ")
}

// reasonNotLogged returns why this damage is expected to go unlogged, or "" if it must be logged.
// docs/zookeeper.md lists these cases.
func (c damageCase) reasonNotLogged() string {
	switch {
	case c.when == whileRunning:
	case c.file == commitFile && c.name == "older copy":
		return "a power cut leaves the same, and the store is intact"
	case c.file == bothFiles && c.role == "standalone":
		return "it is how a backup is restored, or a server is reset"
	}
	return ""
}

// damageCases returns a few cases by default. The long suites get all standalone cases and a
// seventh of the others.
func damageCases(t *testing.T) (chosen []damageCase) {
	quick := []string{
		"leader, while running, embedded-zookeeper.db, truncated",
		"follower, after a clean stop, both files, older copy",
		"follower, after kill -9, embedded-zookeeper.db, bit flip in log",
		"standalone, after kill -9, embedded-zookeeper.db, bit flip in meta page",
		"standalone, while running, embedded-zookeeper.db, bit flip in value",
		"standalone, after a clean stop, embedded-zookeeper.commit, deleted",
	}
	total := 0
	for _, kind := range damageKinds() {
		for _, role := range []string{"leader", "follower", "standalone"} {
			for _, when := range []string{whileRunning, afterStop, afterKill} {
				// A standalone server has no Raft log.
				if role == "standalone" && kind.name == "bit flip in log" {
					continue
				}
				c := damageCase{kind, role, when}
				total++
				if lane.Include(t, slices.Contains(quick, c.String()) || lane.FullSize() && (role == "standalone" || lane.InTurn(total, 7))) {
					chosen = append(chosen, c)
				}
			}
		}
	}
	require.GreaterOrEqual(t, len(chosen), len(quick))
	return chosen
}

// One server's files are damaged. Clients read exactly what was acknowledged, the damage is logged,
// and an ensemble ends with three equal, verified stores.
func TestDamageMatrix(t *testing.T) {
	t.Parallel()
	cases := make(chan damageCase)
	var workers sync.WaitGroup
	const parallel = 5 // a case mostly waits for Raft's timers
	ports := lane.Ports(t, 9*parallel)
	chosen := damageCases(t)
	for w := range parallel {
		workers.Go(func() {
			for c := range cases {
				t.Run(c.String(), func(t *testing.T) {
					if c.role == "standalone" {
						damageStandalone(asProcesses(newServersAt(t, 1, ports+9*w)), c)
					} else {
						damageMember(asProcesses(newServersAt(t, 3, ports+9*w)), c)
					}
				})
			}
		})
	}
	for _, c := range chosen {
		cases <- c
	}
	close(cases)
	workers.Wait()
}

func damageMember(e *processEnsemble, c damageCase) {
	t, w := e.t, newWorkload(e.servers)
	e.start(0, 1, 2)
	w.round()
	victim := e.leader()
	if c.role == "follower" {
		victim = (victim + 1) % 3
	}
	d := prepareDamage(e, w, victim)
	switch c.when {
	case whileRunning:
		betweenCommits(t, d.dir, func() { c.do(d) })
	case afterStop:
		e.terminate(victim)
	case afterKill: // the server is killed in the middle of writes
		done, before := make(chan error), w.acknowledged.Load()
		go func() { done <- w.tryRound() }()
		require.Eventually(t, func() bool { return w.acknowledged.Load() > before }, 2*time.Minute, time.Millisecond)
		e.kill(victim)
		require.NoError(t, <-done)
	}
	if c.when != whileRunning {
		c.do(d)
		e.start(victim)
	}
	w.verify(victim)
	w.round()
	switch {
	case c.reasonNotLogged() != "":
	case c.file == bothFiles && c.name == "deleted" && c.when != whileRunning:
		awaitLog(e, victim, "dataDir was emptied or replaced")
	default:
		requireDamageReport(e, victim, c)
	}
	e.awaitSynced()
	w.round()
	w.awaitApplied()
	for i := range 3 {
		w.verify(i)
	}
	requireEqualStores(e, w)
	require.Zero(t, e.damageReports((victim+1)%3, (victim+2)%3), "the others are intact")
	require.LessOrEqual(t, e.damageReports(victim), 1)
	if c.file == commitFile {
		require.Empty(t, dbfile.Aside(d.dir), "the store is intact")
	} else if c.name != "deleted" {
		require.FileExists(t, filepath.Join(dbfile.Aside(d.dir)[0], dbFile))
	}
}

func damageStandalone(e *processEnsemble, c damageCase) {
	t, w := e.t, newWorkload(e.servers)
	e.start(0)
	w.round()
	d := prepareDamage(e, w, 0)
	switch c.when {
	case whileRunning:
		betweenCommits(t, d.dir, func() { c.do(d) })
	case afterStop:
		e.terminate(0)
	case afterKill:
		e.kill(0)
	}
	if c.when != whileRunning {
		c.do(d)
		e.start(0)
	}
	switch {
	case c.file == commitFile:
		if c.reasonNotLogged() == "" {
			requireDamageReport(e, 0, c)
		}
		w.verify(0)
		w.round()
		requireEqualStores(e, w)
		return
	case c.reasonNotLogged() != "":
		e.dial(0, client.Session{})
		require.Zero(t, e.damageReports(0))
		return
	case c.when == whileRunning:
		requireDamageReport(e, 0, c)
	}
	require.Equal(t, 1, e.exitCode(0))
	refusals := 1
	if c.file == dbFile { // a restart must detect the damage again
		e.start(0)
		require.Equal(t, 1, e.exitCode(0))
		refusals++
	}
	require.Equal(t, refusals, strings.Count(e.log(0), filepath.Join(d.dir, dbFile)+" is damaged: "))
	require.Equal(t, refusals, strings.Count(e.log(0), "with a backup"))
	require.Empty(t, dbfile.Aside(d.dir))
}

// prepareDamage backs up the files of server i, and then writes more, so that the backup is
// outdated.
func prepareDamage(e *processEnsemble, w *workload, i int) *dataDir {
	d := &dataDir{t: e.t, dir: e.cfg[i].DataDir}
	w.awaitApplied()
	betweenCommits(e.t, d.dir, d.backUp)
	for range 2 {
		w.round()
		w.awaitApplied()
	}
	return d
}

func awaitLog(e *processEnsemble, i int, text string) {
	e.t.Helper()
	awaitCount(e, i, text, 1)
}

func awaitCount(e *processEnsemble, i int, text string, n int) {
	e.t.Helper()
	require.Eventually(e.t, func() bool { return strings.Count(e.log(i), text) >= n }, 2*time.Minute, 20*time.Millisecond, text)
}

func requireDamageReport(e *processEnsemble, i int, c damageCase) {
	e.t.Helper()
	awaitLog(e, i, "found a damaged file")
	file := dbFile
	if c.file == commitFile {
		file = commitFile
	}
	require.Regexp(e.t, `found a damaged file.* cause=".+" file=.*/`+file, e.log(i))
}

// requireEqualStores stops the servers, and reads their files with bbolt.
func requireEqualStores(e *processEnsemble, w *workload) {
	var first map[string]string
	for i, cfg := range e.cfg {
		e.terminate(i)
		entries := map[string]string{}
		(&dataDir{t: e.t, dir: cfg.DataDir}).view(func(tx *bbolt.Tx, _ func([]byte) int) {
			entries["secret"] = string(tx.Bucket([]byte("meta")).Get([]byte("secret")))
			for _, bucket := range []string{"stat", "data"} {
				require.NoError(e.t, tx.Bucket([]byte(bucket)).ForEach(func(key, value []byte) error {
					entries[bucket+string(key)] = string(value)
					return nil
				}))
			}
		})
		for path, data := range w.want {
			require.Equal(e.t, "\x01"+data, entries["data"+path], "%s on server %d", path, i+1)
		}
		if i == 0 {
			first = entries
		}
		require.Equal(e.t, first, entries, "server %d", i+1)
		f, err := dbfile.Open(filepath.Join(cfg.DataDir, dbFile), dbfile.Options{OnRepair: func(d *dbfile.Damage) { e.t.Error(d) }})
		require.NoError(e.t, err)
		require.True(e.t, f.Verified())
		require.NoError(e.t, f.Close())
	}
}
