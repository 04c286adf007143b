package group

import (
	"io"
	"strconv"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/output"
)

// shareFields are those that only a share group has.
type shareFields struct {
	*queues.Counts
	DeadLetterTopic string `json:"dead_letter_topic,omitempty"`

	losesRecords bool
}

func (d *describedGroup) setShare(g *queues.Group, partitions []cluster.GroupPartition) {
	d.Type = new(queues.Type)
	d.shareFields = shareFields{documents.QueueCounts(partitions), g.DeadLetterTopic, g.Refusal != ""}
	for i, m := range d.Members {
		d.Members[i].Partitions, d.Members[i].Assignment = len(g.Assigned[m.ID]), partitionsByTopic(g.Assigned[m.ID])
	}
	for i, p := range partitions {
		d.Partitions[i].Counts = new(p.Queue.Counts())
		d.losesRecords = d.losesRecords || p.Queue.Losses().String() != ""
	}
}

var countHeadings = []string{"WAITING", "IN-FLIGHT", "RETRIED", "DEAD", "NO-LETTER", "EXPIRED"}

func countCells(c *queues.Counts) []string {
	if c == nil {
		c = &queues.Counts{}
	}
	return []string{
		output.NumberOrDash(c.Waiting), output.NumberOrDash(c.InFlight), output.NumberOrDash(c.Retried),
		output.NumberOrDash(c.Dead), output.NumberOrDash(c.WithoutLetter), output.NumberOrDash(c.Expired),
	}
}

func (d *describedGroup) showSharePartitions(w io.Writer) {
	rows := [][]string{append([]string{"TOPIC", "PARTITION", "START", "END", "LAG"}, countHeadings...)}
	for _, p := range d.Partitions {
		row := []string{p.Topic, strconv.Itoa(int(p.Partition)), output.NumberOrDash(p.Current), output.NumberOrDash(p.End), p.lagText()}
		rows = append(rows, append(row, countCells(p.Counts)...))
	}
	output.Columns(w, rows)
	if d.DeadLetterTopic != "" {
		output.SafeLine(w, "\nDead letters go to %s; 'barnabas group dead-letters' shows them.", d.DeadLetterTopic)
	}
}
