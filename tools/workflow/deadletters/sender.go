package deadletters

import (
	"compress/gzip"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sender appends the records of letters to their partitions.
type sender struct {
	group     string
	options   []kgo.Opt
	producers map[compression]*kgo.Client
}

type compression int8

const (
	usual compression = iota
	bestGzip
	bestZstd
)

func (s *sender) close() {
	for _, p := range s.producers {
		p.Close()
	}
}

func (s *sender) producer(c compression) (*kgo.Client, error) {
	if p := s.producers[c]; p != nil {
		return p, nil
	}
	options := append(slices.Clone(s.options), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchMaxBytes(64<<20))
	switch c {
	case bestGzip:
		options = append(options, kgo.ProducerBatchCompression(kgo.GzipCompression().WithLevel(gzip.BestCompression)))
	case bestZstd:
		const bestLevel = 4 // of the library that kgo uses
		options = append(options, kgo.ProducerBatchCompression(kgo.ZstdCompression().WithLevel(bestLevel)))
	}
	p, err := kgo.NewClient(options...)
	if err == nil {
		s.producers[c] = p
	}
	return p, err
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// isRefusal reports whether an error is about the record, so that other records may be accepted.
func isRefusal(err error) bool { return isTooLarge(err) || errors.Is(err, kerr.InvalidRecord) }

// send returns the outcome for each letter. It is not interrupted by a signal, which would leave
// unknown what was written.
func (s *sender) send(c compression, letters ...*Letter) []error {
	producer, err := s.producer(c)
	if err != nil {
		return slices.Repeat([]error{err}, len(letters))
	}
	// kgo does not cancel a Produce request in flight.
	defer time.AfterFunc(writeTimeout, producer.Close).Stop()
	var records []*kgo.Record
	places := map[*kgo.Record]int{}
	for i, l := range letters {
		headers := slices.DeleteFunc(slices.Clone(l.Record.Headers), func(h kgo.RecordHeader) bool { return isRedriveHeader(h, s.group) })
		records = append(records, &kgo.Record{Topic: l.Origin.Topic, Partition: l.Origin.ID, Key: l.Record.Key, Value: l.Record.Value,
			Headers: append(headers, kgo.RecordHeader{Key: RedriveHeader, Value: []byte(s.group)})})
		places[records[i]] = i
	}
	outcomes := make([]error, len(letters))
	for _, result := range producer.ProduceSync(context.Background(), records...) {
		outcomes[places[result.Record]] = result.Err
	}
	return outcomes
}

// sendAlone tries a letter of a refused batch by itself. max.message.bytes limits the compressed size,
// so the original may have fitted only with its producer's codec.
func (s *sender) sendAlone(l *Letter) error {
	err := s.send(usual, l)[0]
	if isTooLarge(err) {
		err = s.send(bestGzip, l)[0]
	}
	const zstd = 4 // older consumers cannot read it, so it is used only where the original had it
	if isTooLarge(err) && l.Record.Attrs.CompressionType() == zstd {
		err = s.send(bestZstd, l)[0]
	}
	return err
}
