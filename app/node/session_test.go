package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"

	"barnabas/zkstate"
)

func TestRegistrationLogsEachCauseOfFailureOnce(t *testing.T) {
	denied, taken := errors.New("not authorized"), errors.New("the id is in use")
	for name, c := range map[string]struct {
		results        []error
		sessionChanged bool
		registered     bool
		logged         []any
	}{
		"no failure":      {results: []error{nil}, registered: true},
		"one cause":       {results: []error{denied, denied, denied, nil}, registered: true, logged: []any{denied}},
		"two causes":      {results: []error{denied, denied, taken, taken, nil}, registered: true, logged: []any{denied, taken}},
		"session expired": {results: []error{denied, zkstate.ErrSessionExpired}, logged: []any{denied}},
		"new session":     {results: []error{denied}, sessionChanged: true},
	} {
		t.Run(name, func(t *testing.T) {
			log, hook := test.NewNullLogger()
			attempts := 0
			r := registration{
				brokerID: 7, backoff: time.Microsecond, log: logrus.NewEntry(log),
				attempt: func(context.Context) error {
					attempts++
					return c.results[attempts-1]
				},
				sessionChanged: func() bool { return c.sessionChanged },
			}
			assert.Equal(t, c.registered, r.run(t.Context()))
			assert.Len(t, c.results, attempts)
			var logged []any
			for _, entry := range hook.AllEntries() {
				assert.Equal(t, logrus.ErrorLevel, entry.Level)
				assert.Contains(t, entry.Message, "Cannot register broker 7")
				logged = append(logged, entry.Data[logrus.ErrorKey])
			}
			assert.Equal(t, c.logged, logged)
		})
	}
}
