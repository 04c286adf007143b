package clients

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config/textfile"
	"barnabas/tools/kafka/cli"
)

// clientConfig is a Java client's config. It keeps the last parse error, to be checked once at the
// end.
type clientConfig struct {
	of       map[string]string
	err      error
	warnings []string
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

// integer is number, up to Java's largest int.
func (s *clientConfig) integer(name string, def int64) int {
	return int(min(s.number(name, def), math.MaxInt32))
}

// longestDuration is the longest time that a request can hold.
const longestDuration = math.MaxInt32 * time.Millisecond

// millis is a config in milliseconds, up to longestDuration.
func (s *clientConfig) millis(name string, def int64) time.Duration {
	return time.Duration(s.integer(name, def)) * time.Millisecond
}

// boolean reads true or false in any case, as Java's clients do.
func (s *clientConfig) boolean(name string, def bool) bool {
	text := s.of[name]
	if text == "" {
		return def
	}
	value := strings.EqualFold(text, "true")
	if !value && !strings.EqualFold(text, "false") {
		s.err = &cli.ArgumentError{Reason: fmt.Sprintf("Invalid value %s for configuration %s: Expected value to be either true or false", text, name)}
	}
	return value
}

// optionalNumber is number for a config whose invalid value gets a warning and the default, because a
// file that earlier releases have accepted must still work.
func (s *clientConfig) optionalNumber(name string, def int64) int64 {
	strict := &clientConfig{of: s.of}
	n := strict.number(name, def)
	if strict.err != nil {
		s.ignore(name, fmt.Sprintf("'%s' is not a whole number of 0 or more", textfile.Excerpt(s.of[name])))
		return def
	}
	return n
}

// optionalMillis is optionalNumber in milliseconds, of which scripts give Java's largest for no limit.
func (s *clientConfig) optionalMillis(name string, def int64) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return time.Duration(min(s.optionalNumber(name, def), century.Milliseconds())) * time.Millisecond
}

// backoff has retry.backoff.ms, which doubles up to retry.backoff.max.ms.
type backoff struct{ first, longest time.Duration }

func readBackoff(s *clientConfig) backoff {
	return backoff{s.optionalMillis("retry.backoff.ms", 100), s.optionalMillis("retry.backoff.max.ms", 1000)}
}

func (b backoff) after(failures int) time.Duration {
	const shortest = 10 * time.Millisecond // the client also reconnects after this pause
	pause := max(b.first, shortest)
	for ; failures > 1 && pause < b.longest; failures-- {
		pause *= 2
	}
	return min(pause, max(b.longest, shortest))
}

func metadataMaxAge(s *clientConfig) time.Duration {
	return min(max(s.optionalMillis("metadata.max.age.ms", 300_000), 100*time.Millisecond), time.Hour)
}

// commonOptions translates the configs that producers and consumers share, within the client's bounds.
func commonOptions(s *clientConfig, pauses backoff) []kgo.Opt {
	maxAge := metadataMaxAge(s)
	opts := []kgo.Opt{kgo.MetadataMaxAge(maxAge), kgo.RetryBackoffFn(pauses.after), kgo.RequestRetries(math.MaxInt32)}
	if s.of["retry.backoff.ms"] != "" { // a failed request is repeated after the next metadata
		opts = append(opts, kgo.MetadataMinAge(min(pauses.after(1), maxAge)))
	}
	const longestIdle = 15 * time.Minute
	switch s.of["connections.max.idle.ms"] {
	case "":
	case "-1": // never
		opts = append(opts, kgo.ConnIdleTimeout(longestIdle))
	default:
		idle := s.optionalMillis("connections.max.idle.ms", 540_000)
		opts = append(opts, kgo.ConnIdleTimeout(min(max(idle, 100*time.Millisecond), longestIdle)))
	}
	return opts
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
