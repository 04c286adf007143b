package printable

import (
	"io"
	"sync"
	"unicode/utf8"
)

// Writer replaces the hidden characters of what is written to it, except tabs and line feeds. It is
// safe for concurrent use.
type Writer struct {
	To io.Writer

	mu      sync.Mutex
	partial []byte // the start of a character that the next write completes
}

func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := string(w.partial) + string(p)
	whole := 0
	for whole < len(text) && utf8.FullRuneInString(text[whole:]) {
		_, size := utf8.DecodeRuneInString(text[whole:])
		whole += size
	}
	w.partial = []byte(text[whole:])
	if _, err := io.WriteString(w.To, Except(text[:whole], "\t\n")); err != nil {
		return 0, err
	}
	return len(p), nil
}
