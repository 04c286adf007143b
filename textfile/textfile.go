// Package textfile reads files that people write, whichever program saved them. Windows' editors and spreadsheets put a byte order mark before the
// first line, which would become a part of the first name; PowerShell's > writes UTF-16; and all of them end lines with two characters.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxBytes is more than a plan for a million partitions takes, and keeps a segment or a device that was named by mistake out of memory.
const maxBytes = 256 << 20

// Read returns a file's text with \n at the ends of lines. What begins with a byte order mark comes as UTF-8 without one; other encodings are left as they are.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(f, unicode.BOMOverride(transform.Nop)), maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxBytes)
	}
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), nil
}
