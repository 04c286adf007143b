package dumplog

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/record"
)

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

// Only a dump that reaches the last record finds the gap before it.
func TestADumpEndsWithItsReader(t *testing.T) {
	builder := record.NewBuilder(record.BuilderOptions{})
	for range 1000 {
		builder.Append(0, nil, []byte("value"))
	}
	builder.AppendRecord(record.Record{Offset: 5000})
	batch, err := builder.Build()
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "00000000000000000000.log")
	require.NoError(t, os.WriteFile(file, batch, 0o600))
	for stdout, findsGap := range map[io.Writer]bool{io.Discard: true, closedPipe{}: false} {
		var stderr bytes.Buffer
		assert.Zero(t, Run([]string{"--files", file, "--print-data-log"}, stdout, &stderr))
		assert.Equal(t, findsGap, stderr.Len() > 0, stderr.String())
	}
}
