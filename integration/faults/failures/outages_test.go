package failures

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

const (
	exitUnhealthy  = 5
	exitIncomplete = 6
)

// zooKeeperFailures returns the failures of ZooKeeper. The first hits a cluster without topics,
// because the tools need a different request to probe ZooKeeper in such a cluster.
func zooKeeperFailures(console bool) []failure {
	api := func(status int, part string) func(w *testCluster) {
		return func(w *testCluster) {
			if console {
				w.awaitConsolePage("/api/v1/health", status, part)
			}
		}
	}
	return []failure{{
		name: "ZooKeeper frozen", rule: "zookeeper_unavailable", mentions: "accepts connections but does not respond", exit: exitUnhealthy,
		induce: func(w *testCluster) { w.zk[0].signal(w.T, syscall.SIGSTOP) },
		repair: func(w *testCluster) { w.zk[0].signal(w.T, syscall.SIGCONT) },
	}, {
		name: "ZooKeeper dead", rule: "zookeeper_unavailable", mentions: "connection refused", exit: exitUnhealthy,
		induce:     func(w *testCluster) { w.create("any", "1"); w.zk[0].kill() },
		extraCheck: api(http.StatusServiceUnavailable, `"rule": "zookeeper_unavailable"`),
		repair:     func(w *testCluster) { w.zk[0].start(w.T); api(http.StatusOK, `"healthy": true`)(w) },
	}}
}

func ensembleFailures() []failure {
	return []failure{{
		name: "one ZooKeeper server dead", rule: "zookeeper_servers_down", mentions: "1 of 3",
		induce: func(w *testCluster) { w.zk[0].kill() },
	}, {
		name: "ZooKeeper without quorum", rule: "zookeeper_unavailable", mentions: "no quorum", exit: exitUnhealthy,
		induce: func(w *testCluster) { w.zk[1].kill() },
		repair: func(w *testCluster) { w.zk[0].start(w.T) },
	}}
}

var noController = failure{
	name: "no controller", rule: "controller_missing", exit: exitUnhealthy,
	induce: func(w *testCluster) {
		w.write(zkstate.Delete("/controller", zkstate.AnyVersion), zkstate.Create("/controller", []byte(`{"version":1,"brokerid":99,"timestamp":"1"}`)))
	},
	repair: func(w *testCluster) { w.write(zkstate.Delete("/controller", zkstate.AnyVersion)) },
}

func brokerFailures() []failure {
	advertise := func(w *testCluster, brokers, tools string) {
		w.broker(2).Stop(w)
		w.broker(2).Set("advertised.listeners", "PLAINTEXT://"+brokers+",SASL_PLAINTEXT://"+tools)
		w.broker(2).Launch(w)
	}
	correct := func(w *testCluster) { advertise(w, w.broker(2).Addr, w.sasl[2]); w.WaitTogether(w) }
	return []failure{{
		name: "broker frozen", rule: "broker_not_answering", mentions: "broker 2", exit: exitUnhealthy,
		induce: func(w *testCluster) { w.broker(2).Pause(w) },
		repair: func(w *testCluster) { w.broker(2).Resume(w) },
	}, {
		name: "advertised address unreachable for clients", rule: "broker_not_answering", mentions: "advertised address", exit: exitUnhealthy,
		induce: func(w *testCluster) { advertise(w, w.broker(2).Addr, address(w.T)); w.WaitTogether(w) },
		repair: correct,
	}, {
		name: "advertised address unreachable for the controller", rule: "controller_disagreement", mentions: "broker 2 says -1", exit: exitUnhealthy,
		induce: func(w *testCluster) { advertise(w, address(w.T), w.sasl[2]) },
		// An isolated broker has no metadata, which health must not show as a count of 0.
		extraCheck: func(w *testCluster) {
			stdout, _, code := w.exec(cluster.Binary(w), "health", "-o", "json", "--bootstrap-server", w.broker(2).Addr)
			require.Equal(w, exitUnhealthy, code)
			require.Contains(w, stdout, `"offline_partitions": null`)
			_, output, code := w.exec(cluster.Binary(w), "broker", "list", "--bootstrap-server", w.broker(2).Addr)
			require.Equal(w, 1, code)
			require.Contains(w, output, "no metadata from a controller")
			// With another bootstrap server, the tools take the metadata from there. They ask a
			// random one first.
			both := w.broker(2).Addr + "," + w.broker(1).Addr
			for range 4 {
				stdout, _, _ = w.exec(cluster.Binary(w), "health", "-o", "json", "--bootstrap-server", both)
				require.Contains(w, stdout, `"controller": 1`)
				require.NotContains(w, stdout, "controller_missing")
				_, output, code = w.exec(cluster.Binary(w), "broker", "list", "--bootstrap-server", both)
				require.Zero(w, code, output)
			}
		},
		repair: correct,
	}, noController}
}

func matches(pattern string) func(string) bool { return regexp.MustCompile(pattern).MatchString }

func deadBrokerFailures() []failure {
	revive := func(topic string) func(w *testCluster) {
		return func(w *testCluster) { w.restart(3); w.delete(topic) }
	}
	return []failure{{
		name: "broker dead, and no broker to replace it", rule: "broker_missing", mentions: "broker 3 is down", exit: exitUnhealthy,
		induce: func(w *testCluster) {
			w.create("__consumer_offsets", "2", "cleanup.policy=compact")
			w.create("wide", "3:1:2,1:2:3", "min.insync.replicas=3")
			w.awaitConsolePage("/brokers", http.StatusOK, w.broker(3).Addr)
			w.broker(3).Kill(w)
		},
		extraCheck: func(w *testCluster) {
			w.runUntil(0, matches(`(?m)^1 .* 2 +1 +2 +0 .*\n2 .* 1 +1 +3 +0 .*\n3 +- +- +- +0 +1 +2 +2 +- +unknown +unknown +unknown +down`), "broker list")
			w.runUntil(exitIncomplete, contains("brokers that are down (broker 3)"), "disk")
			w.runUntil(0, matches(`(?m)^3 .*down or not responding`), "top --by broker --over 100ms")
			w.awaitConsolePage("/broker?id=3", http.StatusOK, "Down: ", w.broker(3).Addr)
		},
		repair: revive("wide"),
	}, {
		name: "offline partition with a single replica", rule: "offline_partitions", mentions: "lone-1", exit: exitUnhealthy,
		induce: func(w *testCluster) {
			w.create("lone", "1,3")
			w.produce("lone", 1, 700, 1)
			w.runUntilSuccess("group reset billing --topic lone --to-earliest")
			w.runUntil(0, contains(`"lag": 700`), "group list -o json")
			w.broker(3).Kill(w)
		},
		extraCheck: func(w *testCluster) {
			w.runUntil(exitIncomplete, contains(`"lag": null`, `"lag_unknown_partitions": 1`), "group list -o json")
			w.runUntil(exitIncomplete, contains("lag unknown (1 partition)", "no_leader"), "group describe billing")
			w.runUntil(0, contains(`"lag": null`, `"clear_in_seconds": null`, `"unknown_partitions": 1`), "top --by group --over 100ms -o json")
			w.awaitConsolePage("/group?name=billing", http.StatusOK, "Lag unknown: ")
		},
		repair: revive("lone"),
	}, {
		name: "group coordinator offline", rule: "check_skipped", mentions: "__consumer_offsets are offline", exit: exitUnhealthy,
		induce:     func(w *testCluster) { w.broker(2).Kill(w) },
		extraCheck: func(w *testCluster) { w.runUntil(exitIncomplete, contains("Incomplete: "), "group list") },
		repair:     func(w *testCluster) { w.restart(2) },
	}, {
		name: "under min ISR", rule: "under_min_isr_partitions", mentions: "strict-0", exit: exitUnhealthy,
		induce: func(w *testCluster) { w.create("strict", "1:3", "min.insync.replicas=2"); w.broker(3).Kill(w) },
		repair: revive("strict"),
	}, {
		name: "broker dead for good", rule: "broker_missing", mentions: "broker 3 is down", exit: exitUnhealthy, remedy: true,
		induce: func(w *testCluster) { w.create("pair", "3:1,2:3"); w.produce("pair", 0, 10, 1); w.broker(3).Kill(w) },
		repair: revive("pair"),
	}, {
		name: "leader not back after a restart", rule: "leaders_not_preferred", mentions: "led-0", remedy: true,
		induce: func(w *testCluster) {
			w.create("led", "3:1")
			w.broker(3).Stop(w)
			w.restart(3)
			w.WaitWhole(w, "led", 1, 2)
		},
		repair: func(w *testCluster) { w.delete("led") },
	}, {
		name: "offline partition with a replica outside the ISR", rule: "offline_partitions", mentions: "behind-0", exit: exitUnhealthy, remedy: true,
		induce: func(w *testCluster) {
			w.create("behind", "3:2")
			w.broker(2).Stop(w)
			w.produce("behind", 0, 10, 1)
			w.broker(3).Kill(w)
			w.runUntil(0, matches(`(?m)^3 .* down`), "broker list")
			w.restart(2)
		},
		repair: revive("behind"),
	}, {
		name: "reassignment to a dead broker", rule: "reassignment_stalled", mentions: "a target replica is offline", exit: exitUnhealthy, remedy: true,
		induce: func(w *testCluster) {
			w.create("moving", "1")
			w.startSlowReassignment("other")
			w.broker(3).Pause(w)
			w.reassign("moving", 3)
			w.broker(3).Kill(w)
		},
		// The reassignment of topic "other" was not cancelled.
		repair: func(w *testCluster) {
			w.runUntil(0, contains("1 partition being reassigned (other-0)\n    other-0"), "health")
		},
	}}
}

func diskFailures() []failure {
	addDir := func(w *testCluster, dir string) {
		w.broker(2).Stop(w)
		w.broker(2).Set("log.dirs", w.broker(2).Dir+","+dir)
		w.restart(2)
	}
	removeDir := func(w *testCluster) {
		w.broker(2).Kill(w)
		w.broker(2).Set("log.dirs", w.broker(2).Dir)
		w.restart(2)
	}
	return []failure{{
		name: "reassignment throttled to a halt", rule: "reassignment_stalled", mentions: "throttled", remedy: true,
		induce: func(w *testCluster) { w.startSlowReassignment("slow") },
		repair: func(w *testCluster) {
			w.runUntil(0, contains(`"reassigning_partitions": 0`), "health -o json")
			w.delete("slow")
		},
	}, {
		name: "log directory offline", rule: "failed_log_dirs", mentions: "of broker 2 is offline", exit: exitUnhealthy,
		induce: func(w *testCluster) {
			dir := filepath.Join(w.TempDir(), "second")
			addDir(w, dir)
			w.create("spread", "1:2,1:2")
			require.NoError(w, os.Rename(dir, dir+".gone"))
			require.NoError(w, os.WriteFile(dir, nil, 0o600))
		},
		extraCheck: func(w *testCluster) { w.runUntil(0, contains("log directories offline: 1"), "broker list") },
		repair:     removeDir,
	}, {
		// A write may fail before the broker notices the filler, which takes the directory offline for a moment.
		name: "disk full", rule: "disk_full|failed_log_dirs", mentions: "logs of broker 2", exit: exitUnhealthy,
		induce: func(w *testCluster) {
			disk := lane.SmallDisk(w, 8<<20)
			lane.Need(w, disk != "", "a small disk, which root can mount")
			addDir(w, filepath.Join(disk, "logs"))
			lane.Fill(w, filepath.Join(disk, "filler"))
		},
		repair: removeDir,
	}}
}
