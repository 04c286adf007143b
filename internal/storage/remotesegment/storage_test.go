package remotesegment

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const recorded = "testdata/aiven"

var variants = []string{"plain", "compressed", "encrypted", "both"}

func text(name string, size int) (b []byte) {
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, "%s %d\n", name, i*i)
	}
	return b[:size]
}

// sample returns a segment whose ids have the characters in which the Base64 alphabets differ.
func sample(variant string, size int) Upload {
	u := Upload{
		Segment: Segment{
			Partition: Partition{Topic: "my.topic-a", TopicID: [16]byte{0: 0xfb, 1: 0xff, 15: 1}, Partition: 7},
			ID:        [16]byte{0: 0xf8}, StartOffset: 1234,
		},
		EndOffset: 1299, MaxTimestamp: 1700000000000, EventTimestamp: 1700000001000, BrokerID: 3,
		Epochs:  map[int32]int64{2: 1234, 10: 1250},
		Records: bytes.NewReader(text("record", size)), Size: int64(size),
		Indexes: [...][]byte{nil, text("time", 24), text("producers", 56), text("epochs", 19), nil},
	}
	binary.BigEndian.PutUint64(u.Segment.ID[8:], uint64(size))
	if variant != "plain" {
		u.Indexes[TransactionIndex] = text("txn", 34)
	}
	return u
}

func settings(root, variant string) map[string]string {
	return map[string]string{
		"storage.root": root, "chunk.size": "1000", "key.prefix": variant + "/",
		"compression.enabled":    fmt.Sprint(variant == "compressed" || variant == "both"),
		"encryption.enabled":     fmt.Sprint(variant == "encrypted" || variant == "both"),
		"encryption.key.pair.id": "k1", "encryption.key.pairs": "k1",
		"encryption.key.pairs.k1.public.key.file":  "testdata/public.pem",
		"encryption.key.pairs.k1.private.key.file": "testdata/private.pem",
	}
}

// storage takes further configs as pairs of name and value.
func storage(t testing.TB, root, variant string, more ...string) *Storage {
	t.Helper()
	properties := settings(root, variant)
	for i := 0; i < len(more); i += 2 {
		properties[more[i]] = more[i+1]
	}
	c, err := ParseConfig(properties, "")
	require.NoError(t, err)
	return New(c)
}

func write(t *testing.T, s *Storage, u Upload) []byte {
	t.Helper()
	custom, err := s.Write(t.Context(), u)
	require.NoError(t, err)
	return custom
}

func records(t *testing.T, r *Reader, from, to int64) ([]byte, error) {
	stream, err := r.Records(t.Context(), from, to)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	return io.ReadAll(stream)
}

func checkSegment(t *testing.T, s *Storage, u Upload) {
	t.Helper()
	require.NoError(t, s.Confirm(t.Context(), u.Segment, u.Size))
	r, err := s.Open(t.Context(), u.Segment)
	require.NoError(t, err)
	assert.Equal(t, u.EndOffset, r.EndOffset())
	want := text("record", int(u.Size))
	edges := []int64{0, 1, 999, 1000, 1001, 2000, u.Size - 1, u.Size, u.Size + 5}
	for _, from := range edges {
		for _, to := range edges {
			if from <= min(to, u.Size) {
				got, err := records(t, r, from, to)
				require.NoError(t, err)
				require.Equal(t, string(want[from:min(to, u.Size)]), string(got), "%d to %d", from, to)
			}
		}
	}
	for kind, want := range u.Indexes {
		got, err := r.Index(t.Context(), IndexType(kind))
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
}

func objectPath(root, variant string, u Upload, suffix string) string {
	return filepath.Join(root, variant, u.Segment.path()+suffix)
}

func object(t testing.TB, root, variant string, u Upload, suffix string) []byte {
	t.Helper()
	b, err := os.ReadFile(objectPath(root, variant, u, suffix))
	require.NoError(t, err)
	return b
}

func TestObjectsOfAivensPluginAreRead(t *testing.T) {
	for _, variant := range variants {
		checkSegment(t, storage(t, recorded, variant), sample(variant, 2500))
	}
}

func TestWrittenSegmentsAreRead(t *testing.T) {
	for _, variant := range variants {
		s := storage(t, t.TempDir(), variant)
		for _, size := range []int{1, 1000, 2000, 2500} {
			assert.Nil(t, write(t, s, sample(variant, size)))
			checkSegment(t, s, sample(variant, size))
		}
	}
}

func TestManifestsEqualThoseOfAivensPlugin(t *testing.T) {
	root := t.TempDir()
	for _, variant := range variants {
		u := sample(variant, 2500)
		write(t, storage(t, root, variant), u)
		load := func(root string) (m map[string]map[string]any) {
			var fields map[string]any
			require.NoError(t, json.Unmarshal(object(t, root, variant, u, manifestSuffix), &fields))
			m = map[string]map[string]any{}
			for name, value := range fields {
				if m[name], _ = value.(map[string]any); m[name] == nil {
					m[name] = map[string]any{"": value}
				}
				// These values are random or depend on the compressor, so only their presence counts.
				for _, field := range []string{"dataKey", "aad", "transformedChunks"} {
					if m[name][field] != nil {
						m[name][field] = true
					}
				}
			}
			delete(m["remoteLogSegmentMetadata"], "indexCrc32c")
			return m
		}
		assert.Equal(t, load(recorded), load(root), variant)
		if variant == "encrypted" || variant == "both" {
			assert.NotContains(t, string(object(t, root, variant, u, logSuffix)), "record")
			assert.NotContains(t, string(object(t, root, variant, u, indexesSuffix)), "producers")
		}
	}
}

// Aiven's plugin allocates its buffer by this field, which the encoder may omit for small inputs.
func TestSmallFramesHaveTheirContentSize(t *testing.T) {
	var header zstd.Header
	require.NoError(t, header.Decode(zstdEncoder().EncodeAll([]byte("x"), nil)))
	assert.True(t, header.HasFCS)
}

func TestChunkSizesOfEveryWidth(t *testing.T) {
	// These bytes are from the recorded manifest of the compressed and encrypted segment.
	assert.Equal(t, "00000003000000ef01002d000000af", hex.EncodeToString(encodeSizes([]int64{239, 284, 175})))
	for _, sizes := range [][]int64{{7}, {7, 1}, {5, 260, 1}, {5, 261, 1}, {70_000, 1, 9}, {1 << 30, 1, 9}} {
		got, ok := decodeSizes(encodeSizes(sizes), int64(len(sizes)))
		assert.True(t, ok)
		assert.Equal(t, sizes, got)
	}
}

func TestCustomMetadata(t *testing.T) {
	u := sample("plain", 2500)
	want := "\x03\x00\x02\xe4\x33\x01\x07\x07plain/\x02\x50\x50" + u.Segment.path() // Aiven's plugin returned this.
	assert.Equal(t, want, string(encodeCustomMetadata(customFieldNames, 3314, location{"plain/", u.Segment.path()})))

	root := t.TempDir()
	u.Segment.CustomMetadata = write(t, storage(t, root, "plain", "custom.metadata.fields.include", "OBJECT_PREFIX, REMOTE_SIZE"), u)
	renamed := storage(t, root, "plain", "key.prefix", "new/")
	require.NoError(t, renamed.Delete(t.Context(), u.Segment), "nothing outside the configured prefix is deleted")
	checkSegment(t, renamed, u)
}

func TestAFailingSourceLeavesNoObject(t *testing.T) {
	damaged := errors.New("the last batch is damaged")
	for _, variant := range variants {
		s := storage(t, t.TempDir(), variant)
		for want, source := range map[string]io.Reader{
			"by -1 bytes":   bytes.NewReader(text("record", 1999)),
			"by +1 bytes":   bytes.NewReader(text("record", 2001)),
			damaged.Error(): iotest.DataErrReader(io.MultiReader(bytes.NewReader(text("record", 2000)), iotest.ErrReader(damaged))),
		} {
			u := sample(variant, 2000)
			u.Records = source
			_, err := s.Write(t.Context(), u)
			assert.ErrorContains(t, err, want, variant)
			listed, err := s.List(t.Context(), u.Segment.Partition)
			require.NoError(t, err)
			assert.Empty(t, listed)
		}
	}
}

func TestDamagedObjectsAreNoticed(t *testing.T) {
	for _, variant := range variants {
		root, u, ctx := t.TempDir(), sample(variant, 2500), t.Context()
		s := storage(t, root, variant)
		write(t, s, u)
		assert.ErrorIs(t, s.Confirm(ctx, u.Segment, 2501), ErrCorrupt)
		r, err := s.Open(ctx, u.Segment)
		require.NoError(t, err)
		for _, suffix := range []string{logSuffix, indexesSuffix, manifestSuffix} {
			path, good := objectPath(root, variant, u, suffix), object(t, root, variant, u, suffix)
			require.NoError(t, os.Remove(path))
			assert.ErrorIs(t, s.Confirm(ctx, u.Segment, u.Size), ErrNotFound, path)
			require.NoError(t, os.WriteFile(path, good[:len(good)-1], 0o600))
			assert.ErrorIs(t, s.Confirm(ctx, u.Segment, u.Size), ErrCorrupt, path)

			flipped := bytes.Clone(good)
			flipped[20] ^= 1
			require.NoError(t, os.WriteFile(path, flipped, 0o600))
			if suffix == indexesSuffix {
				_, err = r.Index(ctx, TimeIndex)
				assert.ErrorIs(t, err, ErrCorrupt, path)
			} else if suffix == logSuffix && variant != "plain" { // Plain batches are verified by the caller.
				_, err = records(t, r, 0, u.Size)
				assert.ErrorIs(t, err, ErrCorrupt, path)
			}
			require.NoError(t, os.WriteFile(path, good, 0o600))
		}
	}
}

func TestListAndDeleteLeaveOtherObjectsAlone(t *testing.T) {
	root, ctx := t.TempDir(), t.Context()
	s, whole, partial := storage(t, root, "plain"), sample("plain", 10), sample("plain", 20)
	write(t, s, whole)
	foreign := []string{
		objectPath(root, "plain", whole, ".log.copy"), objectPath(root, "plain", whole, "A.log"),
		filepath.Join(root, "plain", whole.Segment.Partition.path(), "1234-"+idText(whole.Segment.ID)+".log"),
	}
	for _, path := range append(foreign, objectPath(root, "plain", partial, ".log.unfinished")) {
		require.NoError(t, os.WriteFile(path, []byte("x"), 0o600))
	}
	listed, err := s.List(ctx, whole.Segment.Partition)
	require.NoError(t, err)
	size := int64(10 + 99 + len(object(t, root, "plain", whole, manifestSuffix)))
	assert.ElementsMatch(t, []Listed{{whole.Segment, size, 3}, {partial.Segment, 0, 1}}, listed)
	for _, l := range append(listed, listed...) {
		require.NoError(t, s.Delete(ctx, l.Segment))
	}
	left, err := filepath.Glob(filepath.Join(root, "plain/*/*/*"))
	require.NoError(t, err)
	assert.ElementsMatch(t, foreign, left)

	whole.Segment.Partition.Topic = "../other/topic"
	assert.ErrorContains(t, s.Delete(ctx, whole.Segment), "not a legal topic name")
}

func TestTheHeuristicCompressesOnlyUncompressedBatches(t *testing.T) {
	s := storage(t, t.TempDir(), "compressed", "compression.heuristic.enabled", "true")
	for _, c := range []struct{ magic, at, codec int }{{2, 22, 0}, {2, 22, 4}, {1, 17, 0}, {1, 17, 2}} {
		b, u := make([]byte, 100), sample("compressed", 100)
		b[16], b[c.at], u.Records = byte(c.magic), byte(c.codec|8), bytes.NewReader(b)
		write(t, s, u)
		r, err := s.Open(t.Context(), u.Segment)
		require.NoError(t, err)
		assert.Equal(t, c.codec == 0, r.codec.compressed, c)
	}
}

func TestOldSegmentsAreReadWhileTheirKeyPairIsListed(t *testing.T) {
	u := sample("both", 2500)
	rotated := []string{
		"encryption.key.pair.id", "k2", "encryption.key.pairs.k2.public.key.file", "testdata/public.pem",
		"encryption.key.pairs.k2.private.key.file", "testdata/private.pem", "encryption.key.pairs",
	}
	checkSegment(t, storage(t, recorded, "both", append(rotated, "k1,k2")...), u)
	for _, more := range [][]string{append(rotated, "k2"), {"encryption.enabled", "false"}} {
		assert.ErrorContains(t, storage(t, recorded, "both", more...).Confirm(t.Context(), u.Segment, u.Size), `key pair "k1"`)
	}
}

func TestErrorsMaskThePrefixOnRequest(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(root, "customer"), nil, 0o600))
	s := storage(t, root, "plain", "key.prefix", "customer/", "key.prefix.mask", "true")
	_, writeErr := s.Write(t.Context(), sample("plain", 10))
	for _, err := range []error{writeErr, s.Probe(t.Context())} {
		require.ErrorContains(t, err, "<prefix>/")
		assert.NotContains(t, err.Error(), "customer")
	}
	assert.NoError(t, storage(t, root, "plain").Probe(t.Context()))
}

func TestThePacerSharesOneRate(t *testing.T) {
	var p pacer
	now := time.Unix(1000, 0)
	assert.Zero(t, p.reserve(now, 100, 100))
	assert.Equal(t, 2*time.Second, p.reserve(now, 200, 100))
	assert.Equal(t, 2*time.Second, p.reserve(now.Add(time.Second), 100, 100))
	assert.Equal(t, time.Second, p.reserve(now.Add(time.Hour), 200, 100), "idle time is credited for one second")
}

func FuzzManifests(f *testing.F) {
	u := sample("plain", 2500)
	for _, variant := range variants {
		manifest := string(object(f, recorded, variant, u, manifestSuffix))
		f.Add(manifest)
		for _, change := range [][2]string{
			{":1000", ":0"}, {":2500", ":-1"}, {":2500", ":2147483647"}, {":24", ":-24"}, {"KLUv", "AAAA"},
		} {
			f.Add(strings.Replace(manifest, change[0], change[1], 1))
		}
	}
	s := storage(f, recorded, "both")
	f.Fuzz(func(t *testing.T, manifest string) {
		r := &Reader{storage: s, base: location{"both/", u.Segment.path()}}
		if r.parseManifest([]byte(manifest), u.Segment) != nil {
			return
		}
		if got, err := records(t, r, 0, r.Size()); err == nil {
			assert.Len(t, got, int(r.Size()))
		}
		for kind := range indexTypes {
			got, _ := r.Index(t.Context(), kind)
			assert.LessOrEqual(t, len(got), int(r.indexes[kind].Size))
		}
	})
}
