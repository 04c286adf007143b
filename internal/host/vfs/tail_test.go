package vfs

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadsAtTheEndOfAFileComeFromMemory(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f := open(t, OS, name)
	read := func(off int64) (string, error) {
		p := make([]byte, 3)
		_, err := f.ReadAt(p, off)
		return string(p), err
	}
	require.NoError(t, f.Append([]byte("one")))
	NewRange(f, 0, 3, nil).Release()
	require.NoError(t, f.Append([]byte("two")))

	require.NoError(t, os.WriteFile(name, []byte("ONETWO"), 0o644))
	for off, want := range map[int64]string{0: "ONE", 2: "ETW", 3: "two"} {
		got, err := read(off)
		require.NoError(t, err)
		require.Equal(t, want, got, "only what was appended after a range was made is kept")
	}
	require.NoError(t, f.Close())
	_, err := read(3)
	require.ErrorIs(t, err, os.ErrClosed)
}

func TestAReaderThatIsARoundBehindKeepsTheCacheOn(t *testing.T) {
	f := open(t, OS, filepath.Join(t.TempDir(), "f"))
	isCached := func(off int64, n int) bool { return f.(*osFile).tail.read(make([]byte, n), off) }
	const round = 60_000
	NewRange(f, 0, 0, nil).Release()
	for off := int64(0); off < 20*round; off += round {
		require.NoError(t, f.Append(make([]byte, round)))
		require.True(t, isCached(off, round), "at %d", off)
		NewRange(f, max(off-round, 0), round, nil).Release()
	}

	large := f.Size()
	require.NoError(t, f.Append(make([]byte, tailBytes+1)))
	require.True(t, isCached(large, tailHeadBytes))
	require.False(t, isCached(large, tailHeadBytes+1))
}

func TestFilesThatShareARingReadWhatWasWritten(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	rnd := rand.New(source)
	random := func(most int) []byte {
		p := make([]byte, 1+rnd.IntN(most))
		_, _ = source.Read(p) // never fails
		return p
	}
	files := []File{open(t, OS, filepath.Join(t.TempDir(), "a")), open(t, OS, filepath.Join(t.TempDir(), "b"))}
	for _, f := range files {
		f.(*osFile).tail.index.Store(&tailIndex{ring: &rings[0]})
	}
	contents := make([][]byte, 2)
	for i, step := 0, 0; step < 5000; step++ {
		if rnd.IntN(50) == 0 {
			i = 1 - i
		}
		f, size := files[i], len(contents[i])
		off := max(0, size-rnd.IntN([]int{300, 2 * tailBytes}[rnd.IntN(2)]))
		switch choice := rnd.IntN(100); {
		case choice < 1:
			require.NoError(t, f.Truncate(int64(off)))
			contents[i] = contents[i][:off]
		case choice < 2:
			p := random(100)
			_, err := f.WriteAt(p, int64(off))
			require.NoError(t, err)
			contents[i] = append(contents[i], p[copy(contents[i][off:], p):]...)
		case choice < 5:
			a, b := random(tailBytes+tailBytes/4), random(100)
			require.NoError(t, f.Append(a, b))
			contents[i] = append(append(contents[i], a...), b...)
		case choice < 50:
			p := random(600)
			require.NoError(t, f.Append(p))
			contents[i] = append(contents[i], p...)
		default:
			p := make([]byte, rnd.IntN(size-off+10))
			n, err := NewRange(f, int64(off), int64(len(p)), nil).File.ReadAt(p, int64(off))
			require.Equal(t, n < len(p), err != nil, "step %d", step)
			require.Equal(t, string(contents[i][off:min(size, off+len(p))]), string(p[:n]), "step %d", step)
		}
	}
}

func TestAnOverwrittenAppendIsReadFromTheFile(t *testing.T) {
	quiet, busy := open(t, OS, filepath.Join(t.TempDir(), "a")), open(t, OS, filepath.Join(t.TempDir(), "b"))
	appendCached := func(f File, p []byte) {
		NewRange(f, f.Size(), 0, nil).Release()
		require.NoError(t, f.Append(p))
	}
	for _, f := range []File{quiet, busy} {
		f.(*osFile).tail.index.Store(&tailIndex{ring: &rings[0]})
	}
	appendCached(quiet, []byte("one"))
	p := make([]byte, 3)
	require.True(t, quiet.(*osFile).tail.read(p, 0))
	for written := 0; written <= tailRingBytes; written += 1000 {
		appendCached(busy, make([]byte, 1000))
		_, err := quiet.ReadAt(p, 0)
		require.NoError(t, err)
		require.Equal(t, "one", string(p))
	}
	require.False(t, quiet.(*osFile).tail.read(p, 0))
}
