package quickstartfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// isolate gives the test an empty working directory and state directory.
func isolate(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_STATE_HOME", t.TempDir())
}

func publish(t *testing.T, data string, brokers ...string) *File {
	require.NoError(t, os.MkdirAll(data, 0o755))
	f, err := Create(data, "127.0.0.1:1/token")
	require.NoError(t, err)
	t.Cleanup(f.Remove)
	for _, address := range brokers {
		require.NoError(t, f.AddBroker(address))
	}
	return f
}

func TestTheDefaultHasAllBrokersOfTheQuickstartAtTheDefaultAddress(t *testing.T) {
	isolate(t)
	assert.Equal(t, "127.0.0.1:9092", DefaultServers())
	f := publish(t, t.TempDir(), "127.0.0.1:9092", "127.0.0.1:9093", "127.0.0.1:9092")
	assert.Equal(t, "127.0.0.1:9092,127.0.0.1:9093", DefaultServers())
	require.NoError(t, f.AddBroker("127.0.0.1:7000"))
	assert.Equal(t, "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:7000", DefaultServers())
	f.Remove()
	assert.Equal(t, "127.0.0.1:9092", DefaultServers())
	assert.NoFileExists(t, userLink())
}

func TestAQuickstartOnOtherPortsDoesNotChangeTheDefault(t *testing.T) {
	isolate(t)
	publish(t, DefaultData, "127.0.0.1:19092", "127.0.0.1:19093")
	assert.Equal(t, "127.0.0.1:9092", DefaultServers())
	r, running := In(DefaultData)
	assert.True(t, running)
	assert.Equal(t, Running{Control: "127.0.0.1:1/token", Brokers: []string{"127.0.0.1:19092", "127.0.0.1:19093"}}, r)
}

func TestWithoutAHomeTheWorkingDirectoryLeadsToTheQuickstart(t *testing.T) {
	isolate(t)
	t.Setenv("XDG_STATE_HOME", "")
	t.Setenv("HOME", "")
	publish(t, DefaultData, "127.0.0.1:9092", "127.0.0.1:9093")
	assert.Equal(t, "127.0.0.1:9092,127.0.0.1:9093", DefaultServers())
}

func TestTheFileOfAKilledQuickstartIsIgnored(t *testing.T) {
	isolate(t)
	f := publish(t, DefaultData, "127.0.0.1:9092", "127.0.0.1:9093")
	require.NoError(t, f.file.Close())
	_, running := In(DefaultData)
	assert.False(t, running)
	assert.Equal(t, "127.0.0.1:9092", DefaultServers())
}

func TestOnlyTheOwnerCanReadTheToken(t *testing.T) {
	data := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(data, name), nil, 0o644))
	info, err := os.Stat(publish(t, data).path)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o600), info.Mode())
}

func TestOnlyWholeLinesWithLoopbackAddressesAreBrokers(t *testing.T) {
	isolate(t)
	f := publish(t, DefaultData, "127.0.0.1:9092")
	_, err := f.file.WriteString("broker=192.0.2.1:9092\nlater=key\nbroker=127.0.0.1:90")
	require.NoError(t, err)
	assert.Equal(t, "127.0.0.1:9092", DefaultServers())
}
