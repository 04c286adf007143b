package history

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"
)

// A frame is all series for one period: a header and blocks of rows, keyed by the period's end. A
// sample is thus appended in one place, whatever the number of series. Old frames are merged and
// moved to the next tier, so no two frames overlap in time.

type tier struct {
	bucket []byte
	step   int64 // seconds per frame; 0: as recorded
	keep   int64 // seconds until a frame moves to the next tier
}

const (
	hour = 3600
	day  = 24 * hour
)

var tiers = [...]tier{
	{[]byte("recorded"), 0, 6 * hour},
	{[]byte("5m"), 300, 2 * day},
	{[]byte("30m"), 1800, 0},
}

// Sample is the values of all series for the period (From, To], in Unix seconds.
type Sample struct {
	From, To int64
	Series   map[Key]Values
}

var errStored = errors.New("the sample is stored already")

// Append stores a sample, and applies thinning, retention and the size limit. Every step is one
// transaction, so a crash loses at most this sample.
func (s *Store) Append(sample Sample) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := map[Key]series{}
	continues := s.latest != 0 && sample.From == s.latest && sample.To-sample.From <= longestFrame
	err := s.update(func(tx *bolt.Tx) error {
		if tx.Bucket(tiers[0].bucket).Get(headerKey(sample.To)) != nil { // a restart within the second
			return errStored
		}
		from := freeFrom(tx, startOf(sample.From, sample.To), sample.To)
		if from == sample.To {
			return fmt.Errorf("the clock went back: the history already has a sample for %s", time.Unix(sample.To, 0).UTC().Format(time.RFC3339))
		}
		rows, err := s.rows(tx.Bucket(seriesBucket), sample, changed)
		if err == nil {
			err = putFrame(tx.Bucket(tiers[0].bucket), from, sample.To, rows)
		}
		if err == nil && !continues {
			s.pauses = s.findPauses(tx)
		}
		return err
	})
	if errors.Is(err, errStored) {
		return nil
	} else if err != nil {
		return err
	}
	maps.Copy(s.series, changed)
	s.latest = sample.To
	return s.maintain(sample.To)
}

// rows assigns ids to new series, and adds the entries that it writes to changed.
func (s *Store) rows(b *bolt.Bucket, sample Sample, changed map[Key]series) ([]row, error) {
	rows := make([]row, 0, len(sample.Series))
	type entry struct{ key, value []byte }
	var entries []entry
	for key, values := range sample.Series {
		if values == None || len(key.Name)+len(key.Topic) > bolt.MaxKeySize-8 {
			continue
		}
		known, exists := s.series[key]
		if !exists {
			var err error
			if known.id, err = b.NextSequence(); err != nil {
				return nil, err
			}
		}
		if !exists || known.day < sample.To/day {
			known.day = sample.To / day
			changed[key] = known
			entries = append(entries, entry{key.encode(), pair(known.id, uint64(known.day))})
		}
		rows = append(rows, row{known.id, key.Kind, values})
	}
	slices.SortFunc(entries, func(a, b entry) int { return bytes.Compare(a.key, b.key) }) // bbolt inserts in order much faster
	for _, e := range entries {
		if err := b.Put(e.key, seal(e.key, e.value)); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func timeOf(key []byte) int64 { return int64(binary.BigEndian.Uint64(key)) }

func headerKey(to int64) []byte { return pair(uint64(max(to, 0)), 0) }

func blockKey(to int64, id uint64) []byte { return pair(uint64(to), id/blockSeries+1) }

func putFrame(b *bolt.Bucket, from, to int64, rows []row) error {
	b.FillPercent = 1 // keys grow, unless the clock is wrong
	key := headerKey(to)
	if err := b.Put(key, seal(key, binary.BigEndian.AppendUint64(nil, uint64(from)))); err != nil {
		return err
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	for len(rows) > 0 {
		first, block := rows[0].id, make([]byte, 0, 640)
		for len(rows) > 0 && rows[0].id/blockSeries == first/blockSeries {
			block, rows = appendRow(block, rows[0]), rows[1:]
		}
		key := blockKey(to, first)
		if err := b.Put(key, seal(key, block)); err != nil {
			return err
		}
	}
	return nil
}

// Read returns the points of a series that overlap the period (from, to], oldest first.
func (s *Store) Read(key Key, from, to int64) (points []Point, err error) {
	err = s.view(func(tx *bolt.Tx) error {
		entry := tx.Bucket(seriesBucket).Get(key.encode())
		if entry == nil {
			return nil
		}
		id, _ := unpair(entry)
		for _, t := range slices.Backward(tiers[:]) {
			c := tx.Bucket(t.bucket).Cursor()
			for k, v := c.Seek(headerKey(from + 1)); k != nil && startOf(timeOf(v), timeOf(k)) < to; {
				p := Point{From: startOf(timeOf(v), timeOf(k)), To: timeOf(k), Values: None}
				want := blockKey(p.To, id)
				k, v = c.Seek(want)
				if bytes.Equal(k, want) {
					block, err := unseal(k, v)
					if err == nil {
						err = eachRow(id/blockSeries, block, func(r row) {
							if r.id == id {
								p.Values = r.values
							}
						})
					}
					if err != nil {
						return damaged(err)
					}
				}
				if p.Values != None {
					points = append(points, p)
				}
				k, v = c.Seek(headerKey(p.To + 1))
			}
		}
		return nil
	})
	slices.SortStableFunc(points, func(a, b Point) int { return cmp.Compare(a.To, b.To) }) // tiers interleave after a wrong clock
	return points, err
}
