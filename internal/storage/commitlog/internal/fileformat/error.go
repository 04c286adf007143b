package fileformat

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Error is invalid content at a byte position of a file.
type Error struct {
	Position int64
	Cause    string
}

func (e *Error) Error() string { return fmt.Sprintf("at byte %d: %s", e.Position, e.Cause) }

// ErrorAt returns an *Error with a formatted cause.
func ErrorAt(pos int64, format string, args ...any) error {
	return &Error{Position: pos, Cause: fmt.Sprintf(format, args...)}
}

// CorruptionError reports invalid content in a file of a log, with the position for the operator.
type CorruptionError struct {
	File     string
	Position int64 // in bytes; -1 when the whole file is meant
	Cause    string
}

func (e *CorruptionError) Error() string {
	if e.Position < 0 {
		return fmt.Sprintf("%s: %s", e.File, e.Cause)
	}
	return fmt.Sprintf("%s at byte %d: %s", e.File, e.Position, e.Cause)
}

// Unwrap returns KAFKA_STORAGE_ERROR, which is what clients get: the replica cannot serve them.
func (e *CorruptionError) Unwrap() error { return kerr.KafkaStorageError }

// CorruptAt returns a CorruptionError.
func CorruptAt(file string, pos int64, format string, args ...any) *CorruptionError {
	return &CorruptionError{File: file, Position: pos, Cause: fmt.Sprintf(format, args...)}
}

// IsCorruption reports whether err wraps a CorruptionError.
func IsCorruption(err error) bool { return err != nil && errors.As(err, new(*CorruptionError)) }

// CorruptionIn converts a parser's error to a *CorruptionError in file.
func CorruptionIn(file string, err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return &CorruptionError{File: file, Position: e.Position, Cause: e.Cause}
	}
	return err
}

// IgnoreCorruption returns nil for a CorruptionError, and else err.
func IgnoreCorruption(err error) error {
	if IsCorruption(err) {
		return nil
	}
	return err
}
