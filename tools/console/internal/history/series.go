// Package history stores the console's time series and events in one bbolt file.
//
// The file format is a promise; docs/design/files.md specifies it.
package history

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// Kind is what a series describes. It determines the meaning of the series' values.
type Kind byte

// The kinds of series. The numbers are stored.
const (
	Topic          Kind = 1
	Broker         Kind = 2
	Cluster        Kind = 3
	Group          Kind = 4
	ZooKeeperGroup Kind = 5
	Client         Kind = 6
)

// Key names a series. Topic restricts a group's series to one topic; of a client it is
// PRINCIPAL@HOST.
type Key struct {
	Kind        Kind
	Name, Topic string
}

// Values are the measurements of a series at one time. A negative value is unknown.
type Values [4]int64

// Unknown is a value that could not be measured.
const Unknown = -1

// None has no known value.
var None = Values{Unknown, Unknown, Unknown, Unknown}

// The indexes in the Values of a topic, a broker or the cluster.
const (
	MessageRate = iota // messages per 1000 s
	ByteRate           // bytes per second
	Size               // bytes of all replicas
	ByteOutRate        // bytes per second that consumers fetch
)

// The indexes in the Values of a group. Offsets are sums over partitions.
const (
	Lag = iota
	LagSeconds
	Committed
	LogEnd
)

// The indexes in the Values of a client. Requests and errors are per 1000 s, bytes per second.
const (
	RequestRate = iota
	BytesInRate
	BytesOutRate
	ErrorRate
)

// Point is a series' values for the period (From, To], in Unix seconds. There is a gap between two
// points unless the second starts where the first ends.
type Point struct {
	From, To int64
	Values   Values
}

// merger thins consecutive points to one. It keeps the highest lag, so that a peak stays visible,
// the mean of rates, and the last offsets and size.
type merger struct {
	kind    Kind
	values  Values
	sum     [4]float64
	seconds [4]float64
}

func newMerger(kind Kind) merger { return merger{kind: kind, values: None} }

func (m *merger) add(v Values, seconds int64) {
	isGroup := m.kind == Group || m.kind == ZooKeeperGroup
	for i, value := range v {
		switch {
		case value < 0:
		case isGroup && i >= Committed, i == Size && m.kind != Client: // an offset or a size
			m.values[i] = value
		case isGroup:
			m.values[i] = max(m.values[i], value)
		default:
			m.sum[i] += float64(value) * float64(seconds)
			m.seconds[i] += float64(seconds)
			m.values[i] = int64(m.sum[i]/m.seconds[i] + 0.5)
		}
	}
}

// Thin merges points to about one per step seconds. It never merges across a gap, or a point that
// lacks a value with one that has it.
func Thin(kind Kind, points []Point, step int64) []Point {
	var thinned []Point
	var m merger
	for _, p := range points {
		n := len(thinned) - 1
		if n < 0 || thinned[n].To != p.From || period(thinned[n].To, step) != period(p.To, step) || !sameKnown(thinned[n].Values, p.Values) {
			thinned, m, n = append(thinned, p), newMerger(kind), n+1
		}
		m.add(p.Values, p.To-p.From)
		thinned[n].To, thinned[n].Values = p.To, m.values
	}
	return thinned
}

func sameKnown(a, b Values) bool {
	for i := range a {
		if a[i] < 0 != (b[i] < 0) {
			return false
		}
	}
	return true
}

// period numbers the periods (0, step], (step, 2 step] and so on.
func period(to, step int64) int64 { return (to - 1) / max(step, 1) }

func (k Key) encode() []byte {
	b := binary.AppendUvarint([]byte{byte(k.Kind)}, uint64(len(k.Name)))
	return append(append(b, k.Name...), k.Topic...)
}

func decodeKey(b []byte) (Key, error) {
	if len(b) < 2 {
		return Key{}, errMalformed
	}
	length, n := binary.Uvarint(b[1:])
	if n <= 0 || length > uint64(len(b)-1-n) {
		return Key{}, errMalformed
	}
	rest := b[1+n:]
	return Key{Kind(b[0]), string(rest[:length]), string(rest[length:])}, nil
}

// blockSeries is the number of series per block. A block of about 500 bytes packs pages well, and
// is quick to search.
const blockSeries = 32

// row is one series in a block.
type row struct {
	id     uint64
	kind   Kind
	values Values
}

func appendRow(b []byte, r row) []byte {
	b = append(b, byte(r.kind)<<5|byte(r.id%blockSeries))
	for _, v := range r.values {
		b = binary.AppendUvarint(b, uint64(max(v, Unknown))+1)
	}
	return b
}

func eachRow(block uint64, b []byte, visit func(row)) error {
	for len(b) > 0 {
		r := row{id: block*blockSeries + uint64(b[0]%blockSeries), kind: Kind(b[0] >> 5)}
		b = b[1:]
		for i := range r.values {
			v, n := binary.Uvarint(b)
			if n <= 0 {
				return errMalformed
			}
			r.values[i], b = int64(v-1), b[n:]
		}
		visit(r)
	}
	return nil
}

var (
	errMalformed = errors.New("malformed entry")
	errChecksum  = errors.New("checksum mismatch")
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
)

func checksum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// seal appends the checksum, since bbolt has none for data pages.
func seal(key, value []byte) []byte {
	return binary.BigEndian.AppendUint32(value, checksum(key, value))
}

func unseal(key, sealed []byte) ([]byte, error) {
	n := len(sealed) - 4
	if n < 0 || binary.BigEndian.Uint32(sealed[n:]) != checksum(key, sealed[:n]) {
		return nil, errChecksum
	}
	return sealed[:n], nil
}

// pair encodes two numbers so that they sort by the first, then the second.
func pair(a, b uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 20), a), b)
}

func unpair(b []byte) (uint64, uint64) {
	return binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
}
