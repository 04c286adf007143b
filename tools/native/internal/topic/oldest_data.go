package topic

import (
	"context"
	"io"
	"slices"

	"barnabas/internal/protocol/cleanup"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/oldestdata"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

const oldestDataFields = "oldest_data (policy, reason, text, waiting_bytes, overdue)"

// oldestDataLine says why one policy has not removed a partition's oldest data.
type oldestDataLine struct {
	Policy  *string        `json:"policy"`
	Reason  cleanup.Reason `json:"reason"`
	Text    string         `json:"text"`
	Bytes   *int64         `json:"waiting_bytes"`
	Overdue *bool          `json:"overdue"`
}

// oldestDataInTime does not wait again for a leader that has not returned its log end offsets.
func oldestDataInTime(c *command.Call, topics []cluster.Topic, ends map[plan.Partition]int64) map[string][]cleanup.Wait {
	var silent []cleanup.Wait
	topics = slices.Clone(topics)
	for i, t := range topics {
		topics[i].Partitions = nil
		for _, p := range t.Partitions {
			if _, responded := ends[plan.Partition{Topic: t.Name, ID: p.ID}]; responded || p.Unavailable() {
				topics[i].Partitions = append(topics[i].Partitions, p)
			} else {
				silent = append(silent, cleanup.Wait{Topic: t.Name, Partition: p.ID, Reason: cleanup.Unknown, Error: "the leader has not returned its offsets"})
			}
		}
	}
	ctx, cancel := context.WithTimeout(c.Ctx, c.Duration("timeout")/8)
	defer cancel()
	all := c.Cluster.OldestData(ctx, topics)
	for _, w := range silent {
		all[w.Topic] = append(all[w.Topic], w)
	}
	return all
}

func (t *describedTopic) addOldestData(waits []cleanup.Wait) {
	lines := map[int32][]oldestDataLine{}
	for _, w := range waits {
		line := oldestDataLine{Policy: documents.UnlessEmpty(string(w.Policy)), Reason: w.Reason, Text: oldestdata.Text(w)}
		if w.Reason != cleanup.Unknown {
			line.Bytes, line.Overdue = &w.Bytes, &w.Overdue
		}
		lines[w.Partition] = append(lines[w.Partition], line)
	}
	for i, p := range t.Partitions {
		t.Partitions[i].OldestData = lines[p.Partition]
	}
	t.oldestData = oldestdata.Rows(slices.DeleteFunc(slices.Clone(waits), oldestdata.IsOrdinary))
}

func (t describedTopic) showOldestData(w io.Writer) {
	for _, r := range t.oldestData {
		output.SafeLine(w, "Oldest data of %s: %s.", r.Subject(), r.Text())
	}
}
