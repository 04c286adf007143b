package commitlog

import (
	"barnabas/internal/host/memory"
	"barnabas/internal/storage/record"
)

// An append that recompresses or converts its records can need a thousand times the memory of its
// request. It waits for that memory first, and holds the part for its output until that is written.

const (
	// A topic that allows large batches allows them to decompress to decompressedPerMessageByte times
	// their size. Up to minRaisedLimit, the broker's limit covers that.
	decompressedPerMessageByte = 20
	minRaisedLimit             = 64 << 20
	// maxRaisedLimit keeps such batches within storedLimits after compaction.
	maxRaisedLimit = 256 << 20
)

// limits returns the limits for the records of a client.
func (ap *leaderAppend) limits() record.Limits {
	l := ap.l.env.limits
	l.MaxRecompressed = int(ap.c.MaxMessageBytes)
	raised := min(decompressedPerMessageByte*int64(ap.c.MaxMessageBytes), maxRaisedLimit)
	if l.MaxDecompressed > 0 && raised > minRaisedLimit {
		l.MaxDecompressed = max(l.MaxDecompressed, int(raised))
	}
	return l
}

// convert calls work as record.Limits.Expand does.
func (ap *leaderAppend) convert(inputBytes, heldBytes int, to Compression, work func(record.Limits, *memory.Lease) error) error {
	return ap.limits().Expand(record.Expansion{
		Pool: memory.Recompression.Pool(), InputBytes: inputBytes, HeldBytes: heldBytes, Codec: to.Codec, Level: to.Level,
	}, work)
}

// needsRecompression reports whether the topic requires another codec than the batch has.
func (ap *leaderAppend) needsRecompression(b record.Batch) bool {
	return !ap.c.Compression.Producer && b.Codec() != ap.c.Compression.Codec && !b.IsControl()
}

// appendRecompressed appends a validated batch in the topic's codec.
func (ap *leaderAppend) appendRecompressed(b record.Batch, res record.Result, info *AppendInfo) error {
	to := ap.c.Compression
	output := 2 * min(res.Uncompressed, int(ap.c.MaxMessageBytes)) // it is copied when it grows
	return ap.convert(res.Uncompressed, output, to, func(limits record.Limits, lease *memory.Lease) error {
		out, err := b.Recompress(to.Codec, to.Level, limits)
		if err != nil {
			return info.reject(err)
		}
		return ap.appendConverted(out, res, lease, info)
	})
}

// appendConverted appends a batch that was built with the memory of lease.
func (ap *leaderAppend) appendConverted(b record.Batch, res record.Result, lease *memory.Lease, info *AppendInfo) error {
	lease.Shrink(int64(cap(b)))
	stop := lease.ReleaseIfStalled()
	defer stop()
	return ap.appendOne(b, res, info)
}
