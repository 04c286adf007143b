package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// longestGap is how long the ISRs may be unknown. A broker needs longer to restart and rejoin one.
const longestGap = 2 * time.Second

// isrWatch polls each broker by itself, so that a stopped broker does not delay the others' responses.
type isrWatch struct {
	client *kgo.Client
	ledger *log.Logger
	alive  chan struct{} // gets a value for each response

	mu     sync.Mutex
	polled map[int32]bool
	isrs   map[string]string
}

// watchISRs writes each change of an ISR to the ledger, and an error if it may have missed one.
func watchISRs(servers []string, ledger *log.Logger) error {
	client, err := connect(servers)
	if err != nil {
		return err
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), client)
	if err != nil {
		return err
	}
	w := &isrWatch{client: client, ledger: ledger, alive: make(chan struct{}), polled: map[int32]bool{}, isrs: map[string]string{}}
	w.record(metadata)
	for {
		select {
		case <-w.alive:
		case <-time.After(longestGap):
			ledger.Println("error no broker has reported the ISRs for", longestGap)
		}
	}
}

func (w *isrWatch) poll(broker int32) {
	for range time.Tick(loadPause) {
		ctx, cancel := context.WithTimeout(context.Background(), longestGap)
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, w.client.Broker(int(broker)))
		cancel()
		if err == nil && len(metadata.Topics) > 0 {
			w.record(metadata)
			w.alive <- struct{}{}
		}
	}
}

func (w *isrWatch) record(metadata *kmsg.MetadataResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, broker := range metadata.Brokers {
		if !w.polled[broker.NodeID] {
			w.polled[broker.NodeID] = true
			go w.poll(broker.NodeID)
		}
	}
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			name := fmt.Sprint(*topic.Topic, "-", p.Partition)
			slices.Sort(p.ISR)
			isr := strings.Trim(fmt.Sprint(p.ISR), "[]")
			if last, known := w.isrs[name]; !known || last != isr {
				w.isrs[name] = isr
				w.ledger.Println("isr", name, isr)
			}
		}
	}
}
