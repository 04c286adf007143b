package day

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// zooKeeperAway is how long a stopping broker has to do without ZooKeeper. Kafka's attempts at a
	// controlled shutdown last for over 10 s, and a busy machine only makes them longer.
	zooKeeperAway = 6 * time.Second
	// reaction is the time that brokers get for a step which must not happen, or shows no result.
	reaction = 2 * time.Second
)

// restartBrokerAndZooKeeper stops a broker during one restart of ZooKeeper, and starts it during
// another. Without ZooKeeper no ISR can shrink, so a broker that left early would stop all writes
// to its partitions.
func restartBrokerAndZooKeeper(d *day) {
	b := d.anyBroker()
	stop(d.zooKeeper)
	var stopping sync.WaitGroup
	stopping.Go(func() { stopWithin(longGracePeriod, b) })
	select {
	case <-b.gone:
		d.expect(fmt.Errorf("%s has left within %s, without ZooKeeper and while the other brokers run", b.name, zooKeeperAway))
	case <-time.After(zooKeeperAway):
	}
	// The followers have all of ZooKeeper's start to fetch these.
	for _, leader := range d.brokers {
		d.acksOne.burst(d, leader, partitions)
	}
	d.startZooKeeper()
	stopping.Wait()
	d.await("writes without "+b.name, d.probes.writable(threeReplicas))

	stop(d.zooKeeper)
	began := time.Now()
	start(b)
	time.Sleep(reaction)
	d.startZooKeeper()
	// Like Kafka, a broker exits after zookeeper.connection.timeout.ms, and is then restarted.
	if time.Since(began) > gracePeriod {
		d.awaitFullISRs()
		b.forgetExits()
	}
}

// shutDownHostsInTurn stops the brokers one after the other, and starts them in the same order.
// ZooKeeper goes before the last one, as an ensemble on the brokers' hosts loses its quorum. What
// that broker then acknowledges is on no other, so no other may lead before it is back.
func shutDownHostsInTurn(d *day) {
	anyState := func(kmsg.MetadataResponseTopicPartition) bool { return true }
	replicas := d.awaitPartitions("the replicas", d.brokers[0], burstTopic, anyState)[0].Replicas
	id := replicas[d.random.IntN(len(replicas))]
	last := d.broker(id)
	others := d.brokersBut(last)
	for _, b := range others {
		stop(b)
	}
	d.awaitPartitions(last.name+" to lead alone", last, burstTopic, func(p kmsg.MetadataResponseTopicPartition) bool {
		return !slices.Contains(p.Replicas, id) || p.Leader == id && len(p.ISR) == 1
	})
	time.Sleep(reaction) // it states which replicas are eligible
	// One partition has such writes while ZooKeeper is still there. The others may refuse theirs.
	d.acksOne.burst(d, last, 1)
	stop(d.zooKeeper)
	d.acksOne.burst(d, last, partitions)
	stop(last)

	d.boot()
	d.startZooKeeper()
	start(others...)
	d.awaitPartitions("a controller to miss "+last.name, others[0], burstTopic, func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader != id
	})
	time.Sleep(reaction) // a wrong election would be now
	start(last)
}
