package textfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
)

const chunkBytes = 64 << 10

// Lines reads a stream line by line. It refuses a line that exceeds the limit without buffering the
// rest of that line.
type Lines struct {
	in     *bufio.Reader
	limit  Limit
	number int
	err    error
}

// Lines returns a reader of lines that each have this limit.
func (l Limit) Lines(r io.Reader) *Lines {
	return &Lines{in: bufio.NewReaderSize(r, min(chunkBytes, l.bytes)), limit: l}
}

// Next returns a copy of the next line without its LF or CR LF, and io.EOF after the last line,
// which needs no line end. A line that a read error interrupts is not returned.
func (l *Lines) Next() ([]byte, error) {
	if l.err != nil {
		return nil, l.err
	}
	l.number++
	var chunks [][]byte
	size := 0
	for size <= l.limit.bytes+len("\r\n") {
		chunk, err := l.in.ReadSlice('\n')
		chunks, size = append(chunks, bytes.Clone(chunk)), size+len(chunk)
		if err == bufio.ErrBufferFull {
			continue
		}
		l.err = err
		if err != nil && (err != io.EOF || size == 0) {
			return nil, err
		}
		if size > l.limit.bytes+len("\r\n") {
			break
		}
		line := bytes.TrimSuffix(bytes.TrimSuffix(join(chunks), []byte("\n")), []byte("\r"))
		if len(line) > l.limit.bytes {
			break
		}
		return line, nil
	}
	l.err = l.limit.exceeded(fmt.Sprintf("line %d", l.number))
	return nil, l.err
}

func join(chunks [][]byte) []byte {
	if len(chunks) == 1 {
		return chunks[0]
	}
	return bytes.Join(chunks, nil)
}
