package simulation

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/record"
)

func TestChangedLogEntriesAreCheckedAgain(t *testing.T) {
	batch := func(offset int64, value string) []byte {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
		b.Append(1, nil, []byte(value))
		out, err := b.Build()
		require.NoError(t, err)
		return out
	}
	r, h := &logCache{texts: texts{}}, &history{}
	// read takes the pieces of a log and returns its values, and how many of them were checked
	// before.
	read := func(pieces ...[]byte) (values string, checked int) {
		at := int64(0)
		for i, raw := range pieces {
			var err error
			at, err = r.storeChunk(i, at, raw)
			require.NoError(t, err)
		}
		r.keepFirstChunks(len(pieces))
		for _, e := range r.entries {
			values += e.value
		}
		c := r.progress(h)
		checked, c.sent = c.sent, len(r.entries)
		return values, checked
	}
	a, b, c, x := batch(0, "a"), batch(1, "b"), batch(2, "c"), batch(1, "x")
	for _, step := range []struct {
		name    string
		pieces  [][]byte
		values  string
		checked int
	}{
		{"first read", [][]byte{a}, "a", 0},
		{"appended", [][]byte{slices.Concat(a, b)}, "ab", 1},
		{"new segment", [][]byte{slices.Concat(a, b), c}, "abc", 2},
		{"unchanged", [][]byte{slices.Concat(a, b), c}, "abc", 3},
		{"same length, other record", [][]byte{slices.Concat(a, x), c}, "axc", 0},
		{"segment removed", [][]byte{slices.Concat(a, x)}, "ax", 0},
		{"truncated", [][]byte{a}, "a", 0},
	} {
		values, checked := read(step.pieces...)
		require.Equal(t, step.values, values, step.name)
		require.Equal(t, step.checked, checked, step.name)
	}
}
