package backupstore

import (
	"context"
	"errors"
	"slices"
)

// Erasure asks the writer to remove a topic from the backup. The writer deletes it when it has done so.
type Erasure struct {
	Topic string `json:"topic"`
	// Failure is set instead if an object may still have the topic. With Refused the cause is a lock or a
	// policy of the store, and otherwise damage.
	Failure string `json:"failure,omitempty"`
	Refused bool   `json:"refused,omitempty"`
	// Done stands for a deletion of the request that was refused.
	Done bool `json:"done,omitempty"`
}

// Erasure reads a request with its outcome. One that is gone is Done.
func (s *Store) Erasure(ctx context.Context, name string) (e Erasure, _ error) {
	outcomes, err := s.Names(ctx, OutcomesFolder)
	if err != nil {
		return e, err
	}
	folder := ErasuresFolder
	if slices.Contains(outcomes, name) {
		folder = OutcomesFolder
	}
	if err = s.Get(ctx, folder+name, &e); errors.Is(err, ErrNotFound) {
		return Erasure{Done: true}, nil
	}
	return e, err
}

// EndErasure stores the outcome of a request, under another key if the request cannot be changed.
func (s *Store) EndErasure(ctx context.Context, name string, e Erasure) (err error) {
	if !e.Done {
		err = s.Put(ctx, ErasuresFolder+name, e)
	} else if err = s.Delete(ctx, Entry{Key: ErasuresFolder + name}); err == nil {
		_ = s.Delete(ctx, Entry{Key: OutcomesFolder + name}) // it is not read without its request
	}
	if IsRefusal(err) {
		return s.Put(ctx, OutcomesFolder+name, e)
	}
	return err
}

// KeepsVersions reports whether the store may keep what is deleted or replaced. key is a recent object.
func (s *Store) KeepsVersions(ctx context.Context, key string) (bool, error) {
	return s.Objects.KeepsVersions(ctx, s.prefix+key)
}
