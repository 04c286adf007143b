// Package refusal has the error that gives a client a Kafka error code with a message.
package refusal

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

type coded struct {
	code    *kerr.Error
	message string
}

func (e *coded) Error() string { return e.message }
func (e *coded) Unwrap() error { return e.code }

// New returns an error that wraps code, and has only the message as its text.
func New(code *kerr.Error, format string, args ...any) error {
	return &coded{code, fmt.Sprintf(format, args...)}
}

type forLog struct{ coded }

// ForLog is like New, but the message is only for the broker's log. The client gets the bare code,
// as it does from Kafka.
func ForLog(code *kerr.Error, format string, args ...any) error {
	return &forLog{coded{code, fmt.Sprintf(format, args...)}}
}

// IsForLog reports whether err is a result of ForLog.
func IsForLog(err error) bool {
	_, is := err.(*forLog)
	return is
}
