package barnabastest

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"barnabas/internal/base/phrase"
)

const keptLines = 500

// logTail keeps the last lines of all servers, in the order in which they were written.
type logTail struct {
	mu      sync.Mutex
	lines   []string
	dropped int
}

func (l *logTail) writer(id int) io.Writer {
	if id == 0 {
		return serverLog{l, "zookeeper "}
	}
	return serverLog{l, fmt.Sprintf("broker %-2d ", id)}
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := strings.Join(l.lines, "")
	if l.dropped > 0 {
		return fmt.Sprintf("(%s left out)\n%s", phrase.CountAs(l.dropped, "earlier line is", "earlier lines are"), text)
	}
	return text
}

type serverLog struct {
	*logTail
	prefix string
}

func (s serverLog) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lines = append(s.lines, s.prefix+string(line)); len(s.lines) > keptLines {
		s.lines, s.dropped = s.lines[1:], s.dropped+1
	}
	return len(line), nil
}
