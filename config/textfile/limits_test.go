package textfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// allocated returns the bytes that f allocates.
func allocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestALargeFileIsRefusedUnread(t *testing.T) {
	path := filepath.Join(t.TempDir(), "plan.json")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, os.Truncate(path, int64(Plan.Bytes())+1))
	var err error
	assert.Less(t, allocated(func() { _, err = Plan.Read(path) }), 1<<20)
	assert.EqualError(t, err, path+" is larger than 64 MiB, the limit for a JSON file of partitions or topics")

	require.NoError(t, os.Truncate(path, int64(Secret.Bytes())))
	data, err := Secret.ReadBytes(path)
	require.NoError(t, err)
	assert.Len(t, data, Secret.Bytes())
}

func TestAnEndlessInputCostsMemoryInProportionToItsLimit(t *testing.T) {
	lane.SkipUnlessOptimized(t)
	var err error
	assert.Less(t, allocated(func() { _, err = Read("/dev/zero") }), 3*Config.Bytes())
	assert.EqualError(t, err, "/dev/zero is larger than 8 MiB, the limit for a config file")

	zero, err := os.Open("/dev/zero")
	require.NoError(t, err)
	defer zero.Close()
	lines := Command.Lines(io.MultiReader(strings.NewReader("ls /\n"), zero))
	_, err = lines.Next()
	require.NoError(t, err)
	assert.Less(t, allocated(func() { _, err = lines.Next() }), Command.Bytes()+1<<20)
	assert.EqualError(t, err, "line 2 is larger than 4 MiB, the limit for a shell command")
}

func TestALineMayBeAsLongAsTheLimit(t *testing.T) {
	longest := strings.Repeat("x", Password.Bytes())
	lines := Password.Lines(strings.NewReader(longest + "\r\n\n" + longest))
	for _, want := range []string{longest, "", longest} {
		line, err := lines.Next()
		require.NoError(t, err)
		assert.NotNil(t, line, "an empty value is not null")
		assert.Equal(t, want, string(line))
	}
	_, err := lines.Next()
	assert.Equal(t, io.EOF, err)
	_, err = Password.Lines(strings.NewReader(longest + "x\n")).Next()
	assert.ErrorContains(t, err, "line 1 is larger than 1 KiB")
}

func TestTheLimitsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/inputs.md")
	require.NoError(t, err)
	for _, l := range []Limit{Config, YAML, Secret, Users, Plan, Offsets, Payloads, Record, Command, Password} {
		assert.Contains(t, string(page), fmt.Sprintf("| %s | %v |", l.kind, l))
	}
}

func TestMessagesFitOnAScreen(t *testing.T) {
	assert.Equal(t, "1,2", List([]int{1, 2}, ","))
	assert.Equal(t, "0,0,0,0,0,0,0,0,0,0 and 990 more", List(make([]int, 1000), ","))
	assert.Equal(t, "short\n", Screenful("short\n"))
	assert.Equal(t, strings.Repeat("x\n", 20)+"and 80 more lines", Screenful(strings.Repeat("x\n", 100)))
	long := "x" + strings.Repeat("é", 1<<20)
	for _, text := range []string{Excerpt(long), Screenful(long + " is the cause"), List([]string{long, long, long, long}, ",")} {
		assert.Less(t, len(text), 1600)
		assert.True(t, utf8.ValidString(text))
	}
	assert.True(t, strings.HasSuffix(Screenful(long+" is the cause"), " is the cause"))
}
