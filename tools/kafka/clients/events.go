package clients

import (
	"fmt"
	"io"
	"sync"
	"time"

	"barnabas/tools/kafka/cli"
)

// eventLog prints events as JSON objects, one per line, for the verifiable tools.
type eventLog struct {
	mu  sync.Mutex
	out io.Writer
}

func (l *eventLog) emit(what any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.out, "%s\n", cli.PlainJSON(what))
}

// event is what each line begins with. The fields of all lines are in the order of Kafka's.
type event struct {
	Timestamp int64  `json:"timestamp"`
	Name      string `json:"name"`
}

func now(name string) event { return event{time.Now().UnixMilli(), name} }
