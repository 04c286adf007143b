package sharestate

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Span is the offsets from First to Last of records that ran out of deliveries, and have no dead letter.
type Span struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
	// Mixed means that other records are among them, since spans were joined to stay within MaxSpans.
	Mixed bool `json:"mixed,omitempty"`
}

// Spans are sorted and disjoint. They are not modified in place.
type Spans []Span

// MaxSpans limits what a share partition stores of such records to about 17 KB.
const MaxSpans = 1000

// With returns the union with other spans. Beyond MaxSpans it joins those that are closest, so that no
// record is forgotten.
func (s Spans) With(others ...Span) (all Spans) {
	if len(others) == 0 {
		return s
	}
	sorted := slices.Concat(s, others)
	slices.SortStableFunc(sorted, func(a, b Span) int { return cmp.Compare(a.First, b.First) })
	for _, next := range sorted {
		n := len(all) - 1
		if n < 0 || next.First > all[n].Last+1 || next.First > all[n].Last && next.Mixed != all[n].Mixed {
			all = append(all, next)
			continue
		}
		all[n].Last, all[n].Mixed = max(all[n].Last, next.Last), all[n].Mixed || next.Mixed
	}
	for len(all) > MaxSpans {
		closest := 1
		for i := 2; i < len(all); i++ {
			if all[i].First-all[i-1].Last < all[closest].First-all[closest-1].Last {
				closest = i
			}
		}
		all[closest-1].Last, all[closest-1].Mixed = all[closest].Last, true
		all = slices.Delete(all, closest, closest+1)
	}
	return all
}

// Without returns the spans without the offsets from first to last.
func (s Spans) Without(first, last int64) (rest Spans) {
	if len(s) == 0 || last < s[0].First || last < first {
		return s
	}
	for _, span := range s {
		if span.First < first {
			rest = append(rest, Span{span.First, min(span.Last, first-1), span.Mixed})
		}
		if span.Last > last {
			rest = append(rest, Span{max(span.First, last+1), span.Last, span.Mixed})
		}
	}
	return rest
}

// Redriven says how many of the records in Dropped and State.Unsent a redrive has sent again.
type Redriven struct {
	Records int64
	// From is the start offset of a reset that has kept spans, and set those two counts to 0. The
	// records below it are not in them.
	From int64
}

// Forget removes a span from Exhausted. A redrive has sent some of its records, and skipped the others,
// which stay lost. A Mixed span does not count as sent, since its accepted records would hide other losses.
func (s *State) Forget(handled Span, sent int64) {
	var counted int64 // 0 if the request is repeated
	for _, span := range s.Exhausted.Without(0, max(handled.First, s.Redriven.From)-1) {
		if !span.Mixed {
			counted += max(0, min(span.Last, handled.Last)+1-span.First)
		}
	}
	s.Redriven.Records = min(s.Redriven.Records+max(0, min(sent, counted)), s.Dropped+s.Unsent)
	s.Exhausted = s.Exhausted.Without(handled.First, handled.Last)
	if len(s.Exhausted) > MaxSpans { // a span was divided
		s.Exhausted = Spans{}.With(s.Exhausted...)
	}
}

const spanBytes = 17

func appendSpans(b []byte, spans Spans) []byte {
	for _, s := range spans {
		b = kbin.AppendBool(kbin.AppendInt64(kbin.AppendInt64(b, s.First), s.Last), s.Mixed)
	}
	return b
}

func readSpans(r *kbin.Reader) (spans Spans) {
	for len(r.Src) >= spanBytes {
		spans = append(spans, Span{r.Int64(), r.Int64(), r.Bool()})
	}
	return spans
}

// RequestForget turns an AlterShareGroupOffsets request without topics into one that removes a span from
// State.Exhausted of a partition. sent is how many of its records were sent again.
func RequestForget(req *kmsg.AlterShareGroupOffsetsRequest, topic string, partition int32, span Span, sent int64) {
	b := kbin.AppendInt32(kbin.AppendString(nil, topic), partition)
	req.UnknownTags.Set(privateTag, kbin.AppendInt64(appendSpans(b, Spans{span}), sent))
}

// WantsForget reads what RequestForget wrote. state is that of a Forget operation, or nil for any other request.
func WantsForget(req *kmsg.AlterShareGroupOffsetsRequest) (topic string, partition int32, state *State) {
	r := &kbin.Reader{Src: privateField(&req.UnknownTags)}
	topic, partition = r.String(), r.Int32()
	state = &State{Exhausted: readSpans(r)}
	state.Redriven.Records = r.Int64()
	if len(req.Topics) > 0 || len(state.Exhausted) != 1 || r.Complete() != nil {
		return "", 0, nil
	}
	return topic, partition, state
}
