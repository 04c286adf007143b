// Package unitflags gives a command's duration and integer flags the grammars of package units.
package unitflags

import (
	"flag"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/tools/input/units"
)

// WithUnits returns the flags with those grammars. An integer flag named *-bytes takes a size. Ids
// and ports stay plain integers, so that the list 1,234 is not read as one of them.
func WithUnits(flags []cli.Flag) []cli.Flag {
	out := make([]cli.Flag, len(flags))
	for i, f := range flags {
		out[i] = f
		switch f := f.(type) {
		case *cli.DurationFlag:
			out[i] = durationFlag{f}
		case *cli.IntFlag:
			out[i] = intFlag{f}
		case *cli.Int64Flag:
			out[i] = int64Flag{f}
		}
	}
	return out
}

// The flags are embedded with their own types, since help looks for optional methods.
type (
	durationFlag struct{ *cli.DurationFlag }
	intFlag      struct{ *cli.IntFlag }
	int64Flag    struct{ *cli.Int64Flag }
)

func (f durationFlag) Apply(set *flag.FlagSet) error { return apply(f.DurationFlag, set, duration) }
func (f intFlag) Apply(set *flag.FlagSet) error      { return apply(f.IntFlag, set, integer(f.Name)) }
func (f int64Flag) Apply(set *flag.FlagSet) error    { return apply(f.Int64Flag, set, integer(f.Name)) }

func apply(f cli.Flag, set *flag.FlagSet, convert func(string) (string, error)) error {
	if err := f.Apply(set); err != nil {
		return err
	}
	for _, name := range f.Names() {
		defined := set.Lookup(name)
		defined.Value = converted{defined.Value.(flag.Getter), convert}
	}
	return nil
}

// converted passes a value to the standard library's parser in the form that it reads.
type converted struct {
	flag.Getter
	convert func(string) (string, error)
}

func (c converted) Set(text string) error {
	plain, err := c.convert(text)
	if err != nil {
		return err
	}
	return c.Getter.Set(plain)
}

func duration(text string) (string, error) {
	d, err := units.Duration(text)
	return d.String(), err
}

func integer(name string) func(string) (string, error) {
	read := units.Count
	if strings.HasSuffix(name, "-bytes") {
		read = units.Size
	}
	id := name == "broker" || name == "partition" || strings.HasSuffix(name, "port")
	return func(text string) (string, error) {
		if _, err := strconv.ParseInt(text, 0, 64); err == nil || id {
			return text, nil
		}
		n, err := read(text)
		return strconv.FormatInt(n, 10), err
	}
}
