package logends

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestABlockDeviceIsNamedWithoutSysDevBlock(t *testing.T) {
	sys := t.TempDir()
	for name, number := range map[string]string{"dm-0": "254:0\n", "vda": "254:1\n", "vda1": "254:10\n"} {
		dir := filepath.Join(sys, "class/block", name)
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(dir+"/dev", []byte(number), 0o644))
	}
	name, err := blockDeviceName(sys, unix.Mkdev(254, 1))
	require.NoError(t, err)
	assert.Equal(t, "vda", name)

	_, err = blockDeviceName(sys, unix.Mkdev(0, 1))
	assert.ErrorContains(t, err, "not on a block device")
}
