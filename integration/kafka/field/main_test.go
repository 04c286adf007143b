package field

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) {
	lane.LongSuite(m)
	shared.end()
}

// shared owns the brokers that tests share, each test with its own topics. They start on first use.
var shared = &suiteTB{}

// suiteTB is a testing.TB whose cleanups run when the test binary ends.
type suiteTB struct {
	testing.TB
	mu       sync.Mutex
	cleanups []func()
}

func (p *suiteTB) Helper()                   {}
func (p *suiteTB) Name() string              { return "brokers for all tests" }
func (p *suiteTB) Failed() bool              { return false }
func (p *suiteTB) Logf(f string, a ...any)   { fmt.Printf(f+"\n", a...) }
func (p *suiteTB) Error(a ...any)            { panic(fmt.Sprint(a...)) }
func (p *suiteTB) Errorf(f string, a ...any) { panic(fmt.Sprintf(f, a...)) }
func (p *suiteTB) Fatal(a ...any)            { panic(fmt.Sprint(a...)) }
func (p *suiteTB) Fatalf(f string, a ...any) { panic(fmt.Sprintf(f, a...)) }
func (p *suiteTB) FailNow()                  { panic("a broker for all tests could not be started") }

func (p *suiteTB) Cleanup(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cleanups = append(p.cleanups, f)
}

func (p *suiteTB) TempDir() string {
	dir, err := os.MkdirTemp("", "barnabas-field-")
	if err != nil {
		panic(err)
	}
	p.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (p *suiteTB) end() {
	for _, v := range slices.Backward(p.cleanups) {
		v()
	}
}

const apacheVersion = "3.9.1"

var sharedConfigs = map[string]string{
	// The timeout is long because no broker is killed here, and a busy machine may stall a JVM.
	"zookeeper.session.timeout.ms": "30000",
	// Disable retention. Its first run, 30 s after the start, would delete the many test records
	// that are dated 1970.
	"log.retention.ms":          "-1",
	"auto.create.topics.enable": "true", "num.partitions": "1", "offsets.topic.num.partitions": "1",
	"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1", "transaction.state.log.num.partitions": "1",
}

var ours = sync.OnceValue(func() *cluster.Cluster {
	return cluster.Start(shared, zktest.Embedded(shared).Addr(), 1, sharedConfigs)
})

var apache = sync.OnceValue(func() *cluster.Cluster {
	return cluster.StartProgram(shared, cluster.Kafka(apacheVersion), zktest.Embedded(shared).Addr(), 1, sharedConfigs, func(int) map[string]string { return nil })
})

// eachBroker runs a test on Barnabas and, if its jars are installed, on Apache Kafka.
func eachBroker(t *testing.T, test func(t *testing.T, addr string)) {
	t.Helper()
	t.Run("barnabas", func(t *testing.T) { test(t, ours().Brokers[0].Addr) })
	t.Run("apache", func(t *testing.T) {
		needApache(t)
		test(t, apache().Brokers[0].Addr)
	})
}

func needApache(t *testing.T) {
	t.Helper()
	lane.Java(t)
	lane.KafkaJars(t, apacheVersion)
}
