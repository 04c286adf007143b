package records

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/console/internal/core"
	"barnabas/tools/decode"
)

// maxPatternSize limits the compiled pattern: matching takes time in proportion to it.
const maxPatternSize = 1000

// filter selects records. The zero value selects all, with transaction markers.
type filter struct {
	test func(text []byte) bool
	in   string // any, key, value or header

	failures  int // keys and values that could only be searched as bytes
	lastError error
}

func newFilter(text, in, match string) (filter, error) {
	f, want := filter{in: in}, []byte(text)
	switch {
	case !slices.Contains([]string{"any", "key", "value", "header"}, in):
		return f, core.BadRequest("the search field must be any, key, value or header, not %q", in)
	case !slices.Contains([]string{"contains", "equals", "regex"}, match):
		return f, core.BadRequest("match must be contains, equals or regex, not %.40q", match)
	case text == "":
	case match == "contains":
		f.test = func(b []byte) bool { return bytes.Contains(b, want) }
	case match == "equals":
		f.test = func(b []byte) bool { return bytes.Equal(b, want) }
	default:
		parsed, err := syntax.Parse(text, syntax.Perl)
		if err != nil {
			return f, core.BadRequest("%v", err)
		}
		if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxPatternSize {
			return f, core.BadRequest("the regular expression is too large: use smaller repeat counts")
		}
		pattern, err := regexp.Compile(text)
		if err != nil {
			return f, core.BadRequest("%v", err)
		}
		f.test = pattern.Match
	}
	return f, nil
}

// matches tests both the bytes and their decoded form. A header also matches as NAME=VALUE.
func (f *filter) matches(ctx context.Context, d *recordDecoder, r *kgo.Record) bool {
	if f.test == nil || r.Attrs.IsControl() {
		return f.test == nil
	}
	has := func(b []byte, v decode.Result) bool {
		if v.Err != nil {
			f.failures, f.lastError = f.failures+1, v.Err
		}
		return b != nil && v.Matches(b, f.test)
	}
	in := func(field string) bool { return f.in == "any" || f.in == field }
	return in("key") && has(r.Key, d.Key(ctx, r)) || in("value") && has(r.Value, d.Value(ctx, r)) ||
		in("header") && slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
			return f.test([]byte(h.Key)) || has(h.Value, d.Header(ctx, h)) || f.test(slices.Concat([]byte(h.Key+"="), h.Value))
		})
}

// undecoded warns that matches may be missing, or is "".
func (f *filter) undecoded() string {
	if f.failures == 0 {
		return ""
	}
	return sanitize(fmt.Sprintf("Keys or values that could not be decoded were searched as bytes (%s): %v", core.Plural(f.failures, "time"), f.lastError))
}
