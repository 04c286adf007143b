package host

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/internal/heavyclients"
)

// Broker 1 has a cgroup of 512 MiB without swap, which pays for its sockets and its page cache too.
const startLimitedBroker = `
	cd /ext4
	ulimit -n 20000
	mountpoint -q /sys/fs/cgroup || mount -t cgroup2 cgroup2 /sys/fs/cgroup
	echo +memory >/sys/fs/cgroup/cgroup.subtree_control
	mkdir /sys/fs/cgroup/broker
	echo 512M >/sys/fs/cgroup/broker/memory.max
	echo 0 >/sys/fs/cgroup/broker/memory.swap.max

	printf '%s\n' dataDir=$PWD/zookeeper clientPort=2181 clientPortAddress=127.0.0.1 maxSessionTimeout=120000 >zookeeper.properties
	for i in 1 2; do
		printf '%s\n' broker.id=$i log.dirs=$PWD/logs$i listeners=PLAINTEXT://127.0.0.1:909$i zookeeper.connect=127.0.0.1:2181 \
			num.replica.fetchers=30 zookeeper.session.timeout.ms=120000 >broker$i.properties
	done
	barnabas zookeeper --config zookeeper.properties &>/share/zookeeper.log &
	await 60 'nc -z 127.0.0.1 2181'
	barnabas broker --config broker2.properties &>/share/broker2.log &
	await 120 "grep -qF '] started' /share/broker2.log"
	(
		echo $BASHPID >/sys/fs/cgroup/broker/cgroup.procs
		exec barnabas broker --config broker1.properties &>/share/broker1.log
	) &
	echo $! >/dev/shm/broker1.pid
	await 120 "grep -qF '] started' /share/broker1.log"
`

func TestHeavyClientsUnderACgroup(t *testing.T) {
	g := newGuest(t, withoutSystemd)
	here(t, "env", "GOARCH=amd64", "go", "build", "-ldflags=-s -w", "-o", g.share("heavyclients"), "./integration/internal/heavyclients/run")
	g.bootWithPrograms(t)
	g.showOnFailure(t, "tail -n 20 /share/broker1.log; cat /sys/fs/cgroup/broker/memory.{events,stat}")
	g.run(t, startLimitedBroker)
	require.Contains(t, g.read("broker1.log"), "90% of the cgroup's 512 MiB")
	g.note(t, "the brokers have started")

	printed := g.run(t, `
		ulimit -n 20000
		cp /share/heavyclients /opt
		heavyclients -b 127.0.0.1:9091 -id 1 -other 2 -pid "$(cat /dev/shm/broker1.pid)" -patience 10m together`)
	g.note(t, printed)
	var result heavyclients.Result
	require.NoError(t, json.Unmarshal([]byte(printed), &result))
	assert.Zero(t, result.Disconnects+result.Failures, result.FirstProblem)
	assert.Contains(t, g.run(t, "cat /sys/fs/cgroup/broker/memory.events"), "\noom_kill 0\n")
}
