package clients

import (
	"regexp"
	"strings"

	"barnabas/config/textfile"
)

// headersSeparator is the console producer's property headers.separator, which Kafka takes as a
// regular expression.
type headersSeparator struct {
	text    string
	pattern *regexp.Regexp // nil: the text is the separator
}

// newHeadersSeparator takes the separator as text if it does not compile, or would split a single
// header, as "|" and "." do. Kafka's tool fails with such a separator.
func newHeadersSeparator(text, keySeparator string) headersSeparator {
	pattern, err := regexp.Compile(text)
	if err != nil || pattern.MatchString("key"+keySeparator+"value") {
		return headersSeparator{text: text}
	}
	return headersSeparator{text, pattern}
}

// split drops the empty pieces at the end of a list, as Java does. It returns false if there are
// more than textfile.MaxHeaders pieces.
func (s headersSeparator) split(headers string) (pairs []string, ok bool) {
	if s.pattern != nil {
		pairs = s.pattern.Split(headers, textfile.MaxHeaders+1)
	} else {
		pairs = strings.SplitN(headers, s.text, textfile.MaxHeaders+1)
	}
	if len(pairs) > textfile.MaxHeaders {
		return nil, false
	}
	for headers != "" && len(pairs) > 0 && pairs[len(pairs)-1] == "" {
		pairs = pairs[:len(pairs)-1]
	}
	return pairs, true
}
