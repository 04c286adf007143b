package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/wait"
)

const (
	resumeLimit = 10 * time.Second
	readLimit   = 10 * time.Second
)

// ReportCrash measures a broker's crash that began at the given time and has just ended. It returns
// two lines: how long writes paused, and how many acknowledged records a new consumer has read back.
func (d *Demo) ReportCrash(ctx context.Context, began time.Time) string {
	pause := d.awaitWrites(ctx, began)
	acknowledged := d.acks.recent(time.Now())
	found, err := d.readBack(ctx, acknowledged)
	return pause + "\n" + readBackText(found, len(acknowledged), err)
}

func (d *Demo) awaitWrites(ctx context.Context, began time.Time) string {
	ctx, cancel := context.WithTimeout(ctx, resumeLimit)
	defer cancel()
	for ended := time.Now(); ; {
		pause, resumed := d.acks.pause(began, ended, time.Now())
		if resumed {
			return fmt.Sprintf("Writes to %s paused for %.1f s; the demo writes every %.1f s.", Topic, pause.Seconds(), writeInterval.Seconds())
		}
		if !wait.For(ctx, writeInterval/4) {
			return fmt.Sprintf("Writes to %s have been paused for %.1f s, and have not resumed on every partition.", Topic, pause.Seconds())
		}
	}
}

func readBackText(found, acknowledged int, err error) string {
	text := fmt.Sprintf("Read back %d of the %s acknowledged in the last %.0f minutes", found, phrase.CountAs(acknowledged, "record that was", "records that were"), checkedAge.Minutes())
	switch {
	case err != nil:
		return fmt.Sprintf("%s. Whether the others exist is unknown: %v.", text, err)
	case found < acknowledged:
		return fmt.Sprintf("%s. The other %d are not in the log.", text, acknowledged-found)
	}
	return text + "."
}

// readBack counts the records that are in the log with their offset and value. It fails if it cannot
// read a partition as far as the last of them.
func (d *Demo) readBack(ctx context.Context, records []written) (found int, err error) {
	missing := map[written]bool{}
	first, last := map[int32]kgo.Offset{}, map[int32]int64{}
	for _, r := range records {
		if _, known := first[r.partition]; !known {
			first[r.partition] = kgo.NewOffset().At(r.offset)
		}
		missing[r] = true
		last[r.partition] = max(last[r.partition], r.offset)
	}
	client, err := d.connect("demo-check", kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{Topic: first}))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	for len(last) > 0 {
		if ctx.Err() != nil {
			return found, errors.New("not every partition could be read in time")
		}
		for _, r := range client.PollFetches(ctx).Records() {
			if w := writtenOf(r); missing[w] {
				delete(missing, w)
				found++
			}
			if r.Offset >= last[r.Partition] {
				delete(last, r.Partition)
			}
		}
	}
	return found, nil
}
