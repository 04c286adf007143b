// Package textfile reads the files that people write, whichever program saved them, and holds the
// limits of all input. Windows editors and spreadsheets put a byte order mark before the first
// line, PowerShell's > writes UTF-16, and all of them end lines with CR LF.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
)

// Read returns the text of a config file; see [Limit.Read].
func Read(path string) ([]byte, error) { return Config.Read(path) }

// Read returns a file's text with \n at the ends of lines. UTF-16 is converted to UTF-8 and a byte
// order mark is removed; other encodings are left as they are.
func (l Limit) Read(path string) ([]byte, error) {
	data, err := l.ReadBytes(path)
	if err != nil {
		return nil, err
	}
	text, err := decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return unixLineEnds(text), nil
}

// ReadBytes returns a file's content unchanged. A regular file over the limit is refused unread,
// a pipe or device as soon as it has delivered more than the limit.
func (l Limit) ReadBytes(path string) ([]byte, error) {
	if path == "/dev/stdin" {
		return l.readAll(path, os.Stdin) // a socket, or another user's pipe, cannot be opened by name
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return l.readAll(path, f)
}

func (l Limit) readAll(path string, f *os.File) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > int64(l.bytes) {
		return nil, l.exceeded(path)
	}
	// The file is read in separate chunks: a growing slice would use twice the limit before the
	// file is refused.
	var chunks [][]byte
	for total, size := 0, int(info.Size())+1; ; size = chunkBytes {
		chunk := make([]byte, size)
		n, err := io.ReadFull(f, chunk)
		total += n
		if total > l.bytes {
			return nil, l.exceeded(path)
		}
		chunks = append(chunks, chunk[:n])
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return join(chunks), nil
		}
		if err != nil {
			return nil, err
		}
	}
}

const chunkBytes = 64 << 10

func join(chunks [][]byte) []byte {
	if len(chunks) == 1 {
		return chunks[0]
	}
	return bytes.Join(chunks, nil)
}

// decode recognises UTF-16 by its byte order mark, or by two ASCII characters at the start.
func decode(data []byte) ([]byte, error) {
	alternates := func(zero, other int) bool {
		return len(data) >= 4 && data[zero] == 0 && data[zero+2] == 0 && data[other] != 0 && data[other+2] != 0
	}
	order := unicode.LittleEndian
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")), alternates(1, 0):
	case bytes.HasPrefix(data, []byte("\xfe\xff")), alternates(0, 1):
		order = unicode.BigEndian
	default:
		return bytes.TrimPrefix(data, []byte("\ufeff")), nil
	}
	if len(data)%2 != 0 {
		return nil, fmt.Errorf("it begins as UTF-16 but has an odd number of bytes (%d); save it as UTF-8", len(data))
	}
	return unicode.UTF16(order, unicode.UseBOM).NewDecoder().Bytes(data)
}

// unixLineEnds replaces CR LF and CR by LF, in place.
func unixLineEnds(text []byte) []byte {
	if bytes.IndexByte(text, '\r') < 0 {
		return text
	}
	out := text[:0]
	for i, b := range text {
		switch {
		case b != '\r':
			out = append(out, b)
		case i+1 == len(text) || text[i+1] != '\n':
			out = append(out, '\n')
		}
	}
	return out
}
