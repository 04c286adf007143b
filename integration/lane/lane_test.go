package lane

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestGoTestSaysThatALongSuiteDidNotRun(t *testing.T) {
	goTest := func(long string) (string, error) {
		cmd := exec.Command("go", "test", "-vet=off", "-count=1", "-skip", "Other", "./testdata/longsuite")
		cmd.Env = append(os.Environ(), "BARNABAS_REQUIRE=", "BARNABAS_LONG="+long)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	out, err := goTest("")
	assert.NoError(t, err)
	assert.Contains(t, out, "[no tests to run]")

	out, err = goTest("1")
	assert.Error(t, err)
	assert.Contains(t, out, "the long test ran")
}
