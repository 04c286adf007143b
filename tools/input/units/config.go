package units

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"barnabas/config"
)

var (
	throttleRate = regexp.MustCompile(`^((leader|follower)\.replication\.throttled\.rate|` +
		`replica\.alter\.log\.dirs\.io\.max\.bytes\.per\.second)$`)
	sizeConfig = regexp.MustCompile(`\.bytes($|\.)|\.(buffer|receive)\.size$`)
	// -1 lifts these limits. For the others it is invalid or means something else.
	liftedByMinusOne = regexp.MustCompile(`^(log\.)?retention\.(ms|minutes|hours|bytes)$`)
	configTimeUnits  = map[string]time.Duration{
		"ms": time.Millisecond, "secs": time.Second, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour,
	}
)

// ConfigValue converts the value of a numeric topic or broker config to the plain number that
// brokers take: retention.ms=7d is 604800000. Plain numbers, and the values of other configs, are
// returned unchanged for the brokers to validate.
func ConfigValue(name, text string) (string, error) {
	kind := config.Long
	if !throttleRate.MatchString(name) { // the tables do not have these
		key := cmp.Or(config.Topic.Lookup(name), config.LookupBroker(name))
		if key == nil {
			return text, nil
		}
		kind = key.Type
	}
	most, numeric := map[config.Type]int64{
		config.Short: math.MaxInt16, config.Int: math.MaxInt32, config.Long: math.MaxInt64, config.Double: math.MaxInt64,
	}[kind]
	value := clean(text)
	_, notInteger := strconv.ParseInt(value, 10, 64)
	_, notDouble := config.ParseDouble(value)
	if !numeric || value == "" || notInteger == nil || kind == config.Double && notDouble == nil || strings.Contains(value, "${") {
		return text, nil
	}
	if strings.EqualFold(value, "unlimited") {
		if liftedByMinusOne.MatchString(name) {
			most = -1
		}
		return strconv.FormatInt(most, 10), nil
	}
	var n int64
	var err error
	switch unit := name[strings.LastIndex(name, ".")+1:]; {
	case throttleRate.MatchString(name) || strings.HasSuffix(name, ".bytes.per.second"):
		n, err = Rate(value)
	case sizeConfig.MatchString(name):
		n, err = Size(value)
	case configTimeUnits[unit] > 0:
		n, err = countOf(unit, value)
	case kind == config.Double:
		return text, nil
	default:
		n, err = Count(value)
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", name, err)
	case n > most:
		return "", fmt.Errorf("%s: %q is %d, above this config's maximum of %d", name, text, n, most)
	}
	return strconv.FormatInt(n, 10), nil
}

// countOf reads a duration, or a bare number, as a whole number of a config's time unit.
func countOf(unit, text string) (int64, error) {
	if n, rest, _ := cutSigned(text); n != nil && rest == "" {
		return Count(text)
	}
	ns, why := nanoseconds(text)
	if ns == nil {
		return 0, invalid(text, aDuration, why)
	}
	count := ns.Quo(ns, big.NewRat(int64(configTimeUnits[unit]), 1))
	n, fits := truncate(count)
	switch {
	case n < 0: // brokers would take a negative retention as unlimited
		return 0, invalid(text, aDuration, "it is negative")
	case !count.IsInt():
		return 0, invalid(text, "a whole number of "+unit, "")
	case !fits:
		return 0, invalid(text, aDuration, tooLarge)
	}
	return n, nil
}

// Quota reads the value of a client quota. Brokers check its range.
func Quota(name, text string) (float64, error) {
	value := clean(text)
	switch {
	case name == "request_percentage":
		value = strings.TrimSuffix(value, "%")
	case !strings.HasSuffix(name, "_byte_rate"):
		value = perSecond.ReplaceAllString(value, "")
	}
	n, err := Number(value)
	if err != nil && strings.HasSuffix(name, "_byte_rate") {
		var rate int64
		rate, err = Rate(value)
		n = float64(rate)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	return n, nil
}
