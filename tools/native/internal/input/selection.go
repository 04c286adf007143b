package input

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
)

// CutPartitions returns the topic of TOPIC or TOPIC:0,1, and sets --partition to the partitions.
func CutPartitions(c *command.Call, text string) (topic string, _ error) {
	topic, _, has := strings.Cut(text, ":")
	if !has {
		return topic, nil
	}
	_, partitions, err := cluster.ParseScope([]string{text})
	_, several := c.Generic("partition").(*command.Repeated)
	switch {
	case err != nil || topic == "":
		return "", command.UsageErrorf("%q is not of the form TOPIC or TOPIC:PARTITION", text)
	case c.IsSet("partition"):
		return "", command.UsageErrorf("%s cannot be combined with --partition", text)
	case len(partitions) > 1 && !several:
		return "", command.UsageErrorf("%s names %d partitions, and this command takes one", text, len(partitions))
	}
	for _, p := range partitions {
		if err := c.Set("partition", fmt.Sprint(p.ID)); err != nil {
			return "", err
		}
	}
	return topic, nil
}

// MatchFlag is --match, which TopicPattern and WithMatches read.
func MatchFlag() cli.Flag {
	return command.RepeatedFlag("match", "the topics whose whole name matches the regular `EXPRESSION` (repeatable)")
}

// TopicPattern reads --match. Without the flag it matches no topic.
func TopicPattern(c *command.Call) (*regexp.Regexp, error) {
	var alternatives []string
	for _, text := range c.Values("match") {
		if _, err := regexp.Compile(text); err != nil {
			return nil, command.UsageErrorf("--match: %v", err)
		}
		alternatives = append(alternatives, "(?:"+text+")")
	}
	return regexp.Compile("^(?:" + strings.Join(alternatives, "|") + ")$")
}

// WithMatches adds the candidates that --match selects to the named topics. It fails if there is
// none, since many commands take an empty selection for all topics.
func WithMatches(c *command.Call, named []string, candidates func() ([]string, error)) ([]string, error) {
	pattern, err := TopicPattern(c)
	if err != nil || !c.IsSet("match") {
		return named, err
	}
	names, err := candidates()
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !pattern.MatchString(name) })
	if len(names) == 0 {
		return nil, &cluster.NotFoundError{Kind: "topic", Name: "matching " + strings.Join(c.Values("match"), " or ")}
	}
	return slices.Compact(slices.Sorted(slices.Values(append(names, named...)))), nil
}

// NamedTopics reads --topic. Topic names have no commas, so those separate them too.
func NamedTopics(c *command.Call) (names []string) {
	for _, value := range c.Values("topic") {
		names = append(names, strings.Split(value, ",")...)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// Scoped reports whether --topic or --match selects topics.
func Scoped(c *command.Call) bool { return len(c.Values("topic")) > 0 || c.IsSet("match") }
