package records

import (
	"context"
	"errors"
	"time"

	"barnabas/tools/console/internal/core"
	"barnabas/tools/workflow/deadletters"
)

func DeadLettersPage() core.Page {
	return core.Page{Path: "/group/dead-letters", Title: "Dead letters", File: "group_dead_letters.html", Under: "/groups", Data: deadLetters, Needs: readsRecords}
}

// deadLettersData is the newest dead letters of a share group.
type deadLettersData struct {
	Group, Topic string
	Letters      []deadLetterRow
	More         bool
	Command      string // that sends them back
}

type deadLetterRow struct {
	*deadletters.Letter
	Row recordRow // links to the original, or else to the letter
}

func deadLetters(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	const shown = 50
	s, err := c.Snapshot(ctx, 2*time.Second)
	if err != nil {
		return nil, err
	}
	decoder, err := newRecordDecoder(c, req)
	if err != nil {
		return nil, err
	}
	release, err := acquireScanSlot(ctx, c)
	if err != nil {
		return nil, err
	}
	defer release()
	t, err := deadletters.Open(ctx, c.Cluster, s.Topics, req.Get("name"), "")
	if errors.Is(err, deadletters.ErrNoTopic) {
		return nil, core.BadRequest("%v", err)
	} else if err != nil {
		return nil, err
	}
	letters, more, err := t.Newest(ctx, shown)
	d := &deadLettersData{Group: t.Group, Topic: t.Name, More: more, Command: c.Commands([]string{"group", "redrive", t.Group}, nil)[0]}
	for _, l := range letters {
		r := l.Stored
		if l.Original {
			r = l.Record
		}
		l.Cause, l.Origin.Topic = sanitize(l.Cause), sanitize(l.Origin.Topic)
		d.Letters = append(d.Letters, deadLetterRow{l, decoder.row(ctx, r, 0)})
	}
	return d, err
}
