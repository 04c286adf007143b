package clients

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"barnabas/tools/internal/cli"
)

// clientConfig is a Java client's config. It keeps the last parse error, to be checked once at the
// end.
type clientConfig struct {
	of  map[string]string
	err error
}

// number returns a non-negative config, or def if it is not set.
func (s *clientConfig) number(name string, def int64) int64 {
	text, given := s.of[name]
	if !given {
		return def
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		s.err = &cli.ArgumentError{Reason: fmt.Sprintf("Invalid value %s for configuration %s: Not a number of type INT", text, name)}
	}
	return n
}

// millis is a config in milliseconds.
func (s *clientConfig) millis(name string, def int64) time.Duration {
	return time.Duration(s.number(name, def)) * time.Millisecond
}

// named is one valid value of an enumerated config.
type named[T any] struct {
	name  string
	value T
}

// choice returns the value of an enumerated config, or the one named def if it is not set.
func choice[T any](s *clientConfig, name, def string, known []named[T]) (value T) {
	text := s.of[name]
	if text == "" {
		text = def
	}
	names := make([]string, len(known))
	for i, k := range known {
		names[i] = k.name
		if k.name == text {
			return k.value
		}
	}
	s.err = &cli.ArgumentError{Reason: fmt.Sprintf("Invalid value %s for configuration %s: String must be one of: %s", text, name, strings.Join(names, ", "))}
	return value
}
