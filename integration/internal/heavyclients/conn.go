package heavyclients

import (
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// conn sends requests of versions without tagged fields in their headers.
type conn struct {
	net.Conn
	tcp       *net.TCPConn
	patience  time.Duration
	discarded []byte // the buffer of consume
}

func (r *run) dial() (*conn, error) { return r.dialAt(r.Addr) }

func (r *run) dialAt(addr string) (*conn, error) {
	socket, err := net.DialTimeout("tcp", addr, r.Patience)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: socket, tcp: socket.(*net.TCPConn), patience: r.Patience}
	if r.TLS {
		c.Conn = tls.Client(socket, &tls.Config{InsecureSkipVerify: true})
	}
	return c, nil
}

// abort closes the connection with a reset, so that the broker gets none of the bytes that are unsent.
func (c *conn) abort() {
	_ = c.tcp.SetLinger(0) // both fail only on a connection that is closed already
	_ = c.tcp.Close()
}

func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNREFUSED)
}

func encode(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("heavy")).AppendRequest(nil, req, 1)
}

func (c *conn) write(p []byte) error {
	if err := c.SetDeadline(time.Now().Add(c.patience)); err != nil {
		return err
	}
	_, err := c.Write(p)
	return err
}

// responseLength reads the header of a response, and returns the length of its body.
func (c *conn) responseLength() (int64, error) {
	var head [8]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return 0, err
	}
	return int64(binary.BigEndian.Uint32(head[:])) - 4, nil
}

func (c *conn) read(into kmsg.Response) error {
	n, err := c.responseLength()
	if err != nil {
		return err
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(c, body); err != nil {
		return err
	}
	if into.IsFlexible() {
		body = body[1:] // the header's empty tagged fields
	}
	return into.ReadFrom(body)
}

func call[R kmsg.Response](c *conn, req kmsg.Request) (R, error) {
	resp := req.ResponseKind().(R)
	if err := c.write(encode(req)); err != nil {
		return resp, err
	}
	return resp, c.read(resp)
}

const produceVersion = 7

// produceFrame returns a request with the same batch for partitions first to first+count-1.
func produceFrame(topic string, first, count int, batch []byte) []byte {
	return produceFrameWith(1, topic, first, count, batch)
}

func produceFrameWith(acks int16, topic string, first, count int, batch []byte) []byte {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for p := range count {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(first + p), Records: batch})
	}
	return encode(&kmsg.ProduceRequest{Version: produceVersion, Acks: acks, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{t}})
}

func (c *conn) produce(frame []byte) error {
	if err := c.write(frame); err != nil {
		return err
	}
	return c.produced()
}

func (c *conn) produced() error {
	resp := &kmsg.ProduceResponse{Version: produceVersion}
	if err := c.read(resp); err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
	}
	return nil
}

// fetchFrame returns a fetch of partition 0 from its start.
func fetchFrame(version int16, topic string, minBytes, maxBytes int32, maxWait time.Duration) []byte {
	partition := kmsg.FetchRequestTopicPartition{CurrentLeaderEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: maxBytes}
	return encode(&kmsg.FetchRequest{
		Version: version, ReplicaID: -1, MinBytes: minBytes, MaxBytes: maxBytes, MaxWaitMillis: int32(maxWait.Milliseconds()), SessionEpoch: -1,
		Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}},
	})
}

// consume sends a fetch, and discards the response. It returns the response's size.
func (c *conn) consume(fetch []byte) (int64, error) {
	if err := c.write(fetch); err != nil {
		return 0, err
	}
	left, err := c.responseLength()
	if err != nil {
		return 0, err
	}
	if left < 100_000 {
		return 0, fmt.Errorf("the response has only %d bytes, so not one batch", left)
	}
	if c.discarded == nil {
		c.discarded = make([]byte, 256<<10)
	}
	size := left
	for left > 0 {
		n, err := io.ReadFull(c, c.discarded[:min(left, int64(len(c.discarded)))])
		if err != nil {
			return 0, err
		}
		left -= int64(n)
	}
	return size, nil
}

// events returns n records of JSON, of about 160 bytes each.
func events(n int) [][]byte {
	random := rand.New(rand.NewPCG(1, 1))
	values := make([][]byte, n)
	for i := range values {
		values[i] = fmt.Appendf(nil, `{"sequence":%d,"customer":%d,"page":"/catalog/article/%d","result":"served from the cache",`+
			`"browser":"a desktop browser, version 140, on Linux"}`, i, random.IntN(1_000_000), random.IntN(1000))
	}
	return values
}

func kilobytes(n int) [][]byte {
	values := make([][]byte, n)
	for i := range values {
		values[i] = bytes.Repeat([]byte{'v'}, 990)
	}
	return values
}

func batchOf(values [][]byte, gzipped bool) []byte {
	return encodeBatch(kmsg.RecordBatch{ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}, values, gzipped)
}

// firstBatchOf returns the first batch of an idempotent producer.
func firstBatchOf(producerID int64, values [][]byte) []byte {
	return encodeBatch(kmsg.RecordBatch{ProducerID: producerID}, values, false)
}

// encodeBatch takes the producer's fields from b, and sets the others.
func encodeBatch(b kmsg.RecordBatch, values [][]byte, gzipped bool) []byte {
	b.Magic = 2
	b.PartitionLeaderEpoch = -1
	b.FirstTimestamp = time.Now().UnixMilli()
	b.MaxTimestamp = b.FirstTimestamp
	b.LastOffsetDelta = int32(len(values) - 1)
	b.NumRecords = int32(len(values))
	for i, value := range values {
		record := kmsg.Record{OffsetDelta: int32(i), Value: value}
		record.Length = int32(len(record.AppendTo(nil)) - 1) // without the length itself, which was 0
		b.Records = record.AppendTo(b.Records)
	}
	if gzipped {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(b.Records) // a bytes.Buffer does not fail
		_ = w.Close()
		b.Attributes = 1
		b.Records = packed.Bytes()
	}
	const lengthAt, lengthEnd, crcAt, crcEnd = 8, 12, 17, 21
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-lengthEnd))
	binary.BigEndian.PutUint32(raw[crcAt:], crc32.Checksum(raw[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}
