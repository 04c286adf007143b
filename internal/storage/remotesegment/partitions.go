package remotesegment

import (
	"context"
	"encoding/base64"
	"strconv"
	"strings"
)

// Name is the beginning of the keys of a partition's objects, after the key prefix.
func (p Partition) Name() string { return p.path() }

// Name is the key of a segment's objects, without the key prefix and the suffixes.
func (s Segment) Name() string { return s.path() }

// ParsePartition is the inverse of Partition.Name.
func ParsePartition(name string) (p Partition, ok bool) {
	folder, index, _ := strings.Cut(strings.TrimSuffix(name, "/"), "/")
	dash := len(folder) - len(idText(p.TopicID)) - 1
	if dash < 1 {
		return p, false
	}
	// Errors need no check, because a malformed name differs from the name that is formatted below.
	raw, _ := base64.RawURLEncoding.DecodeString(folder[dash+1:])
	number, _ := strconv.ParseInt(index, 10, 32)
	p.Topic, p.Partition = folder[:dash], int32(number)
	copy(p.TopicID[:], raw)
	return p, p.path() == name && number >= 0 && p.check() == nil
}

// Partitions lists the partitions that have objects under the key prefix.
func (s *Storage) Partitions(ctx context.Context) (all []Partition, err error) {
	top := location{prefix: s.config.prefix}
	topics, err := s.store.Folders(ctx, top.key())
	for _, topic := range topics {
		if _, ok := ParsePartition(topic + "0/"); !ok || err != nil {
			continue
		}
		var indexes []string
		indexes, err = s.store.Folders(ctx, top.with(topic).key())
		for _, index := range indexes {
			if p, ok := ParsePartition(topic + index); ok {
				all = append(all, p)
			}
		}
	}
	return all, s.failed("listing", top, err)
}
