package cluster

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/phrase"
	"barnabas/tools/plan"
)

// ResetFile holds the target offsets from the CSV file of an offset reset, by group.
type ResetFile map[string]GivenOffsets

// GivenOffsets are one group's offsets in a ResetFile.
type GivenOffsets struct {
	Offsets map[plan.Partition]int64
	lines   map[plan.Partition]int
}

// ReadResetFile is [ParseResetFile] without the line numbers.
func ReadResetFile(text, group string) (map[string]map[plan.Partition]int64, error) {
	file, err := ParseResetFile(text, group)
	if err != nil {
		return nil, err
	}
	plans := map[string]map[plan.Partition]int64{}
	for name, given := range file {
		plans[name] = given.Offsets
	}
	return plans, nil
}

// ParseResetFile parses the CSV file of an offset reset. A line is group,topic,partition,offset. If
// group is not "", a line may also be topic,partition,offset, and then applies to that group. As in
// Kafka's tool, a line may end in a comma, and the last line for a partition wins. A group in
// quotes is taken exactly as it is written.
func ParseResetFile(text, group string) (ResetFile, error) {
	r := csv.NewReader(strings.NewReader(escapeQuoted(text)))
	r.FieldsPerRecord, r.TrimLeadingSpace = -1, true
	file := ResetFile{}
	for {
		row, err := r.Read()
		if errors.Is(err, io.EOF) {
			return file, nil
		}
		if err != nil {
			return nil, err
		}
		line, _ := r.FieldPos(0)
		// Spreadsheets may save CSV with semicolons or tabs instead of commas.
		if at := strings.IndexAny(row[0], ";\t"); len(row) == 1 && at >= 0 {
			row = strings.Split(row[0], row[0][at:at+1])
		}
		for i := range row {
			row[i], _ = url.PathUnescape(strings.TrimSpace(row[i])) // escapeQuoted has escaped each %
		}
		for len(row) > 0 && row[len(row)-1] == "" {
			row = row[:len(row)-1]
		}
		if len(row) == 0 {
			continue
		}
		if err := file.add(row, group, line); err != nil {
			return nil, fmt.Errorf("line %d of the file %w", line, err)
		}
	}
}

var quotedOrSpecial = regexp.MustCompile(`"[^"]*"|%|\r\n?`)

// escapeQuoted percent-encodes quoted text, so that its outer blanks and carriage returns survive the
// CSV reader and the trimming of fields. Other carriage returns are line ends.
func escapeQuoted(text string) string {
	return quotedOrSpecial.ReplaceAllStringFunc(text, func(found string) string {
		switch found[0] {
		case '"':
			return `"` + url.PathEscape(found[1:len(found)-1]) + `"`
		case '%':
			return url.PathEscape(found)
		}
		return "\n"
	})
}

// ResetFileField returns a group's name as [ParseResetFile] reads it.
func ResetFileField(group string) string {
	if group == strings.TrimSpace(group) && !strings.ContainsAny(group, ",\"\r\n") {
		return group
	}
	return `"` + strings.ReplaceAll(group, `"`, `""`) + `"`
}

func (f ResetFile) add(row []string, group string, line int) error {
	switch {
	case len(row) == 4:
		group, row = row[0], row[1:]
		if group == "" {
			return errors.New("has no group before its first comma")
		}
	case len(row) != 3:
		return fmt.Errorf("has %s: topic,partition,offset or group,topic,partition,offset are needed, separated by commas", phrase.Count(len(row), "field"))
	case group == "":
		return errors.New("names no group: topic,partition,offset is for exactly one group")
	}
	id, err := strconv.ParseInt(row[1], 10, 32)
	if err != nil || id < 0 {
		if strings.EqualFold(row[1], "partition") {
			return errors.New("is a header; remove it")
		}
		return fmt.Errorf("has no partition: %.40q", row[1])
	}
	offset, err := strconv.ParseInt(row[2], 10, 64)
	if err != nil {
		return fmt.Errorf("has no offset: %.40q", row[2])
	}
	if offset < 0 {
		return fmt.Errorf("has the negative offset %d, which clients print for a partition without a committed offset; "+
			"remove the line, or write an offset of 0 or more", offset)
	}
	if row[0] == "" || len(row[0]) > longestTopicName {
		return fmt.Errorf("has no topic: %.40q", row[0])
	}
	if f[group].Offsets == nil {
		f[group] = GivenOffsets{map[plan.Partition]int64{}, map[plan.Partition]int{}}
	}
	p := plan.Partition{Topic: row[0], ID: int32(id)}
	f[group].Offsets[p], f[group].lines[p] = offset, line
	return nil
}

const longestTopicName = 249

// CheckGiven checks that the partitions from a reset file exist. It returns an ImpossibleResetError
// that names the first line whose partition does not.
func (c *Cluster) CheckGiven(ctx context.Context, given GivenOffsets) error {
	topics := map[string]bool{}
	for p := range given.Offsets {
		topics[p.Topic] = true
	}
	replicas, failed, err := c.Replicas(ctx, slices.Sorted(maps.Keys(topics)))
	if err != nil {
		return err
	}
	var first plan.Partition
	missing := 0
	for p, line := range given.lines {
		_, exists := replicas[p]
		err := failed[p.Topic]
		if exists || err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.InvalidTopicException) {
			continue // other errors are reported when the offsets are looked up
		}
		missing++
		if missing == 1 || line < given.lines[first] {
			first = p
		}
	}
	if missing == 0 {
		return nil
	}
	reason := fmt.Sprintf("line %d of the file: topic %q has no partition %d", given.lines[first], first.Topic, first.ID)
	if failed[first.Topic] != nil {
		reason = fmt.Sprintf("line %d of the file: topic %q does not exist", given.lines[first], first.Topic)
	}
	if missing > 1 {
		reason += fmt.Sprintf(", and %s", phrase.CountAs(missing-1, "more line names an unknown partition", "more lines name unknown partitions"))
	}
	return &ImpossibleResetError{Reason: reason}
}
