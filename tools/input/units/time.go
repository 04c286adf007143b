package units

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

const aTime = "a time such as 2026-01-31T09:00Z or a duration such as 10m"

var (
	timeForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(?:(\d{4}-\d\d-\d\d|[a-z]{3} \d\d?(?:,? \d{4})?)(?:T|,? |$))?` +
			`(?:(\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?)? ?([a-z]{1,5}|(?:UTC|GMT)?[-+]\d\d(?::?\d\d)?)?$`)
	})
	yearFirst = regexp.MustCompile(`^(\d{4})/(\d\d)/(\d\d)`)
	dayFirst  = regexp.MustCompile(`^(\d\d?) ([A-Za-z]{3}) (\d{4})`)
	logTime   = regexp.MustCompile(`^\[.*\]$|^\[?\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\]?$`)
	localDate = regexp.MustCompile(`^\d\d?[/.-]\d\d?[/.-]\d{2,4}\b`)
)

// Time reads an instant: a date and time, milliseconds since 1970, "now", or a duration before now.
// Without a zone it is in UTC, except that a time in the format of server.log is in now's location, as
// that log's times are. A zone's abbreviation must be that of now's location.
func Time(text string, now time.Time) (time.Time, error) {
	if logTime.MatchString(clean(text)) {
		return timeIn(now.Location(), text, now)
	}
	return timeIn(time.UTC, text, now)
}

// ZoneWarning returns a sentence if Time takes a text for UTC that means another instant in now's location.
func ZoneWarning(text string, now time.Time) string {
	at, err := Time(text, now)
	local, _ := timeIn(now.Location(), text, now)
	if err != nil || at.Equal(local) {
		return ""
	}
	return fmt.Sprintf("%s has no zone. In UTC, it is %s on this host. For UTC, write %s; for local time, write %s",
		clean(text), at.In(now.Location()).Format(time.DateTime+" MST"), at.UTC().Format(time.RFC3339Nano), local.Format(time.RFC3339Nano))
}

func timeIn(assumed *time.Location, text string, now time.Time) (time.Time, error) {
	value := strings.TrimSuffix(strings.TrimPrefix(clean(text), "["), "]") // as in a log line
	if strings.EqualFold(value, "now") {
		return now, nil
	}
	if ms, err := Count(value); err == nil {
		if !IsTimestamp(ms) {
			return time.Time{}, invalid(text, aTime, "a timestamp has 13 digits (milliseconds), and a duration needs a unit")
		}
		return time.UnixMilli(ms).UTC(), nil
	}
	if back, err := Duration(strings.TrimSuffix(value, " ago")); err == nil {
		if back < 0 {
			return time.Time{}, invalid(text, aTime, "a duration counts back from now; leave out the minus")
		}
		return now.Add(-back), nil
	}
	at, why := calendarTime(assumed, value, now)
	if at == nil {
		return time.Time{}, invalid(text, aTime, why)
	}
	return *at, nil
}

// IsTimestamp reports whether a number has the 13 digits of milliseconds from 2001 to 2286.
func IsTimestamp(n int64) bool { return n >= 1e12 && n < 1e13 }

func calendarTime(assumed *time.Location, text string, now time.Time) (_ *time.Time, why string) {
	text = dayFirst.ReplaceAllString(yearFirst.ReplaceAllString(text, "$1-$2-$3"), "$2 $1 $3")
	m := timeForm().FindStringSubmatch(text)
	switch {
	case localDate.MatchString(text):
		return nil, "the order of day and month is ambiguous; write YYYY-MM-DD"
	case m == nil || m[1]+m[2] == "":
		// Only these hints show that a duration was meant.
		switch _, why := nanoseconds(strings.TrimSuffix(text, " ago")); why {
		case commaHint, minutesOrMonthsHint, calendarHint:
			return nil, why
		}
		return nil, ""
	}
	date, clock := strings.ReplaceAll(m[1], ",", ""), cmp.Or(m[2], "00:00")+cmp.Or(m[3], ":00")
	zone, named := fixedZone(m[4]), false
	if m[4] == "" {
		zone = assumed
	} else if zone == nil {
		zone, named = now.Location(), true
	}
	parse := func(layout, date string) (time.Time, error) {
		if named { // the abbreviation tells the two times of a repeated hour apart
			return time.ParseInLocation(layout+" 15:04:05 MST", date+" "+clock+" "+m[4], zone)
		}
		return time.ParseInLocation(layout+" 15:04:05", date+" "+clock, zone)
	}
	var at time.Time
	var err error
	switch strings.Count(date, " ") {
	case 0:
		at, err = parse(time.DateOnly, cmp.Or(date, now.In(zone).Format(time.DateOnly)))
	case 1: // without a year: the latest such date up to tomorrow; February 29 can be 8 years back
		for year := now.Year() + 1; year >= now.Year()-8; year-- {
			if at, err = parse("Jan 2 2006", date+" "+strconv.Itoa(year)); err == nil && at.Before(now.Add(day)) {
				break
			}
		}
	default:
		at, err = parse("Jan 2 2006", date)
	}
	switch {
	case err != nil && (!named || strings.Contains(err.Error(), "out of range")):
		return nil, "there is no such date or time of day"
	case err != nil || named && at.Location() != zone:
		return nil, fmt.Sprintf("%s is not this host's time zone; write a 24-hour time with Z or an offset such as +01:00", m[4])
	}
	return &at, ""
}

// fixedZone reads Z, UTC, GMT or an offset. It is nil for anything else.
func fixedZone(text string) *time.Location {
	text = strings.TrimPrefix(strings.TrimPrefix(strings.ToUpper(text), "UTC"), "GMT")
	for _, layout := range []string{"Z07:00", "Z0700", "Z07"} {
		if at, err := time.ParseInLocation(layout, cmp.Or(text, "Z"), time.UTC); err == nil {
			return at.Location()
		}
	}
	return nil
}
