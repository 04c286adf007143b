package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

// ledgerV1 is the ledger that fillLedger leaves, which every later release must read. It has three
// sealed segments, and then the topic id, the log start offset 1 and the leader epoch 0.
const (
	ledgerStateV1 = "2 0 7 1 0 0 0 0 1 62df5843\n"
	ledgerV1      = segmentListV1 + ledgerStateV1
)

// ledgerConfigs give a segment two of fillLedger's records. Compaction could explain a gap.
var ledgerConfigs = []string{"cleanup.policy=compact,delete", "segment.bytes=150"}

// fillLedger writes the offsets 0 to 6 and deletes the first. It returns once the ledger says so.
func fillLedger(t *testing.T, b *cluster.Broker, topic string) {
	client := newClient(t, []string{b.Addr}, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range 7 {
		cluster.Produce(t, client, kgo.KeyStringRecord(fmt.Sprint(i), "v"))
	}
	var start kadm.Offsets
	start.AddOffset(topic, 0, 1, -1)
	cluster.Eventually(t, patience, func() error {
		deleted, err := kadm.NewClient(client).DeleteRecords(t.Context(), start)
		return errors.Join(err, deleted.Error())
	})
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		ledger := contentOf(try, b.Dir, topic+"-0", "ledger")
		assert.Subset(try, strings.Split(ledger, "\n"), strings.Split(segmentListV1, "\n"))
		assert.Regexp(try, `(?m)^2 -?\d+ -?\d+ 1 `, ledger)
		assert.Contains(try, contentOf(try, b.Dir, "log-start-offset-checkpoint"), "\n"+topic+" 0 1\n")
	})
}

// damageBesideTheLedger removes a segment, and lowers the checkpoint's log start offset. Kafka's
// files then describe a valid log, so only a broker that reads the ledger passes verifyLedger.
func damageBesideTheLedger(t *testing.T, b *cluster.Broker, topic string) {
	for _, suffix := range []string{".log", ".index", ".timeindex"} {
		require.NoError(t, os.Remove(filepath.Join(b.Dir, topic+"-0", "00000000000000000002"+suffix)))
	}
	checkpoint := filepath.Join(b.Dir, "log-start-offset-checkpoint")
	lowered := strings.Replace(contentOf(t, checkpoint), "\n"+topic+" 0 1\n", "\n"+topic+" 0 0\n", 1)
	require.NoError(t, os.WriteFile(checkpoint, []byte(lowered), 0o644))
	b.ExpectDamage()
}

func verifyLedger(t *testing.T, tools tree, b *cluster.Broker, topic string) {
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		damage := tools.scrub(t, try, b, "--topic "+topic, 5).Damage
		require.Len(try, damage, 1)
		assert.Equal(try, []int{2, 3}, []int{damage[0].First, damage[0].Last})
	})
	adm := kadm.NewClient(newClient(t, []string{b.Addr}))
	assert.EqualValues(t, 1, history.Offsets(t, adm.ListStartOffsets, topic)[topic][0].Offset, "log start offset")
	assert.EqualValues(t, 7, history.Offsets(t, adm.ListEndOffsets, topic)[topic][0].Offset, "log end offset")
}

func TestALedgerIsReadAfterASwap(t *testing.T) {
	stopsSince(t, "1.2.0", func(t *testing.T, old *release, current tree, signal syscall.Signal) {
		c := startSmallClusterWith(t, old.tree, 1, map[string]string{"log.cleaner.enable": "false"})
		b := c.Brokers[0]
		for i, s := range old.swaps(current) {
			topic := fmt.Sprint("listed", i)
			c.createOn(t, topic, ledgerConfigs, b)
			fillLedger(t, b, topic)
			stopWith(t, b, signal)
			damageBesideTheLedger(t, b, topic)
			startAs(t, b, s.to)
			verifyLedger(t, s.to, b, topic)
		}
	})
}

func TestVersion1OfTheLedgerIsWrittenAndRead(t *testing.T) {
	t.Parallel()
	p := preparePinned(t, map[string]string{"log.cleaner.enable": "false"})
	p.put("/config/topics/orders", `{"version":1,"config":{"cleanup.policy":"compact,delete","segment.bytes":"150"}}`)
	p.put("/brokers/topics/orders", `{"version":3,"topic_id":"AAAAAAAAAAAAAAAAAAAABw","partitions":{"0":[1]}}`)
	p.start()
	fillLedger(t, p.Broker, "orders")
	p.Stop(t)
	ledger := filepath.Join(p.Dir, "orders-0", "ledger")
	assert.Contains(t, contentOf(t, ledger), ledgerStateV1)

	require.NoError(t, os.WriteFile(ledger, []byte(ledgerV1), 0o644))
	damageBesideTheLedger(t, p.Broker, "orders")
	p.start()
	verifyLedger(t, p.tree, p.Broker, "orders")
}
