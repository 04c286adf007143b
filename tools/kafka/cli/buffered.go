package cli

import (
	"bufio"
	"io"
)

// Buffered returns cmd with a buffer before its standard output, for printing many lines. Call flush
// before the tool waits, changes something or ends. A write to standard error flushes first, so the two
// streams keep their order. The returned command is for one goroutine.
func (cmd Command) Buffered() (_ Command, flush func()) {
	out := bufio.NewWriterSize(cmd.Stdout, 64<<10)
	flush = func() { _ = out.Flush() } // like Kafka's tools, these go on if their output fails
	cmd.Stdout, cmd.Stderr = out, flushFirst{flush, cmd.Stderr}
	return cmd, flush
}

// flushFirst calls flush before each write.
type flushFirst struct {
	flush func()
	to    io.Writer
}

func (f flushFirst) Write(p []byte) (int, error) {
	f.flush()
	return f.to.Write(p)
}
