package deadletters

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/admin/plan"
)

// Place is where a letter is in the dead-letter topic.
type Place struct {
	Partition int32 `json:"letter_partition"`
	Offset    int64 `json:"letter_offset"`
}

func (p Place) String() string { return fmt.Sprintf("%d:%d", p.Partition, p.Offset) }

// ParsePlace reads what String returns.
func ParsePlace(text string) (Place, error) {
	before, after, _ := strings.Cut(text, ":")
	partition, partitionErr := strconv.ParseUint(before, 10, 31)
	offset, offsetErr := strconv.ParseUint(after, 10, 63)
	if partitionErr != nil || offsetErr != nil {
		return Place{}, fmt.Errorf("%q is not PARTITION:OFFSET, such as 0:17", text)
	}
	return Place{int32(partition), int64(offset)}, nil
}

// Range is consecutive letters in one partition of the dead-letter topic.
type Range struct {
	Partition int32 `json:"letter_partition"`
	First     int64 `json:"first_offset"`
	Last      int64 `json:"last_offset"`
}

func (r Range) String() string {
	first := Place{r.Partition, r.First}.String()
	if r.First == r.Last {
		return first
	}
	return fmt.Sprintf("%s-%d", first, r.Last)
}

// appendPlace extends the last range if a place follows it directly, and otherwise adds a range.
func appendPlace(ranges []Range, p Place) []Range {
	if last := len(ranges) - 1; last >= 0 && ranges[last].Partition == p.Partition && ranges[last].Last+1 == p.Offset {
		ranges[last].Last = p.Offset
		return ranges
	}
	return append(ranges, Range{p.Partition, p.Offset, p.Offset})
}

// Only limits Preview and Redrive to letters that an earlier redrive has passed. The position stays.
func (t *Topic) Only(places []Place) {
	t.only = slices.Compact(slices.SortedFunc(slices.Values(places), func(a, b Place) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	}))
}

// scanOnly visits the letters of Only.
func (t *Topic) scanOnly(ctx context.Context, visit func(*Letter) error) error {
	for _, at := range t.only {
		p, found := plan.Partition{Topic: t.Name, ID: at.Partition}, false
		if t.starts[p] <= at.Offset && at.Offset < t.ends[p] {
			err := t.scan(ctx, p, at.Offset, at.Offset+1, func(l *Letter) error {
				found = true
				if at.Offset >= t.handled[p] { // the next redrive would send it a second time
					return fmt.Errorf("the letter %v is still pending, so a redrive without --letter sends it", at)
				}
				return visit(l)
			})
			if err != nil {
				return err
			}
		}
		if !found {
			return fmt.Errorf("%v has no letter of group %s at offset %d", p, t.Group, at.Offset)
		}
	}
	return nil
}
