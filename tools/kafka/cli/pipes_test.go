package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAClosedPipeEndsTheContextWithoutAWrite(t *testing.T) {
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	defer writer.Close()
	ctx, cancel := WhileRead(t.Context(), writer)
	defer cancel()
	assert.False(t, lostReader(pipeOf(writer)))

	require.NoError(t, reader.Close())
	<-ctx.Done()
	assert.Zero(t, StopCode(ctx))
	_, err = writer.WriteString("x")
	assert.True(t, IsClosedPipe(err))
	assert.False(t, IsClosedPipe(os.ErrClosed))
}
