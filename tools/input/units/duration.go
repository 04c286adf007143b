package units

import (
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

var durationUnits = []struct {
	length time.Duration
	names  string
}{
	{time.Nanosecond, "ns"},
	{time.Microsecond, "us µs μs"},
	{time.Millisecond, "ms msec millis millisecond milliseconds"},
	{time.Second, "s sec secs second seconds"},
	{time.Minute, "m min mins minute minutes"},
	{time.Hour, "h hr hrs hour hours"},
	{day, "d day days"},
	{7 * day, "w week weeks"},
}

var (
	unitWord     = regexp.MustCompile(`^(\pL*)(?:,? and |, | )?`)
	calendarUnit = regexp.MustCompile(`(?i)^(mo|months?|y|yrs?|years?)$`)
)

const aDuration = "a duration such as 1h, 30m or P1DT2H"

// Duration reads 90s, 1.5h, 2d 3h, 7 days or ISO 8601. A day has 24 hours.
func Duration(text string) (time.Duration, error) {
	ns, why := nanoseconds(text)
	if ns == nil {
		return 0, invalid(text, aDuration, why)
	}
	n, fits := truncate(ns)
	if !fits {
		return 0, invalid(text, aDuration, tooLarge)
	}
	return time.Duration(n), nil
}

// nanoseconds is not limited to the 292 years of a time.Duration, since configs can be longer.
func nanoseconds(text string) (total *big.Rat, why string) {
	text = strings.TrimPrefix(clean(text), "about ")
	if d, ok := ISODuration(text); ok {
		return big.NewRat(int64(d), 1), ""
	}
	text, negative := cutSign(text)
	if total = new(big.Rat); text == "0" {
		return total, ""
	}
	for first := true; first || text != ""; first = false {
		n, rest, why := cutNumber(text)
		if n == nil {
			return nil, why
		}
		word := unitWord.FindStringSubmatch(rest)
		length, why := lengthOf(word[1])
		if length == 0 {
			return nil, why
		}
		total.Add(total, times(n, int64(length)))
		text = rest[len(word[0]):]
	}
	if negative {
		total.Neg(total)
	}
	return total, ""
}

const (
	minutesOrMonthsHint = "M can mean minutes or months; write m, or a number of days"
	calendarHint        = "months and years differ in length; write a number of days"
)

func lengthOf(unit string) (length time.Duration, why string) {
	switch {
	case unit == "":
		return 0, "each number needs a unit: ms, s, m, h, d or w"
	case unit == "M":
		return 0, minutesOrMonthsHint
	case calendarUnit.MatchString(unit):
		return 0, calendarHint
	}
	for _, u := range durationUnits {
		if strings.Contains(" "+u.names+" ", " "+strings.ToLower(unit)+" ") {
			return u.length, ""
		}
	}
	return 0, "the units are ms, s, m, h, d and w"
}

var isoForm = regexp.MustCompile(`(?i)^([-+]?)P(?:([-+]?\d+)D)?(T(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+)(?:[.,](\d{0,9}))?S)?)?$`)

// ISODuration reads PnDTnHnMnS, as Java's Duration.parse does.
func ISODuration(text string) (total time.Duration, ok bool) {
	m := isoForm.FindStringSubmatch(text)
	if m == nil || strings.EqualFold(m[3], "T") || m[2]+m[4]+m[5]+m[6] == "" {
		return 0, false
	}
	const most = 100 * 365 * day
	sum := new(big.Rat)
	for i, unit := range map[int]time.Duration{2: day, 4: time.Hour, 5: time.Minute, 6: time.Second} {
		if m[i] == "" {
			continue
		}
		n, err := strconv.ParseInt(m[i], 10, 64)
		if err != nil || n > int64(most/unit) || n < -int64(most/unit) {
			return 0, false
		}
		sum.Add(sum, big.NewRat(n*int64(unit), 1))
	}
	fraction, _ := strconv.ParseInt((m[7] + "000000000")[:9], 10, 64)
	if strings.HasPrefix(m[6], "-") {
		fraction = -fraction
	}
	if sum.Add(sum, big.NewRat(fraction, 1)); m[1] == "-" {
		sum.Neg(sum)
	}
	n, fits := truncate(sum)
	return time.Duration(n), fits
}
