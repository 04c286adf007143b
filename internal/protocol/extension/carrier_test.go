package extension

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// padded returns JSON with white space up to a size.
func padded(text string, size int) string { return text + strings.Repeat(" ", size-len(text)) }

func TestADeniedRequestIsNotDecoded(t *testing.T) {
	for name, s := range subjects {
		limit, _ := s.limits()
		for _, request := range []string{examples(t, name)[0].request, `{"`, padded("{}", limit+1)} {
			selected, err := s.receive(request, false)
			assert.Same(t, ErrDenied, err, name)
			assert.False(t, selected, name)
		}
	}
}

func TestACarrierWithoutAnACLDeniesEveryRequest(t *testing.T) {
	carrier, req := *DescribeLogDirs, DescribeLogDirs.empty()
	carrier.acl = ACL{}
	req.UnknownTags.Set(Tag, []byte("{}"))
	_, err := carrier.Receive(req, func(ACL) bool { return true })
	assert.ErrorIs(t, err, ErrDenied)
}

func TestAnotherTagIsNoMessage(t *testing.T) {
	req := DescribeLogDirs.empty()
	req.UnknownTags.Set(0, []byte("x"))
	q, err := DescribeLogDirs.Receive(req, func(ACL) bool { return false })
	assert.Nil(t, q)
	assert.NoError(t, err)
}

func TestSizeLimits(t *testing.T) {
	for name, s := range subjects {
		e := examples(t, name)[0]
		request, response := s.limits()
		_, err := s.receive(padded(e.request, request), true)
		assert.NoError(t, err, name)
		_, err = s.receive(padded(e.request, request+1), true)
		assert.ErrorContains(t, err, "the limit is", name)
		_, _, err = s.exchange(0, e.request, padded(e.response, response+1))
		assert.ErrorContains(t, err, "the limit is", name)
	}
}

func TestAnOlderBrokerGivesNoResultAndNoError(t *testing.T) {
	for name, s := range subjects {
		e := examples(t, name)[0]
		_, received, err := s.exchange(0, e.request, "")
		assert.NoError(t, err, name)
		assert.Empty(t, received, "%s from a broker that ignores the tag", name)

		if name == "deletions" || name == "metadatarefusals" {
			continue // every version of its carrier has tagged fields
		}
		sent, received, err := s.exchange(-1, e.request, e.response)
		assert.NoError(t, err, name)
		assert.Empty(t, sent+received, "%s below the carrier's MinVersion", name)
	}
	for _, name := range []string{"liveness", "clients"} {
		_, received, err := subjects[name].exchange(0, examples(t, name)[0].request, examples(t, "damage")[0].response)
		assert.NoError(t, err, name)
		assert.Empty(t, received, "%s from a broker that knows only damage", name)
	}
}

func TestAFailedRequestHasNoResponse(t *testing.T) {
	failing := RequestorFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) { return req.ResponseKind(), io.EOF })
	status, resp, err := DamageSubject.Call(t.Context(), failing, LogDirsQuery{})
	assert.ErrorIs(t, err, io.EOF)
	assert.Nil(t, status)
	assert.Nil(t, resp)
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	for _, c := range []struct{ subject, request, want string }{
		{"command", ``, "unexpected end"},
		{"command", `{}`, "exactly one of"},
		{"command", `{"cancel":"j","scrub":{"id":"j"}}`, "exactly one of"},
		{"command", `{"scrub":{}}`, "needs an id"},
		{"command", `{"scrub":{"id":"j","rate":-1}}`, "not negative"},
		{"command", `{"scrub":{"id":"j","partition":1}}`, "a partition needs a topic"},
		{"command", `{"skip":{"topic":"t","from":3,"to":3}}`, "not a range"},
		{"command", `{"skip":{"topic":"t","partition":-1,"to":3}}`, "partition -1 is negative"},
		{"command", `{"cancel":"` + strings.Repeat("x", maxID+1) + `"}`, "more than 64 bytes"},
		{"damage", `{"topic":"` + strings.Repeat("x", maxTopic+1) + `"}`, "more than 249 bytes"},
		{"clients", `{"clients":{"active_ms":-1}}`, "is negative"},
		{"groups", `{"groups":[` + strings.Repeat(`"g",`, MaxGroups) + `"g"]}`, "101 groups"},
		{"backlogs", `{"positions":[` + strings.Repeat(`{},`, MaxPositions) + `{}]}`, "2001 positions"},
	} {
		_, err := subjects[c.subject].receive(c.request, true)
		assert.ErrorContains(t, err, c.want)
	}
}

func TestInvalidResponsesAreRefused(t *testing.T) {
	for _, c := range []struct{ subject, response, want string }{
		{"damage", `{}`, "must be positive"}, // an empty status is not a healthy one
		{"tiering", `{"period_ms":1,"max_bytes_per_second":1,"tiering":{"replicas":[{"lag_bytes":-1}]}}`, "is negative"},
		{"liveness", `{"broker":1,"timeout_ms":-1}`, "is negative"},
		{"clients", `{"clients_uptime_ms":-1}`, "is negative"},
		{"command", `{"code":`, "unexpected end"},
		{"groups", `{"reports":[null]}`, "1 results for 2 groups"},
		{"backlogs", `{"backlogs":[null,null,null]}`, "3 results for 2 positions"},
	} {
		_, received, err := subjects[c.subject].exchange(0, examples(t, c.subject)[0].request, c.response)
		assert.ErrorContains(t, err, c.want)
		assert.Empty(t, received)
	}
}

func TestTheLargestStatusFits(t *testing.T) {
	worst := Clip(strings.Repeat("\x01", 2*maxText)) // six bytes each in JSON
	r := DamagedRange{Topic: strings.Repeat("t", maxTopic), File: worst, Cause: worst}
	largest, err := json.Marshal(StorageStatus{
		PeriodMs: 1, MaxRate: 1, Unrepaired: MaxRanges, Ranges: slices.Repeat([]DamagedRange{r}, MaxRanges),
		Job: &ScrubJob{Failures: slices.Repeat([]string{worst}, MaxFailures)},
	})
	require.NoError(t, err)
	_, err = decode(largest, DamageSubject.maxBytes, func(s *StorageStatus) error { return checkStatus(nil, s) })
	assert.NoError(t, err)
}

// What is accepted is accepted again after encoding, with the same content.
func FuzzExchange(f *testing.F) {
	for name := range subjects {
		for _, e := range examples(f, name) {
			f.Add(e.request, e.response)
		}
	}
	f.Fuzz(func(t *testing.T, request, response string) {
		for name, s := range subjects {
			sent, received, err := s.exchange(0, request, response)
			if err != nil {
				continue
			}
			sentAgain, receivedAgain, err := s.exchange(0, sent, received)
			require.NoError(t, err, name)
			require.Equal(t, example{sent, received}, example{sentAgain, receivedAgain}, name)
		}
	})
}
