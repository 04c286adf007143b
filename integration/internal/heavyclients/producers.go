package heavyclients

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// slowProducers each send one batch of 950 kB at 100 kB/s.
func slowProducers(r *run) (func(), error) {
	const topic, piece, pause = "slow", 25_000, 250 * time.Millisecond
	frame := produceFrame(topic, 0, 1, batchOf(kilobytes(950), false))
	return func() {
		r.clients("slow producer", r.scaled(150), func(_ int, c *conn) error {
			next := time.Now()
			for part := range slices.Chunk(frame, piece) {
				time.Sleep(time.Until(next))
				next = next.Add(pause)
				if err := c.write(part); err != nil {
					return err
				}
			}
			return c.produced()
		})
	}, r.createTopic(topic, 1, r.ID)
}

// fastProducers each send three batches of 950 kB at once, which fills the broker's receive buffers.
func fastProducers(r *run) (func(), error) {
	const topic, inFlight = "fast", 3
	frame := produceFrame(topic, 0, 1, batchOf(kilobytes(950), false))
	return func() {
		r.clients("fast producer", r.scaled(150), func(_ int, c *conn) error {
			for range inFlight {
				if err := c.write(frame); err != nil {
					return err
				}
			}
			for range inFlight {
				if err := c.produced(); err != nil {
					return err
				}
			}
			return nil
		})
	}, r.createTopic(topic, 1, r.ID)
}

// recompression has producers send 900 kB of JSON in gzip to a topic of zstd, all at the same moment, as
// after a change of leader.
func recompression(r *run) (func(), error) {
	const topic = "recompressed"
	frame := produceFrame(topic, 0, 1, batchOf(events(5600), true))
	return func() {
		together := time.Now().Add(time.Second)
		r.clients("gzip producer", r.scaled(400), func(_ int, c *conn) error {
			last := len(frame) - 1
			if err := c.write(frame[:last]); err != nil {
				return err
			}
			time.Sleep(time.Until(together))
			return c.produce(frame[last:])
		})
	}, r.createTopic(topic, 1, r.ID, "compression.type=zstd")
}

// codecs has the broker compress with each codec, and with two levels of zstd, often enough to reach
// every core.
func codecs(r *run) (func(), error) {
	batch := batchOf(events(100), false)
	var frames [][]byte
	for _, codec := range []string{"gzip", "lz4", "snappy", "zstd-3", "zstd-10"} {
		name, level, hasLevel := strings.Cut(codec, "-")
		configs := []string{"compression.type=" + name}
		if hasLevel {
			configs = append(configs, "compression.zstd.level="+level)
		}
		if err := r.createTopic(codec, 1, r.ID, configs...); err != nil {
			return nil, err
		}
		frames = append(frames, produceFrame(codec, 0, 1, batch))
	}
	return func() {
		r.clients("producer for a codec", len(frames), func(i int, c *conn) error {
			for range 70 {
				if err := c.produce(frames[i]); err != nil {
					return err
				}
			}
			return nil
		})
	}, nil
}

// busyPartitions gives each partition the index entries of about 10 MB, by one entry for each batch.
func busyPartitions(r *run) (func(), error) {
	const topic = "busy"
	partitions := r.scaled(100)
	return func() {
		r.clients("producer to busy partitions", 1, func(_ int, c *conn) error {
			for range 2700 {
				if err := c.produce(produceFrame(topic, 0, partitions, batchOf(events(1), false))); err != nil {
					return err
				}
			}
			return nil
		})
	}, r.createTopic(topic, partitions, r.ID, "index.interval.bytes=1")
}

// hugeRecords has a producer write four records of 90 MB, each on a new connection. A consumer then
// reads the first, and so do six consumers of before Kafka 0.11 at once.
func hugeRecords(r *run) (func(), error) {
	const topic = "huge"
	size := r.scaled(90_000_000)
	frame := produceFrame(topic, 0, 1, batchOf([][]byte{make([]byte, size)}, false))
	consume := func(fetch []byte) func(int, *conn) error {
		return func(_ int, c *conn) error {
			n, err := c.consume(fetch)
			if err == nil && n < int64(size) {
				return fmt.Errorf("the response has only %d bytes", n)
			}
			return err
		}
	}
	return func() {
		for range 4 {
			r.clients("producer of a huge record", 1, func(_ int, c *conn) error { return c.produce(frame) })
		}
		r.clients("consumer of a huge record", 1, consume(fetchFrame(11, topic, 0, 1_000_000, 0)))
		r.clients("old consumer of a huge record", 6, consume(fetchFrame(3, topic, 0, 1_000_000, 0)))
	}, r.createTopic(topic, 1, r.ID, "max.message.bytes=100000000")
}
