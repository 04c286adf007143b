package sharing

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/sharing/delivery"
)

func TestWhichRequestsASessionAccepts(t *testing.T) {
	const maxSessions = 10
	fetch := &FetchOptions{}
	acknowledging := []RequestPartition{{Acknowledgements: make([]delivery.Acknowledgement, 1)}}
	expects3 := &session{epoch: 3}
	for name, c := range map[string]struct {
		request  Request
		existing *session
		sessions int
		want     error
	}{
		"the last free session":         {request: Request{Epoch: openEpoch, Fetch: fetch}, sessions: 9},
		"one too many":                  {request: Request{Epoch: openEpoch, Fetch: fetch}, sessions: 10, want: kerr.ShareSessionLimitReached},
		"a new start at the limit":      {request: Request{Epoch: openEpoch, Fetch: fetch}, existing: expects3, sessions: 10},
		"opened by ShareAcknowledge":    {request: Request{Epoch: openEpoch}, want: kerr.InvalidShareSessionEpoch},
		"opened with acknowledgements":  {request: Request{Epoch: openEpoch, Fetch: fetch, Partitions: acknowledging}, want: kerr.InvalidRequest},
		"the next request":              {request: Request{Epoch: 3}, existing: expects3},
		"a repeated request":            {request: Request{Epoch: 2}, existing: expects3, want: kerr.InvalidShareSessionEpoch},
		"a request after a lost one":    {request: Request{Epoch: 4}, existing: expects3, want: kerr.InvalidShareSessionEpoch},
		"a request without a session":   {request: Request{Epoch: 3}, want: kerr.ShareSessionNotFound},
		"closing":                       {request: Request{Epoch: closeEpoch}, existing: expects3},
		"closing a session that's gone": {request: Request{Epoch: closeEpoch}, want: kerr.ShareSessionNotFound},
	} {
		assert.ErrorIs(t, sessionError(&c.request, c.existing, c.sessions, maxSessions), c.want, name)
	}
}

func TestTheSessionEpochWrapsToOne(t *testing.T) {
	assert.EqualValues(t, 1, nextEpoch(openEpoch))
	assert.EqualValues(t, math.MaxInt32, nextEpoch(math.MaxInt32-1))
	assert.EqualValues(t, 1, nextEpoch(math.MaxInt32))
}

func TestWhichErrorAnAcknowledgementGets(t *testing.T) {
	valid := []delivery.Acknowledgement{{Types: []int8{delivery.Accept}}}
	invalid := []delivery.Acknowledgement{{}}
	for name, c := range map[string]struct {
		acks      []delivery.Acknowledgement
		accessErr error
		want      error
	}{
		"valid":                        {acks: valid},
		"denied":                       {acks: valid, accessErr: kerr.TopicAuthorizationFailed, want: kerr.TopicAuthorizationFailed},
		"invalid and denied":           {acks: invalid, accessErr: kerr.TopicAuthorizationFailed, want: kerr.InvalidRequest},
		"invalid, of an unknown topic": {acks: invalid, accessErr: kerr.UnknownTopicID, want: kerr.UnknownTopicID},
	} {
		assert.ErrorIs(t, acknowledgementError(c.acks, false, c.accessErr), c.want, name)
	}
}
