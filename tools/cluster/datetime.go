package cluster

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"barnabas/tools/input/units"
)

// ParseDateTime reads YYYY-MM-DDTHH:mm:SS.sss, in UTC or with Z, +hh:mm, +hhmm or +hh after it.
func ParseDateTime(text string) (time.Time, error) {
	for _, layout := range []string{"2006-01-02T15:04:05.000", "2006-01-02T15:04:05.000Z07:00", "2006-01-02T15:04:05.000Z0700", "2006-01-02T15:04:05.000Z07"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	if !strings.Contains(text, "T") {
		return time.Time{}, errors.New("Error parsing timestamp. It does not contain a 'T' according to ISO8601 format")
	}
	return time.Time{}, fmt.Errorf("Unparseable date: \"%s\"", text)
}

// ParseDuration parses an ISO 8601 duration, PnDTnHnMnS. Its error has the same text as in Kafka's
// tools.
func ParseDuration(text string) (time.Duration, error) {
	d, ok := units.ISODuration(text)
	if !ok {
		return 0, errors.New("Text cannot be parsed to a Duration")
	}
	return d, nil
}
