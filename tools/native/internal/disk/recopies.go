package disk

import (
	"fmt"
	"io"
	"strconv"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/output"
)

// RecopyFields names the fields of RecopyLine, for help texts.
const RecopyFields = "recopies (broker, log_dir, topic, partition, state, size_bytes, reason, detail)"

// RecopyLine is a follower that fetches its compacted log again.
type RecopyLine struct {
	Broker    int32                 `json:"broker"`
	Dir       string                `json:"log_dir"`
	Topic     string                `json:"topic"`
	Partition int32                 `json:"partition"`
	State     extension.RecopyState `json:"state"`
	Size      int64                 `json:"size_bytes"` // of the new copy
	Reason    string                `json:"reason"`
	Detail    *string               `json:"detail"`
}

// RecopyLines returns the recopies of one topic, or of all.
func RecopyLines(recopies []cluster.Recopy, topic string) (lines []RecopyLine) {
	for _, r := range recopies {
		if topic == "" || r.Partition.Topic == topic {
			lines = append(lines, RecopyLine{r.Broker, r.Dir, r.Partition.Topic, r.Partition.ID, r.State, r.Bytes, r.Reason, documents.UnlessEmpty(r.Detail)})
		}
	}
	return lines
}

// ShowRecopies writes a table of recopies under a title, and nothing if there are none.
func ShowRecopies(w io.Writer, title string, lines []RecopyLine) {
	if len(lines) == 0 {
		return
	}
	rows := [][]string{{"TOPIC", "PARTITION", "BROKER", "DIR", "COPIED", "STATE"}}
	for _, r := range lines {
		state := string(r.State)
		if r.Detail != nil {
			state += ": " + *r.Detail
		}
		rows = append(rows, []string{r.Topic, strconv.Itoa(int(r.Partition)), strconv.Itoa(int(r.Broker)), r.Dir, output.Size(&r.Size), state})
	}
	fmt.Fprintf(w, "\n%s:\n", title)
	output.Columns(w, rows)
}
