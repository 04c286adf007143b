// Package legacyoffsets keeps the offsets of clients from before Kafka 0.9 in ZooKeeper.
package legacyoffsets

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/zkstate"
)

// Store implements api.LegacyOffsets.
type Store struct{ ZK *zkstate.Client }

// Commit writes an offset, and creates missing parent znodes.
func (s Store) Commit(ctx context.Context, name, topic string, partition int32, offset int64) error {
	path, err := offsetPath(name, topic, partition)
	if err != nil {
		return err
	}
	data := zkstate.EncodeConsumerOffset(offset)
	set := func() error {
		_, err := s.ZK.One(ctx, zkstate.Set(path, data, -1))
		return err
	}
	if err := set(); !errors.Is(err, zkstate.ErrNoNode) {
		return err
	}
	if err := s.ZK.CreateRecursive(ctx, path, data); err != nil {
		return err
	}
	return set() // a concurrent commit may have created it
}

// Fetch reads an offset. A value that is not a number counts as no offset.
func (s Store) Fetch(ctx context.Context, name, topic string, partition int32) (int64, bool, error) {
	path, err := offsetPath(name, topic, partition)
	if err != nil {
		return 0, false, err
	}
	r, err := s.ZK.One(ctx, zkstate.Get(path))
	if errors.Is(err, zkstate.ErrNoNode) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	offset, err := zkstate.DecodeConsumerOffset(r.Data)
	return offset, err == nil, nil
}

// offsetPath returns an offset's znode path. It rejects group ids that are not one path element.
func offsetPath(name, topic string, partition int32) (string, error) {
	if name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00") {
		return "", kerr.InvalidGroupID
	}
	return zkstate.ConsumerOffsetPath(name, topic, partition), nil
}
