package clients

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// polledRecords knows which records of the last poll a member may still print. Those of a partition that
// it has given up stay invalid if it gets the partition back, since the client then fetches them again.
type polledRecords struct {
	printing chan struct{} // is full while a record is printed

	mu      sync.Mutex
	givenUp map[topicPartition]bool
}

func newPolledRecords() *polledRecords {
	return &polledRecords{printing: make(chan struct{}, 1), givenUp: map[topicPartition]bool{}}
}

// renew is called for the records of a new poll.
func (p *polledRecords) renew() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.givenUp)
}

func (p *polledRecords) ifAssigned(r *kgo.Record, print func() error) error {
	p.printing <- struct{}{}
	defer func() { <-p.printing }()
	p.mu.Lock()
	givenUp := p.givenUp[topicPartition{r.Topic, r.Partition}]
	p.mu.Unlock()
	if givenUp {
		return nil
	}
	return print()
}

// giveUp waits for the record that is being printed, so that a commit covers it. A reader that has
// stopped must not hold up the group, so the next member may print that one record again.
func (p *polledRecords) giveUp(partitions map[string][]int32) {
	const patience = 5 * time.Second
	if len(partitions) == 0 {
		return
	}
	p.mu.Lock()
	for topic, ids := range partitions {
		for _, id := range ids {
			p.givenUp[topicPartition{topic, id}] = true
		}
	}
	p.mu.Unlock()
	select {
	case p.printing <- struct{}{}:
		<-p.printing
	case <-time.After(patience):
	}
}
