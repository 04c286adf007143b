package units

import (
	"math/big"
	"regexp"
	"strings"
)

var (
	sizeUnit  = regexp.MustCompile(`(?i)^(?:([kmgtpe])(i)?)?(b|bytes?|bits?)?$`)
	perSecond = regexp.MustCompile(`(?i)( ?/ ?s(ec(ond)?)?| per second)$`)
)

const bitsHint = "b can mean bits; write bytes as B, MB or MiB"

// bytesOf reads a number with a unit of bytes. bare reports that it has no unit.
func bytesOf(text string) (n *big.Rat, bare bool, why string) {
	n, unit, why := cutSigned(text)
	m := sizeUnit.FindStringSubmatch(unit)
	switch {
	case n == nil || m == nil:
		return nil, false, why
	case strings.HasPrefix(strings.ToLower(m[3]), "bit"), m[3] == "b" && unit != strings.ToLower(unit):
		return nil, false, bitsHint
	case strings.EqualFold(unit, "e"): // an unfinished exponent, not exabytes
		return nil, false, ""
	}
	step := int64(1000)
	if m[2] != "" {
		step = 1024
	}
	if m[1] != "" {
		for range strings.Index("kmgtpe", strings.ToLower(m[1])) + 1 {
			n = times(n, step)
		}
	}
	return n, unit == "", ""
}

// Size reads a number of bytes: 1000, 10MB or 1.5 GiB. A fraction of a byte is dropped.
func Size(text string) (int64, error) {
	const expected = "a size such as 500MB or 2GiB"
	n, bare, why := bytesOf(clean(text))
	switch {
	case n == nil:
		return 0, invalid(text, expected, why)
	case n.Sign() < 0:
		return 0, invalid(text, expected, "it is negative")
	case bare && (!n.IsInt() || pointOrThousands.MatchString(clean(text))):
		return 0, invalid(text, expected, pointHint)
	}
	size, fits := truncate(n)
	if !fits {
		return 0, invalid(text, expected, tooLarge)
	}
	return size, nil
}

// Rate reads bytes per second, at least 1: a size with an optional /s.
func Rate(text string) (int64, error) { return RateIn(text, 1) }

// RateIn is Rate for a field whose label names a unit: a bare number counts that many bytes.
func RateIn(text string, unit int64) (int64, error) {
	const expected = "a rate such as 80MB/s or 50MiB"
	size := perSecond.ReplaceAllString(clean(text), "")
	if rest, found := strings.CutSuffix(size, "Bps"); found {
		size = rest + "B"
	} else if strings.HasSuffix(size, "bps") {
		return 0, invalid(text, expected, bitsHint)
	}
	n, bare, why := bytesOf(size)
	if n == nil {
		return 0, invalid(text, expected, why)
	}
	if bare {
		n = times(n, unit)
	}
	rate, fits := truncate(n)
	switch {
	case n.Cmp(big.NewRat(1, 1)) < 0: // a follower would never catch up
		return 0, invalid(text, expected, "it is below 1 B/s")
	case !fits:
		return 0, invalid(text, expected, tooLarge)
	}
	return rate, nil
}
