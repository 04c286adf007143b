package broker

import (
	"time"

	"barnabas/broker/internal/statetopic"
	"barnabas/broker/record"
	"barnabas/broker/txn"
	"barnabas/internal/base/logging"
)

// newTransactions makes the transaction coordinator over the partitions of the transaction topic.
func (b *Broker) newTransactions() *txn.Coordinator {
	v := b.values
	topic := statetopic.New(statetopic.Config{
		Replicas:   b.replicas,
		Name:       transactionTopic,
		Acks:       -1,
		Timeout:    v.Millis("request.timeout.ms"),
		LoadBuffer: v.Int("transaction.state.log.load.buffer.size"),
		Sessions:   b.detector,
	})
	return txn.New(txn.Config{
		BrokerID: b.brokerID,
		Core: txn.CoreConfig{
			MaxTimeoutMs:   int32(v.Int("transaction.max.timeout.ms")),
			IDExpirationMs: v.Int("transactional.id.expiration.ms"),
		},
		AbortCheck:  v.Millis("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
		ExpiryCheck: v.Millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
		Partitions:  b.transactionPartitions,
		Limits:      record.Limits{MaxDecompressed: maxDecompressedBytes(v)},
		Now:         time.Now,
		Log:         logging.Part(b.log, "transactions"),
	}, topic, b.producerIDs, transactionPeers{b})
}

func (b *Broker) transactionPartitions() (int32, bool) {
	return b.internalPartitionCount(transactionTopic, "transaction.state.log.num.partitions")
}

// txnVerificationEnabled reports whether a transaction's first write to a partition must be
// verified with its coordinator.
func (b *Broker) txnVerificationEnabled() bool {
	return b.configs.Values().Bool("transaction.partition.verification.enable")
}
