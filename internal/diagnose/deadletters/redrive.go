package deadletters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
)

// Choice is what a redrive does with the letters that have a Doubt. Without one it stops at the first.
type Choice string

// The choices.
const (
	Send Choice = "send" // those that have a record, and are not barred
	Skip Choice = "skip"
)

// Tally counts the letters of a redrive.
type Tally struct {
	Sent           map[string]int `json:"sent"` // by topic
	WithoutHeaders int            `json:"without_headers"`
	Skipped        int            `json:"skipped"`
	Doubtful       map[string]int `json:"doubtful"` // by reason
}

func newTally() Tally { return Tally{Sent: map[string]int{}, Doubtful: map[string]int{}} }

func (n *Tally) add(l *Letter, sent bool) {
	if l.Doubt != "" {
		n.Doubtful[l.Doubt]++
	}
	if !sent {
		n.Skipped++
	} else if n.Sent[l.Origin.Topic]++; !l.Original {
		n.WithoutHeaders++
	}
}

// pending visits the letters of a partition that no redrive has handled.
func (t *Topic) pending(ctx context.Context, p plan.Partition, choice Choice, visit func(l *Letter, send bool) error) error {
	if t.handledErr != nil {
		return fmt.Errorf("reading the offsets of group %s: %w", t.ProgressGroup(), t.handledErr)
	}
	if t.handled[p] > t.ends[p] {
		return fmt.Errorf("%v was truncated below the offset of group %s; reset that group", p, t.ProgressGroup())
	}
	return t.scan(ctx, p, max(t.starts[p], t.handled[p]), t.ends[p], func(l *Letter) error {
		if err := t.examine(ctx, l); err != nil {
			return err
		}
		return visit(l, l.Doubt == "" || choice == Send && l.Record != nil && !l.barred)
	})
}

// Preview counts what Redrive would do.
func (t *Topic) Preview(ctx context.Context, choice Choice) (Tally, error) {
	n := newTally()
	for _, p := range cluster.PartitionsOf(t.ends) {
		if err := t.pending(ctx, p, choice, func(l *Letter, send bool) error {
			n.add(l, send)
			return nil
		}); err != nil {
			return n, err
		}
	}
	return n, nil
}

const (
	batchBytes   = 16 << 10 // the Java producer's default, which any topic accepts
	saveEvery    = 1000     // offsets
	writeTimeout = time.Minute
)

// redrive sends letters in their order, so that one offset per partition says which were sent.
type redrive struct {
	*Topic
	tally    Tally
	producer *kgo.Client
	admin    *cluster.Cluster

	partition plan.Partition
	next      int64     // the first offset that is not handled
	batch     []*Letter // of one origin
	bytes     int
}

// Redrive appends the records of the pending letters to their partitions. It stores its progress
// after they are written, so a killed process may repeat records, and loses none.
func (t *Topic) Redrive(ctx context.Context, client *kgo.Client, choice Choice) (Tally, error) {
	r := &redrive{Topic: t, tally: newTally(), admin: cluster.New(client)}
	var err error
	if r.producer, err = kgo.NewClient(append(slices.Clone(client.Opts()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchMaxBytes(64<<20))...); err != nil {
		return r.tally, err
	}
	defer r.producer.Close()
	for _, p := range cluster.PartitionsOf(t.ends) {
		if r.partition, r.next = p, max(t.starts[p], t.handled[p]); r.next < t.ends[p] && err == nil {
			err = r.sendPartition(ctx, choice)
		}
	}
	return r.tally, err
}

func (r *redrive) sendPartition(ctx context.Context, choice Choice) error {
	if err := r.save(); err != nil { // nothing is sent unless progress can be stored
		return err
	}
	err := r.pending(ctx, r.partition, choice, func(l *Letter, send bool) error {
		if l.Doubt != "" && choice == "" {
			return fmt.Errorf("the letter at offset %d of %v has become doubtful: %s", l.Stored.Offset, r.partition, l.Doubt)
		}
		if !send || len(r.batch) > 0 && (l.Origin != r.batch[0].Origin || r.bytes+sizeOf(l) > batchBytes) {
			if err := cmp.Or(r.flush(), ctx.Err()); err != nil {
				return err
			}
		}
		if send {
			r.batch, r.bytes = append(r.batch, l), r.bytes+sizeOf(l)
		} else {
			r.finish(l, false)
		}
		if r.next-r.handled[r.partition] >= saveEvery {
			return r.save()
		}
		return nil
	})
	if err == nil {
		if err = r.flush(); err == nil {
			r.next = r.ends[r.partition]
		}
	}
	return errors.Join(err, r.save())
}

func sizeOf(l *Letter) int {
	const overhead = 100
	n := overhead + len(l.Record.Key) + len(l.Record.Value)
	for _, h := range l.Record.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}

func (r *redrive) finish(l *Letter, sent bool) {
	r.tally.add(l, sent)
	r.next = l.Stored.Offset + 1
}

// flush is not interrupted by a signal, which would leave unknown what was written.
func (r *redrive) flush() error {
	// kgo does not cancel a Produce request in flight.
	defer time.AfterFunc(writeTimeout, r.producer.Close).Stop()
	var records []*kgo.Record
	for _, l := range r.batch {
		headers := slices.DeleteFunc(slices.Clone(l.Record.Headers), r.isRedriveHeader)
		records = append(records, &kgo.Record{Topic: l.Origin.Topic, Partition: l.Origin.ID, Key: l.Record.Key, Value: l.Record.Value,
			Headers: append(headers, kgo.RecordHeader{Key: RedriveHeader, Value: []byte(r.Group)})})
	}
	failures := map[*kgo.Record]error{}
	for _, result := range r.producer.ProduceSync(context.Background(), records...) {
		failures[result.Record] = result.Err
	}
	for i, l := range r.batch {
		if err := failures[records[i]]; errors.Is(err, kgo.ErrClientClosed) {
			return fmt.Errorf("writing to %v timed out; the next redrive may repeat %d records", l.Origin, len(records)-i)
		} else if err != nil {
			return fmt.Errorf("writing the letter at offset %d of %v to %v: %w", l.Stored.Offset, r.partition, l.Origin, explainDenial(err, l.Origin.Topic))
		}
		r.finish(l, true)
	}
	r.batch, r.bytes = nil, 0
	return nil
}

func (r *redrive) save() error {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	stored, err := r.src.Committed(ctx, r.ProgressGroup())
	if err == nil && stored[r.partition] != r.handled[r.partition] {
		return errors.New("another redrive of this group has run meanwhile")
	}
	if err == nil {
		err = r.admin.SetStartOffsets(ctx, r.ProgressGroup(), map[plan.Partition]int64{r.partition: r.next})
	}
	if err != nil {
		return fmt.Errorf("storing offset %d of %v in group %s: %w", r.next, r.partition, r.ProgressGroup(), err)
	}
	r.handled[r.partition] = r.next
	return nil
}

// explainDenial names the missing ACL. A principal without Write on any topic gets no producer id,
// and that error names the cluster.
func explainDenial(err error, topic string) error {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("redrive needs Write on topic %s: %w", topic, err)
	}
	return err
}
