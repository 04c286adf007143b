package sharegroups

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

// script takes each step on both peers and compares the results. Its name is also that of its group
// and its topic.
type script struct {
	t       *testing.T
	peers   []*peer
	name    string
	lockMs  int32
	history []string
	shown   int // the steps that a failure has printed
}

// sub returns a script for another group and topic.
func (s *script) sub(suffix string) *script {
	return &script{t: s.t, peers: s.peers, name: s.name + "-" + suffix, lockMs: longMs}
}

// same compares the results of a step, and returns that of Barnabas.
func (s *script) same(step string, result func(*peer) string) string {
	s.t.Helper()
	want, got := result(s.peers[kafka]), result(s.peers[barnabas])
	if want != got {
		earlier := s.history[max(s.shown, len(s.history)-20):]
		s.t.Errorf("after:\n%s\n\n%s\nKafka:    %s\nBarnabas: %s", strings.Join(earlier, "\n"), step, want, got)
		s.shown = len(s.history) + 1
	}
	s.history = append(s.history, step+": "+got)
	return got
}

// differs checks a deliberate difference.
func (s *script) differs(ofKafka, ofBarnabas string, result func(*peer) string) {
	s.t.Helper()
	s.expect(ofKafka, result(s.peers[kafka]))
	s.expect(ofBarnabas, result(s.peers[barnabas]))
}

func (s *script) response(req kmsg.Request, ignored ...string) func(*peer) string {
	return func(p *peer) string { return p.format(send[kmsg.Response](s.t, p.conn, req), ignored...) }
}

// request compares the responses to a request that has no topic ids, except for the ignored fields.
func (s *script) request(req kmsg.Request, ignored ...string) string {
	s.t.Helper()
	return s.same(kmsg.NameForKey(req.Key())+s.peers[kafka].format(req), s.response(req, ignored...))
}

// poll reports whether done became true in time.
func poll(done func() bool) bool {
	for began := time.Now(); !done(); time.Sleep(min(time.Since(began)/4, 100*time.Millisecond)) {
		if time.Since(began) > patience {
			return false
		}
	}
	return true
}

// await repeats a step on each peer until its result contains want.
func (s *script) await(want string, result func(*peer) string) {
	s.t.Helper()
	for _, p := range s.peers {
		var got string
		poll(func() bool { got = result(p); return strings.Contains(got, want) })
		require.Contains(s.t, got, want, "%v, after:\n%s", p, strings.Join(s.history[max(0, len(s.history)-10):], "\n"))
	}
}

// expect keeps a step from passing only because it went wrong on both peers.
func (s *script) expect(want, got string) {
	s.t.Helper()
	assert.Contains(s.t, got, want)
}

// format prints the fields of a message that are not zero. Topic ids become names, lists whose order
// is unspecified are sorted, and error messages are left out.
func (p *peer) format(message any, ignored ...string) string {
	var parts []string
	switch m := message.(type) {
	case [16]byte:
		return p.names[m]
	case []int8:
		return fmt.Sprint(m)
	case []acquired:
		for _, a := range m {
			parts = append(parts, fmt.Sprintf("%d-%d#%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
		}
		return fmt.Sprint(parts)
	case []byte:
		for e, rest, err := record.NextEntry(m); err == nil; e, rest, err = record.NextEntry(rest) {
			b, _ := e.Batch()
			parts = append(parts, fmt.Sprintf("%d-%d", b.BaseOffset(), b.LastOffset()))
		}
		return fmt.Sprint(parts)
	}
	switch v := reflect.Indirect(reflect.ValueOf(message)); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, p.format(v.Index(i).Interface(), ignored...))
		}
		slices.Sort(parts)
		return fmt.Sprint(parts)
	case reflect.Struct:
		for field, value := range v.Fields() {
			switch name := field.Name; {
			case value.IsZero(), value.Kind() == reflect.Slice && value.Len() == 0:
			case name == "UnknownTags", strings.HasSuffix(name, "ErrorMessage"), slices.Contains(ignored, name):
			case strings.HasSuffix(name, "ErrorCode"):
				parts = append(parts, name+"="+kerr.TypedErrorForCode(int16(value.Int())).Message)
			default:
				parts = append(parts, name+"="+p.format(value.Interface(), ignored...))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	default:
		return fmt.Sprint(v)
	}
}
