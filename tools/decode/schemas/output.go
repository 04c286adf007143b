package schemas

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"barnabas/internal/base/printable"
)

const (
	maxOutputBytes  = 32 << 20
	maxWarnings     = 5
	maxDecimalBytes = 1024 // conversion to digits takes more than linear time
	notUTF8         = "a string is not UTF-8, and its invalid bytes are shown as \uFFFD"
)

// limitError means that a payload may be valid, but costs too much to decode.
type limitError string

func (e limitError) Error() string { return string(e) }

// output is the JSON being written. Every value adds to it, so its limit also bounds the time spent
// on values that take no bytes in the payload, such as an array of 2^40 nulls.
type output struct {
	text, numeric []byte // see Decoded
	warnings      []string
	leftOver      bool
	limit         int
}

func newOutput(payload []byte) *output {
	return &output{limit: min(maxOutputBytes, 1<<20+256*len(payload))}
}

// check is called before each value.
func (o *output) check(depth, maxDepth int) error {
	switch {
	case depth > maxDepth:
		return limitError(fmt.Sprintf("values are nested more than %d deep", maxDepth))
	case len(o.text) > o.limit:
		return limitError(fmt.Sprintf("the decoded form is larger than %d MiB", o.limit>>20))
	}
	return nil
}

func (o *output) warn(warning string) {
	if len(o.warnings) < maxWarnings && !slices.Contains(o.warnings, warning) {
		o.warnings = append(o.warnings, warning)
	}
}

func (o *output) raw(s string) { o.text = append(o.text, s...) }

func (o *output) integer(n int64) { o.text = strconv.AppendInt(o.text, n, 10) }

// next separates an element from the previous one, if there is one.
func (o *output) next() {
	if last := o.text[len(o.text)-1]; last != '{' && last != '[' {
		o.raw(",")
	}
}

func (o *output) key(name string) {
	o.next()
	o.quote(name)
	o.raw(":")
}

func (o *output) quote(s string) {
	if !utf8.ValidString(s) {
		o.warn(notUTF8)
	}
	o.raw(`"`)
	for _, r := range s {
		o.character(r)
	}
	o.raw(`"`)
}

func (o *output) character(r rune) {
	if i := strings.IndexRune("\"\\\b\f\n\r\t", r); i >= 0 {
		o.text = append(o.text, '\\', `"\bfnrt`[i])
	} else if r < ' ' {
		o.text = appendEscape(o.text, r)
	} else {
		o.text = utf8.AppendRune(o.text, r)
	}
}

func appendEscape(b []byte, r rune) []byte {
	const digits = "0123456789abcdef"
	return append(b, '\\', 'u', digits[r>>12&15], digits[r>>8&15], digits[r>>4&15], digits[r&15])
}

// float writes the shortest number that reads back as f. JSON has none for NaN and the infinities.
func (o *output) float(f float64, bits int) {
	switch abs := math.Abs(f); {
	case math.IsNaN(f):
		o.raw(`"NaN"`)
	case math.IsInf(f, 1):
		o.raw(`"Infinity"`)
	case math.IsInf(f, -1):
		o.raw(`"-Infinity"`)
	case abs != 0 && (abs < 1e-6 || abs >= 1e21):
		o.text = strconv.AppendFloat(o.text, f, 'e', -1, bits)
	default:
		o.text = strconv.AppendFloat(o.text, f, 'f', -1, bits)
	}
}

// decimalText is a big-endian two's complement integer times 10^-scale, with all its digits.
func decimalText(unscaled []byte, scale int64) (string, bool) {
	const maxPadding = 100
	if len(unscaled) == 0 || len(unscaled) > maxDecimalBytes {
		return "", false
	}
	n, sign := new(big.Int).SetBytes(unscaled), ""
	if unscaled[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), n)
		sign = "-"
	}
	digits := n.String()
	switch {
	case scale == 0:
		return sign + digits, true
	case scale < 0 || scale > int64(len(digits))+maxPadding:
		return fmt.Sprintf("%s%se%d", sign, digits, -scale), true
	}
	digits = strings.Repeat("0", max(0, int(scale)+1-len(digits))) + digits
	point := len(digits) - int(scale)
	return sign + digits[:point] + "." + digits[point:], true
}

// EscapeInvisible escapes the characters that a page would replace. JSON has them only in strings.
func EscapeInvisible(text []byte) []byte {
	escaped := func(r rune) bool { return r >= ' ' && printable.Hidden(r) }
	if !bytes.ContainsFunc(text, escaped) {
		return text
	}
	out := make([]byte, 0, len(text))
	for _, r := range string(text) {
		if escaped(r) {
			out = appendEscape(out, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return out
}
