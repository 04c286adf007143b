package backupstore

import (
	"bytes"
	"context"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/objectstore"
)

// changed serves other bytes than the store has, or with nil none.
type changed struct {
	objectstore.Store
	objects map[string][]byte
}

func (c changed) Get(_ context.Context, key string, position, length int64) (io.ReadCloser, error) {
	b := c.objects[key]
	switch {
	case b == nil:
		return nil, objectstore.ErrNotFound
	case position+length > int64(len(b)):
		return nil, objectstore.ErrTooShort
	case length != objectstore.Whole:
		b = b[position : position+length]
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

func objectsOf(t *testing.T, fixture string) map[string][]byte {
	objects := map[string][]byte{}
	for _, folder := range []string{DataFolder, PointsFolder, StateFolder} {
		files, err := os.ReadDir(fixtures + fixture + "/" + folder)
		require.NoError(t, err)
		for _, f := range files {
			objects[folder+f.Name()], err = os.ReadFile(fixtures + fixture + "/" + folder + f.Name())
			require.NoError(t, err)
		}
	}
	return objects
}

func TestEveryFlippedBitAndTruncationIsDetected(t *testing.T) {
	for _, fixture := range []string{"plain", "encrypted"} {
		s, objects := openFixture(t, fixture), objectsOf(t, fixture)
		for key, intact := range objects {
			// Verify unwraps a key for each attempt, which is too slow for every bit.
			detect := func(b []byte) error {
				r := bytes.NewReader(b)
				if !strings.HasPrefix(key, DataFolder) {
					_, _, err := s.readHeader(key, r)
					return err
				}
				_, err := s.readIndex(key, r)
				return err
			}
			h, _, err := s.readHeader(key, bytes.NewReader(intact))
			require.NoError(t, err)
			var x *Index
			if strings.HasPrefix(key, DataFolder) {
				x, err = s.readIndex(key, bytes.NewReader(intact))
				require.NoError(t, err)
				require.EqualValues(t, len(intact), x.Size())
			} else {
				require.EqualValues(t, len(intact), h.size)
			}
			for bit := range 8 * int64(len(intact)) {
				b := slices.Clone(intact)
				if b[bit/8] ^= 1 << (bit % 8); bit/8 < h.size {
					err = detect(b)
				} else {
					e := &x.Extents[slices.IndexFunc(x.Extents, func(e Extent) bool { return bit/8 < x.end(&e) })]
					_, err = x.open(e, b[e.position:x.end(e)])
				}
				require.ErrorIs(t, err, ErrDamaged, "bit %d of %s", bit, key)
			}
			for size := range h.size {
				require.ErrorIs(t, detect(intact[:size]), objectstore.ErrTooShort, "%d bytes of %s", size, key)
			}
		}
	}
}

func TestVerifyNamesALostObjectAndReadPassesNothingOfIt(t *testing.T) {
	for fixture, step := range map[string]int{"plain": 1, "encrypted": 251} {
		s, intact := openFixture(t, fixture), objectsOf(t, fixture)
		directory, keys := s.Objects, slices.Sorted(maps.Keys(intact))
		for i, key := range keys {
			b := intact[key]
			flipped := slices.Clone(b)
			flipped[len(b)-1] ^= 1
			variants := [][]byte{flipped, intact[keys[(i+1)%len(keys)]], append(slices.Clone(b), 0)}
			if !strings.HasPrefix(key, StateFolder) {
				variants = append(variants, nil)
			}
			for size := len(b) - 1; size >= 0; size -= step {
				variants = append(variants, b[:size])
			}
			for n, variant := range variants {
				objects := maps.Clone(intact)
				objects[key], s.Objects = variant, changed{directory, objects}
				v, err := s.Verify(t.Context(), func(_, _, _ int64) {})
				require.NoError(t, err)
				require.Len(t, v.Problems, 1, "variant %d of %s", n, key)
				require.Equal(t, key, v.Problems[0].Key)
				require.ErrorContains(t, v.Problems[0].Err, key)

				got, err := restore(t, s)
				if !strings.HasPrefix(key, StateFolder) && n != 2 {
					require.True(t, IsLost(err), "variant %d of %s: %v", n, key, err)
					require.ErrorContains(t, err, key)
					require.Len(t, v.Broken, 1)
				}
				for name, batches := range got {
					require.True(t, bytes.HasPrefix(wanted[name], batches), "variant %d of %s", n, key)
				}
			}
		}
	}
}

func TestEncryptionHidesTheContentAndNeedsItsKey(t *testing.T) {
	s := openAt(t, t.TempDir(), true)
	writeFixture(t, s)
	got, err := restore(t, s)
	require.NoError(t, err)
	assert.Equal(t, wanted, got)
	data, err := s.Objects.Get(t.Context(), Object{0, fixtureWriter}.Key(), 0, objectstore.Whole)
	require.NoError(t, err)
	defer data.Close()
	stored, err := io.ReadAll(data)
	require.NoError(t, err)
	assert.NotContains(t, string(stored), "value")
	assert.Contains(t, string(objectsOf(t, "plain")[Object{0, fixtureWriter}.Key()]), "value")

	for fixture, cause := range map[string]string{"plain": "it is not encrypted", "encrypted": "it is encrypted"} {
		_, err := restore(t, openAt(t, fixtures+fixture, fixture == "plain"))
		assert.ErrorIs(t, err, ErrUnusable)
		assert.ErrorContains(t, err, cause)
	}
}

func TestALaterFormatIsNotTakenForDamage(t *testing.T) {
	b := (&header{key: "k"}).encode(nil)
	be.PutUint16(b[4:], Version+1)
	be.PutUint32(b[24:], checksum("k", b[:24]))
	_, err := restOfHeader("k", b)
	assert.ErrorIs(t, err, ErrUnusable)
}
