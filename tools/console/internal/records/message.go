package records

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/pages"
	"barnabas/tools/plan"
)

func TopicMessagePage() core.Page {
	return core.Page{Path: "/topic/message", Title: "Record", File: "topic_message.html", Under: "/topics", Data: topicMessage, Needs: readsRecords, Download: downloadMessage}
}

// messageData is one record in full.
type messageData struct {
	pages.TopicHead
	Decoder *recordDecoder
	Row     recordRow
	JSON    string // address
	record  *kgo.Record
}

func topicMessage(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	s, t, err := pages.TopicOf(ctx, c, req, 2*time.Second)
	if err != nil {
		return nil, err
	}
	d := &messageData{TopicHead: pages.TopicHeadOf(ctx, c, s, t, "messages"), JSON: req.Address("format", "json")}
	if d.Decoder, err = newRecordDecoder(c, req); err != nil {
		return nil, err
	}
	release, err := acquireScanSlot(ctx, c)
	if err != nil {
		return nil, err
	}
	defer release()
	r, err := readRecord(ctx, c.Cluster, t, req)
	if err != nil {
		return nil, err
	}
	d.record = r
	d.Row = d.Decoder.wholeRow(ctx, r, readOutcomes(ctx, c, t, []*kgo.Record{r})[r])
	return d, nil
}

func readRecord(ctx context.Context, c core.Cluster, t cluster.Topic, req core.Request) (*kgo.Record, error) {
	p, err := partitionIn(t, req.Get("partition"))
	if err != nil {
		return nil, err
	}
	offset, err := parseOffset(req.Get("offset"))
	if err != nil {
		return nil, err
	}
	at := plan.Partition{Topic: t.Name, ID: p.ID}
	f, err := scan{topic: t, only: p.ID, from: "oldest"}.start(ctx, c)
	if err != nil {
		return nil, err
	}
	if len(f.Faults) > 0 {
		return nil, fmt.Errorf("cannot read %s", f.Faults[0])
	}
	if r := f.readers[0]; offset >= r.low && offset < r.high {
		piece, err := c.Read(ctx, p.Leader, at, offset, 1)
		if err != nil {
			return nil, err
		}
		if len(piece.Records) > 0 && piece.Records[0].Offset == offset {
			return piece.Records[0], nil
		}
	}
	return nil, &cluster.NotFoundError{Kind: "record", Name: fmt.Sprint(at, "@", offset)}
}

// downloadMessage sends the bytes of the key or the value, or the record as JSON.
func downloadMessage(_ *core.Console, w http.ResponseWriter, req core.Request, data any) bool {
	r, format := data.(*messageData).record, req.Get("format")
	body, name := r.Value, format+".bin"
	switch format {
	case "value":
	case "key":
		body = r.Key
	case "json":
		body, _ = json.Marshal(downloadedRecordOf(r)) // strings and numbers cannot fail
		body, name = append(body, '\n'), "record.json"
	default:
		return false
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-%d-%d-%s"`, r.Topic, r.Partition, r.Offset, name))
	_, _ = w.Write(body) // fails only if the client has disconnected
	return true
}
