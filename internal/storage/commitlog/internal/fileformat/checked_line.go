package fileformat

import (
	"bytes"
	"fmt"
	"hash/crc32"
)

// WithChecksum ends a line, and appends another with its CRC-32C in hexadecimal.
func WithChecksum(line []byte) []byte {
	return fmt.Appendf(line, "\n%08x\n", crc32.Checksum(line, Castagnoli))
}

// CheckedLine returns the line that was passed to WithChecksum, or false if the checksum differs.
func CheckedLine(data []byte) (line []byte, ok bool) {
	line, sum, _ := bytes.Cut(data, []byte("\n"))
	return line, string(sum) == fmt.Sprintf("%08x\n", crc32.Checksum(line, Castagnoli))
}
