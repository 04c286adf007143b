// Package units reads the numbers, sizes, rates, durations and times that people type into native
// commands and the console. It accepts what Barnabas prints. docs/tools.md has the grammars.
//
// The kafka-* tools do not use it, except for [ISODuration]: they accept what Kafka's tools accept.
package units

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// longest bounds the work on one value, and the length of an error.
const longest = 200

// clean trims a value and replaces the spaces and the minus sign that pages and editors use.
func clean(text string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(text, "\u2212", "-")), " ")
}

// invalid is the error for a value that is not what was expected. why may be empty.
func invalid(text, expected, why string) error {
	if why != "" {
		why = ": " + why
	}
	return fmt.Errorf("%.80q is not %s%s", text, expected, why)
}

var (
	numberForm   = regexp.MustCompile(`^([1-9]\d{0,2}(?:(?:,\d{3})+|(?: \d{3})+|(?:_\d{3})+|(?:'\d{3})+)|\d*)(\.\d*)?([eE][-+]?\d{1,3})?`)
	decimalComma = regexp.MustCompile(`^\d*,\d`)
	ungrouped    = strings.NewReplacer(",", "", " ", "", "_", "", "'", "")
)

const commaHint = "a comma separates groups of three digits; write a fraction as 1.5"

// cutNumber reads an unsigned number exactly. n is nil if there is none; why may then have a hint.
func cutNumber(text string) (n *big.Rat, rest, why string) {
	if len(text) > longest {
		return nil, "", "it is too long"
	}
	found := numberForm.FindString(text)
	rest = text[len(found):]
	longGroup := strings.Contains(found, ",") && rest != "" && rest[0] >= '0' && rest[0] <= '9'
	if longGroup || decimalComma.MatchString(rest) {
		return nil, "", commaHint
	}
	n, _ = new(big.Rat).SetString(ungrouped.Replace(found))
	return n, strings.TrimPrefix(rest, " "), ""
}

// cutSigned is cutNumber with an optional sign.
func cutSigned(text string) (n *big.Rat, rest, why string) {
	text, negative := cutSign(text)
	if n, rest, why = cutNumber(text); n != nil && negative {
		n.Neg(n)
	}
	return n, rest, why
}

func cutSign(text string) (rest string, negative bool) {
	if rest, negative = strings.CutPrefix(text, "-"); negative {
		return rest, true
	}
	return strings.TrimPrefix(text, "+"), false
}

func times(n *big.Rat, factor int64) *big.Rat { return new(big.Rat).Mul(n, big.NewRat(factor, 1)) }

// truncate drops the fraction, and reports whether the result fits.
func truncate(n *big.Rat) (int64, bool) {
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	return whole.Int64(), whole.IsInt64()
}

const (
	tooLarge  = "it is too large"
	pointHint = "a point starts a fraction; write thousands as 1000 or 1,000"
)

// Count reads a whole number, such as an offset or a number of records: 1000, 1,000 or 1.5k.
func Count(text string) (int64, error) {
	const expected = "a whole number"
	n, unit, why := cutSigned(clean(text))
	factor := map[string]int64{"": 1, "k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9}[unit]
	switch {
	case n == nil || factor == 0:
		return 0, invalid(text, expected, why)
	case unit == "" && pointOrThousands.MatchString(clean(text)):
		return 0, invalid(text, expected, pointHint)
	case !times(n, factor).IsInt():
		return 0, invalid(text, expected, "")
	}
	count, fits := truncate(times(n, factor))
	if !fits {
		return 0, invalid(text, expected, tooLarge)
	}
	return count, nil
}

// pointOrThousands matches 1.000, which is 1 or 1000, depending on the country.
var pointOrThousands = regexp.MustCompile(`\.\d{3}$`)

// Number reads a finite number that may have a fraction: 0.5 or 1,000.25.
func Number(text string) (float64, error) {
	f, err := strconv.ParseFloat(clean(text), 64)
	if err != nil {
		n, rest, why := cutSigned(clean(text))
		if n == nil || rest != "" {
			return 0, invalid(text, "a number", why)
		}
		f, _ = n.Float64()
	}
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, invalid(text, "a number", "")
	}
	return f, nil
}
