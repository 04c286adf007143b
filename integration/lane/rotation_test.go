package lane

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCasesThatAreLeftOutAreReported(t *testing.T) {
	file, cases := filepath.Join(t.TempDir(), "sampled"), []int{1, 2, 3, 4, 5}
	t.Setenv("BARNABAS_SAMPLED", file)
	matrix := func(name, all string, want int) {
		t.Run(name, func(t *testing.T) {
			t.Setenv("BARNABAS_ALL", all)
			sample := Sample(t, cases, 2)
			assert.Len(t, sample, want)
			assert.Subset(t, cases, sample)
			assert.True(t, Include(t, true))
			assert.Equal(t, All(), Include(t, false))
		})
	}
	matrix("all", "1", 5)
	assert.NoFileExists(t, file)
	matrix("sample", "", 2)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	assert.Equal(t, t.Name()+"/sample: 4 of 7 cases left out\n", string(text))
}

func TestTheRotationFollowsEveryPartOfTheProduct(t *testing.T) {
	for _, path := range []string{"go.mod", "Dockerfile", "packaging/image/install", "tools/kafka/doc.go", "config/values.go", "internal/security/ssl/verify.go"} {
		assert.True(t, isProduct(path), path)
	}
	for _, path := range []string{"README.md", "docs/console.png", "internal/security/ssl/verify_test.go", "internal/security/ssl/testdata/a.pem", "integration/lane/lane.go"} {
		assert.False(t, isProduct(path), path)
	}
}

func TestChangedComparesFoldersWithTheBase(t *testing.T) {
	git := Program(t, "git")
	t.Chdir(t.TempDir())
	run := func(args ...string) {
		out, err := exec.Command(git, append([]string{"-c", "user.name=test", "-c", "user.email=test@localhost"}, args...)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	commit := func(content string, folders ...string) {
		for _, folder := range folders {
			require.NoError(t, os.MkdirAll(folder, 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(folder, "file"), []byte(content), 0o644))
		}
		run("add", ".")
		run("commit", "-m", content)
	}
	run("init")
	commit("first", "same", "edited")
	commit("second", "edited", "added")
	t.Chdir("same")
	t.Setenv("BARNABAS_BASE", "HEAD~")
	assert.False(t, Changed(t, "same"))
	assert.True(t, Changed(t, "edited", "same"))
	assert.True(t, Changed(t, "added"))
	t.Setenv("BARNABAS_BASE", "")
	assert.False(t, Changed(t, "edited"))
}
