package unreferenced

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
)

// slow has one item, and takes longer than a request.
type slow struct {
	item    extension.UnreferencedItem
	deleted int
}

func (s *slow) Unreferenced(context.Context) ([]extension.UnreferencedItem, error) {
	time.Sleep(responseWait * 3 / 2)
	return []extension.UnreferencedItem{s.item}, nil
}

func (s *slow) DeleteUnreferenced(_ context.Context, _ string, approve func(extension.UnreferencedItem) error) error {
	if err := approve(s.item); err != nil {
		return err
	}
	time.Sleep(responseWait * 3 / 2)
	s.deleted++
	return nil
}

func TestOnlyWhatWasPreviewedIsDeletedAndARepeatedRequestStartsNoSecondJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &slow{item: extension.UnreferencedItem{Name: "old", Bytes: 7, InDoubt: true}}
		s := New(t.Context(), map[string]Source{extension.LocalData: source})
		q := extension.UnreferencedQuery{ID: "a", Kind: extension.LocalData}
		assert.True(t, s.List(q).Pending)
		assert.Equal(t, []extension.UnreferencedItem{source.item}, s.List(q).Items)

		_, err := s.Delete(extension.DeleteUnreferenced{UnreferencedQuery: q, Name: "old", Bytes: 6, Force: true})
		assert.ErrorContains(t, err, "has changed")
		_, err = s.Delete(extension.DeleteUnreferenced{UnreferencedQuery: q, Name: "old", Bytes: 7})
		assert.ErrorContains(t, err, "may still be needed")
		for _, want := range []bool{true, false, false} {
			pending, err := s.Delete(extension.DeleteUnreferenced{UnreferencedQuery: q, Name: "old", Bytes: 7, Force: true})
			assert.NoError(t, err)
			assert.Equal(t, want, pending)
		}
		assert.Equal(t, 1, source.deleted)
	})
}

func TestQuarantinesAreListedOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t.Context(), map[string]Source{extension.LocalData: &slow{item: extension.UnreferencedItem{InQuarantine: true}}})
		for asked, want := range map[bool]int{false: 0, true: 1} {
			q := extension.UnreferencedQuery{ID: "a", Kind: extension.LocalData, Quarantines: asked}
			assert.True(t, s.List(q).Pending)
			assert.Len(t, s.List(q).Items, want)
		}
	})
}
