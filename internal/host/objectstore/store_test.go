package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func get(ctx context.Context, s Store, key string, position, length int64) ([]byte, error) {
	r, err := s.Get(ctx, key, position, length)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func put(t *testing.T, s Store, key string, b []byte) {
	t.Helper()
	size, err := s.Put(t.Context(), key, bytes.NewReader(b))
	require.NoError(t, err)
	require.EqualValues(t, len(b), size)
}

func list(t *testing.T, s Store, prefix string) (all []Object) {
	t.Helper()
	require.NoError(t, s.List(t.Context(), prefix, func(o Object) { all = append(all, o) }))
	return all
}

// checkStore checks the promises of the Store interface, with objects of the given sizes.
func checkStore(t *testing.T, s Store, sizes ...int) {
	ctx := t.Context()
	var want []Object
	for _, size := range sizes {
		key, b := fmt.Sprintf("a b+ü/1/%d.log", size), random(size)
		put(t, s, key, b)
		want = append(want, Object{Key: key, Size: int64(size)})
		got, err := get(ctx, s, key, 0, Whole)
		require.NoError(t, err)
		require.True(t, bytes.Equal(b, got), key)
		stored, err := s.Size(ctx, key)
		require.NoError(t, err)
		require.EqualValues(t, size, stored)
		if size == 0 {
			continue
		}
		for _, r := range [][2]int{{0, 1}, {size - 1, 1}, {size / 3, size/2 + 1}} {
			got, err := get(ctx, s, key, int64(r[0]), int64(r[1]))
			require.NoError(t, err)
			require.True(t, bytes.Equal(b[r[0]:r[0]+r[1]], got), "%s %v", key, r)
		}
		for _, position := range []int{size - 1, size} {
			_, err = get(ctx, s, key, int64(position), 2)
			require.ErrorIs(t, err, ErrTooShort)
		}

		broken := errors.New("the source failed")
		_, err = s.Put(ctx, key+"x", io.MultiReader(bytes.NewReader(b), iotest.ErrReader(broken)))
		require.ErrorIs(t, err, broken)
	}
	for prefix, want := range map[string][]string{"a b": {"+ü/"}, "a b+ü/": {"1/"}, "a b+ü/1/": nil, "none/": nil} {
		folders, err := s.Folders(ctx, prefix)
		require.NoError(t, err)
		assert.Equal(t, want, folders, prefix)
	}
	put(t, s, "a b+ü/10/other", []byte("x"))
	put(t, s, "a b+ü/1/deeper/other", []byte("x"))
	assert.ElementsMatch(t, want, list(t, s, "a b+ü/1/"))
	assert.Empty(t, list(t, s, "absent/"))
	paged := []string{"x/paged/1-a", "x/paged/2-a", "x/paged/3-a"}
	for _, key := range paged {
		put(t, s, key, []byte("x"))
	}
	for after, want := range map[string][]string{"": {"1-a", "2-a"}, "2": {"2-a", "3-a"}, "2-a": {"3-a"}, "4": nil} {
		names, err := s.Names(ctx, "x/paged/", after, 2)
		require.NoError(t, err)
		assert.Equal(t, want, names, after)
		names, err = s.Names(ctx, "x/paged/", after, 1)
		require.NoError(t, err)
		assert.Equal(t, want[:min(1, len(want))], names, after)
	}
	versioned, err := s.KeepsVersions(ctx, paged[0])
	require.NoError(t, err)
	assert.False(t, versioned)
	for _, key := range paged {
		require.NoError(t, s.Delete(ctx, key))
	}

	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	assert.ErrorIs(t, s.List(cancelled, "a b+ü/1/", func(Object) {}), context.Canceled)

	for _, o := range want {
		for range 2 {
			require.NoError(t, s.Abort(ctx, o.Key))
			require.NoError(t, s.Delete(ctx, o.Key))
		}
		_, err := s.Size(ctx, o.Key)
		assert.ErrorIs(t, err, ErrNotFound)
		_, err = get(ctx, s, o.Key, 0, 1)
		assert.ErrorIs(t, err, ErrNotFound)
	}
	assert.Empty(t, list(t, s, "a b+ü/1/"))
	assert.Len(t, list(t, s, "a b+ü/10/"), 1)
}

func TestDirectory(t *testing.T) { checkStore(t, Directory(t.TempDir()), 0, 1, 300_000) }

func TestADirectoryCannotBeEscaped(t *testing.T) {
	root, outside := t.TempDir(), t.TempDir()
	file := filepath.Join(outside, "file")
	require.NoError(t, os.WriteFile(file, []byte("kept"), 0o600))
	require.NoError(t, os.Symlink(outside, filepath.Join(root, "link")))
	d, ctx := Directory(root), t.Context()
	for _, key := range []string{file, "link/file", "../" + filepath.Base(outside) + "/file"} {
		_, err := d.Put(ctx, key, strings.NewReader("changed"))
		assert.Error(t, err, key)
		_, err = get(ctx, d, key, 0, Whole)
		assert.Error(t, err, key)
		assert.Error(t, d.Delete(ctx, key), key)
		assert.Error(t, d.List(ctx, strings.TrimSuffix(key, "file"), func(Object) {}), key)
	}
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	assert.Equal(t, "kept", string(b))
}

func TestAMissingRootIsNotAnEmptyStore(t *testing.T) {
	d, ctx := Directory(filepath.Join(t.TempDir(), "unmounted")), t.Context()
	_, err := d.Put(ctx, "a/b", strings.NewReader("x"))
	assert.Error(t, err)
	_, err = d.Size(ctx, "a/b")
	assert.Error(t, err)
	assert.NotErrorIs(t, err, ErrNotFound)
	assert.Error(t, d.Delete(ctx, "a/b"))
	assert.Error(t, d.List(ctx, "a/", func(Object) {}))
	assert.NoDirExists(t, string(d))
}

func TestAnInterruptedFileIsListedAndAborted(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, "a/1"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(root, "a/1/b.unfinished"), []byte("x"), 0o600))
	d := Directory(root)
	assert.Equal(t, []Object{{Key: "a/1/b", Size: 1, Unfinished: true}}, list(t, d, "a/1/"))
	require.NoError(t, d.Abort(t.Context(), "a/1/b"))
	assert.NoDirExists(t, filepath.Join(root, "a"))
	assert.DirExists(t, root)
}

func TestRemovingEmptyDirectoriesDoesNotFailConcurrentPuts(t *testing.T) {
	d := Directory(t.TempDir())
	var group sync.WaitGroup
	for i := range 3 {
		group.Go(func() {
			key := fmt.Sprintf("topic/0/%d", i)
			for range 20 {
				_, err := d.Put(t.Context(), key, strings.NewReader("x"))
				assert.NoError(t, err)
				assert.NoError(t, d.Delete(t.Context(), key))
			}
		})
	}
	group.Wait()
}

func TestADirectoryTakesTheLongestTopicName(t *testing.T) {
	s := Directory(t.TempDir())
	prefix := "prod-" + strings.Repeat("t", 249) + "-AAAAAAAAAAAAAAAAAAAAAQ/0/"
	put(t, s, prefix+"a", []byte("abc"))
	got, err := get(t.Context(), s, prefix+"a", 0, Whole)
	require.NoError(t, err)
	assert.Equal(t, "abc", string(got))
	size, err := s.Size(t.Context(), prefix+"a")
	require.NoError(t, err)
	var listed []Object
	require.NoError(t, s.List(t.Context(), prefix, func(o Object) { listed = append(listed, o) }))
	assert.Equal(t, []Object{{Key: prefix + "a", Size: size}}, listed)
	topic := strings.TrimSuffix(prefix, "0/")
	for start, want := range map[string]string{"prod-": topic[len("prod-"):], topic: "0/"} {
		folders, err := s.Folders(t.Context(), start)
		require.NoError(t, err)
		assert.Equal(t, []string{want}, folders)
	}
	require.NoError(t, s.Delete(t.Context(), prefix+"a"))
	left, err := os.ReadDir(string(s))
	require.NoError(t, err)
	assert.Empty(t, left)
}
