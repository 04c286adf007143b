// Package textfile reads the files that people write, whichever program saved them, and holds the
// limits of all input. Windows editors and spreadsheets put a byte order mark before the first
// line, PowerShell's > writes UTF-16, and all of them end lines with CR LF.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns the text of a config file; see [Limit.Read].
func Read(path string) ([]byte, error) { return Config.Read(path) }

// Read returns a file's text with \n at the ends of lines. A byte order mark is removed, and UTF-16
// that has one is converted to UTF-8; other encodings are left as they are. A NUL is refused.
func (l Limit) Read(path string) ([]byte, error) {
	text, err := l.ReadKeepingLineEnds(path)
	return unixLineEnds(text), err
}

// ReadKeepingLineEnds is [Limit.Read] for a format in which a carriage return can be data.
func (l Limit) ReadKeepingLineEnds(path string) ([]byte, error) {
	data, err := l.ReadBytes(path)
	if err != nil {
		return nil, err
	}
	text, err := decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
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
	data, err := io.ReadAll(io.LimitReader(f, int64(l.bytes)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > l.bytes {
		return nil, l.exceeded(path)
	}
	return data, nil
}

func decode(data []byte) ([]byte, error) {
	// The decoder would silently replace half a character by U+FFFD.
	if len(data)%2 != 0 && (bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))) {
		return nil, fmt.Errorf("it begins as UTF-16 but has an odd number of bytes (%d); save it as UTF-8", len(data))
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("it has a NUL byte, so it is binary, or UTF-16 without a byte order mark; save it as UTF-8 text")
	}
	return text, nil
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
