package health

import (
	"fmt"
	"strings"
	"time"

	"barnabas/tools/documents"
	"barnabas/tools/native/internal/output"
)

// scrubSummary lists the brokers with the same text together.
func scrubSummary(lines []documents.Scrub) string {
	var texts []string
	brokers := map[string][]int32{}
	for _, l := range lines {
		text := strings.ReplaceAll(string(l.State), "_", " ")
		if l.Time != nil {
			text = time.UnixMilli(*l.Time).Format("2006-01-02 15:04 MST")
		}
		if brokers[text] == nil {
			texts = append(texts, text)
		}
		brokers[text] = append(brokers[text], l.Broker)
	}
	for i, text := range texts {
		texts[i] = fmt.Sprintf("%s (%s)", text, output.Brokers(brokers[text]))
	}
	return strings.Join(texts, ", ")
}
